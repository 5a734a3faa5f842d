// Recognises what a template, a script or a copied example leaves in place of a password. Anybody could guess it.

/** A variable that a template has not expanded, anywhere in the value. */
const VARIABLE = /\$\{.*\}|\{\{.*\}\}/
/** What a script or a copied example leaves in place of the whole value. */
const STAND_IN = /^(\s*|#\s.*|\$\w+|\$\(.*\)|%\w+%|<.*>|PASSWORD|\(hidden\))$/
/** What jq, Jinja and JavaScript print for a secret that is missing. */
const MISSING_VALUE = /^(null|none|undefined)$/i

/** Whether the text stands in place of a password. Quotes and a comment around it make it no harder to guess. */
export function isPlaceholder(text: string): boolean {
  const withoutComment = text.replace(/\s+#.*/, '')
  const forms = [text, withoutComment].map((form) => form.replace(/^["']|["']$/g, ''))
  return forms.some((form) => VARIABLE.test(form) || STAND_IN.test(form) || MISSING_VALUE.test(form))
}

/** The two parts of the `ConfigError` for a placeholder. They do not quote the value, which may be a real password after all. */
export function placeholderProblem(key: string): [problem: string, remedy: string] {
  return [
    `${key} is a placeholder, which anybody could guess`,
    'variables, templates and quotes are not expanded, and a missing secret leaves a word such as null. Write the password itself, such as the output of openssl rand -hex 20',
  ]
}
