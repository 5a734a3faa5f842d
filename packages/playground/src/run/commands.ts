// The commands that a visitor can type for a client.

const COMMAND_LENGTH_MAX = 200
const TREE_FORMS = ['create [-e] [-s] /path [data]', 'get [-w] /path', 'set /path data', 'delete /path', 'ls [-w] /path', 'sync']
const FORMS = new Map([...TREE_FORMS, 'lock /path', 'unlock', 'master', 'worker'].map((form) => [form.split(' ')[0], form]))

export type SandboxCommand = Readonly<Record<'verb' | 'path' | 'data', string> & { flags: readonly string[] }>

/** Parses a command line. For an invalid one, throws an error that shows the usage. */
export function parseCommand(line: string): SandboxCommand {
  if (line.length > COMMAND_LENGTH_MAX)
    throw new Error(`A command may have ${COMMAND_LENGTH_MAX} characters, not ${line.length}.`)
  const [verb = '', ...rest] = line.trim().split(/ +/)
  const form = FORMS.get(verb)
  if (form === undefined) throw new Error(`There is no command "${verb}". Use ${[...FORMS.keys()].join(', ')}.`)
  const flags = rest.filter((word) => /^--?[a-z]+$/i.test(word))
  const words = rest.filter((word) => !flags.includes(word))
  const path = form.includes('/path') || verb === 'sync' ? (words.shift() ?? (verb === 'sync' ? '/' : '')) : '/'
  const isDataRight = words.length > 0 ? form.includes('data') : !form.endsWith('data')
  const isRight = path.startsWith('/') && isDataRight && flags.every((flag) => form.includes(`[${flag}]`))
  if (!isRight) throw new Error(`"${line.trim()}" does not have the form: ${form}`)
  return { verb, flags, path, data: words.join(' ') }
}
