// Parses JAAS login files (`java.security.auth.login.config`):
//
//     Server {
//       org.apache.zookeeper.server.auth.DigestLoginModule required
//       user_bob="secret";
//     };
//
// A section has one or more modules. Each has a class name, a flag and options, and ends with a semicolon. Comments are as in Java.
// Any name may be quoted, and `${name}` in a value stands for a system property.

import { readText } from '@tskeeper/storage/disk/text-file'

/** A login module of a section: its Java class name and its options. */
export interface LoginModule {
  readonly className: string
  readonly options: ReadonlyMap<string, string>
  /** The line on which the module begins. */
  readonly line: number
}

/** A parsed login file, with its sections by name. */
export interface LoginFile {
  /** Used in error messages. */
  readonly path: string
  readonly sections: ReadonlyMap<string, readonly LoginModule[]>
  /** Warnings about probably mistyped values. Each begins with the file and the line, and contains no password. */
  readonly warnings?: readonly string[]
}

/** A login file that cannot be used. The message begins with the file and the line. */
export class LoginFileError extends Error {
  constructor(path: string, line: number | null, message: string) {
    super(`${path}${line === null ? '' : `:${line}`}: ${message}`)
    this.name = 'LoginFileError'
  }
}

const FLAGS: ReadonlySet<string> = new Set(['required', 'requisite', 'sufficient', 'optional'])

/** The options of password modules. */
const CREDENTIAL_OPTION = /^(?:user_|username$|password$)/

/** Decodes a login file, whose comments may be in any encoding. Throws `TextError`. */
export function readLoginText(bytes: Uint8Array, path: string): string {
  // A `//` before a quote may be inside a password.
  return readText(bytes, path, /^[ \t]*\/\/.*|\/\/[^\n"]*$|(?<!\S)\/\*[^]*?\*\//gm)
}

/** Parses the text of a login file. `properties` come from `loginFileProperties`. Throws `LoginFileError`. */
export function parseLoginFile(text: string, path: string, properties: ReadonlyMap<string, string> = new Map()): LoginFile {
  const tokens = new Tokens(text, path)
  const sections = new Map<string, readonly LoginModule[]>()
  for (let name = tokens.next(); name.kind !== 'end'; name = tokens.next()) {
    tokens.expectName(name, 'the name of a section')
    if (sections.has(name.text)) throw new LoginFileError(path, name.line, `there is a section ${name.text} already`)
    tokens.expectMark('{')
    const modules: LoginModule[] = []
    let token = tokens.next()
    for (; token.text !== '}' || token.kind !== 'mark'; token = tokens.next()) modules.push(readModule(tokens, token, properties))
    tokens.expectMark(';')
    sections.set(name.text, modules)
  }
  return { path, sections, warnings: [...tokens.warnings] }
}

function readModule(tokens: Tokens, className: Token, properties: ReadonlyMap<string, string>): LoginModule {
  tokens.expectName(className, 'the class of a login module, or }')
  const flag = tokens.next()
  if (!FLAGS.has(flag.text.toLowerCase())) throw tokens.unexpected(flag, 'one of required, requisite, sufficient and optional')
  const options = new Map<string, string>()
  for (let name = tokens.next(); name.kind !== 'mark' || name.text !== ';'; name = tokens.next()) {
    tokens.expectName(name, 'an option, or the ; that ends the module')
    tokens.expectMark('=')
    // A misplaced quote can turn a password into a name, so messages do not repeat quoted names.
    const subject = `the value of ${name.kind === 'text' ? 'an option' : name.text}`
    const isCredential = CREDENTIAL_OPTION.test(name.text)
    const value = tokens.next(isCredential ? CREDENTIAL_TOKEN : TOKEN)
    tokens.expectName(value, subject)
    const expanded = value.text.replace(REFERENCE, (reference, key: string | undefined) => {
      const found = key === undefined ? reference : properties.get(key === '/' ? 'file.separator' : key)
      if (found !== undefined) return found
      // Hide the property's name in a credential, because it may be part of a password.
      const displayed = isCredential ? 'NAME' : key
      const problem = `${subject} refers to a property that is not set, \${${displayed}}`
      throw new LoginFileError(
        tokens.path,
        value.line,
        `${problem}: add -D${displayed}=... to JVMFLAGS, or write the value itself`,
      )
    })
    if (expanded === '' && value.text !== '')
      throw new LoginFileError(tokens.path, value.line, `${subject} refers to a property that is empty`)
    options.set(name.text, expanded)
  }
  return { className: className.text, options, line: className.line }
}

interface Token {
  /** The kind `text` is a quoted string, and `mark` is one of `{};=`. */
  readonly kind: 'word' | 'text' | 'mark' | 'end'
  readonly text: string
  readonly line: number
}

/** Skips whitespace and comments, then matches a mark, a quoted string or a word. A comment may follow a plain word directly. */
const TOKEN = /(?:\s|\/\/[^\n]*|\/\*[^]*?\*\/)*(?:([{};=])|"((?:[^"\\\n]|\\.)*)"|([\w$*.-]+(?=\/[/*])|[^\s{};="]+))?/y
/** Like `TOKEN`, but an unquoted password may contain slashes, so a comment marker directly after it must be followed by a space. */
const CREDENTIAL_TOKEN = /(?:\s|\/\/[^\n]*|\/\*[^]*?\*\/)*(?:([{};=])|"((?:[^"\\\n]|\\.)*)"|([\w$*.-]+(?=\/[/*] )|[^\s{};="]+))?/y
/** A reference to a property. As in Java, `${{...}}` and an unclosed reference are plain text. */
const REFERENCE = /\$\{\{[^]*?(?:\}\}|$)|\$\{([^}]*)\}/g
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', f: '\f', b: '\b' }
/** Matches a leading single or typographic quote. Such quotes stay part of the value, because existing passwords contain them. */
const FALSE_QUOTE = /^['`‘’“”„«]/
/** Matches the escape sequences that Java supports and `ESCAPES` does not. */
const JAVA_ESCAPE = /(?<!\\)(?:\\\\)*\\[0-7av]/

class Tokens {
  readonly path: string
  private readonly text: string
  readonly warnings: Set<string> = new Set()
  private at = 0
  private line = 1

  constructor(text: string, path: string) {
    this.text = text
    this.path = path
  }

  next(pattern: RegExp = TOKEN): Token {
    pattern.lastIndex = this.at
    const [all = '', mark, quoted, word] = pattern.exec(this.text) ?? []
    this.at += all.length
    this.line += all.split('\n').length - 1
    const line = this.line
    if (FALSE_QUOTE.test(word ?? ''))
      this.warn('only "double quotes" enclose a text, so the quotes on this line are a part of the name or value')
    if (JAVA_ESCAPE.test(quoted ?? ''))
      this.warn(
        'Java reads a backslash before a digit, a or v as another character, but here it is only dropped: write the character itself',
      )
    if (mark !== undefined) return { kind: 'mark', text: mark, line }
    if (word !== undefined) return { kind: 'word', text: word, line }
    if (quoted !== undefined)
      return { kind: 'text', text: quoted.replace(/\\(.)/g, (_, character: string) => ESCAPES[character] ?? character), line }
    if (this.at < this.text.length) throw new LoginFileError(this.path, line, 'a quote is not closed on its line')
    return { kind: 'end', text: '', line }
  }

  private warn(message: string): void {
    this.warnings.add(`${this.path}:${this.line}: ${message}`)
  }

  expectName(token: Token, what: string): void {
    if (token.kind !== 'word' && token.kind !== 'text') throw this.unexpected(token, what)
  }

  expectMark(mark: string): void {
    const token = this.next()
    if (token.kind !== 'mark' || token.text !== mark) throw this.unexpected(token, mark)
  }

  unexpected(token: Token, what: string): LoginFileError {
    return new LoginFileError(this.path, token.line, `${describe(token)} where ${what} should be`)
  }
}

/** Describes an unexpected token. The token may be a password, so only punctuation and user names are quoted. */
function describe({ kind, text }: Token): string {
  if (kind === 'end') return 'the file ends'
  if (kind === 'text') return 'there is a text in quotes'
  return kind === 'mark' || text.startsWith('user_') ? `there is ${text}` : 'there is a word'
}
