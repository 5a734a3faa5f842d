import { readFileSync } from 'node:fs'

const PAGE = new URL('../../docs/using/testing.md', import.meta.url)

/** The changes that the page describes for other runners, by the name of the resulting file. */
const VARIANTS: Readonly<Record<string, (code: string) => string>> = {
  'greeting.test.js': (code) =>
    code.replace(/^import .+ from 'vitest'\n/m, '').replaceAll(/^import (.+) from (.+)$/gm, 'const $1 = require($2)'),
  'greeting.node.test.mjs': (code) =>
    code
      .replace(
        /^import .+ from 'vitest'$/m,
        "import assert from 'node:assert/strict'\nimport { after, before, test } from 'node:test'",
      )
      .replaceAll(/^(before|after)All\(/gm, '$1(')
      .replace(/expect\((.+)\)\.toBe\((.+)\)/, 'assert.equal($1, $2)'),
}

/** The file that the page about tests shows under this name, which is in its first line, or a variant for another runner. */
export function documentedFile(name: string): string {
  const variant = VARIANTS[name]
  if (variant !== undefined) return variant(documentedFile('greeting.test.mjs'))
  const pieces = readFileSync(PAGE, 'utf8').matchAll(/^```[jt]s\n\/\/ (\S+)\n([\s\S]*?)^```$/gm)
  for (const [, found, code] of pieces) if (found === name) return code ?? ''
  throw new Error(`docs/using/testing.md shows no file ${name}`)
}

/** The code in the fenced blocks of a page, also in indented ones. `language` is a regular expression. */
export function codeBlocks(page: string, language: string): string[] {
  const block = new RegExp(`^ *\`\`\`(?:${language})\\n([\\s\\S]*?)^ *\`\`\`$`, 'gm')
  return [...page.matchAll(block)].map(([, code = '']) => code)
}
