// Pretty-prints JSON token by token. `JSON.parse` would round long numbers and drop duplicate keys.

export type JsonTokenKind = 'key' | 'text' | 'number' | 'word' | 'mark'

export interface JsonToken {
  readonly kind: JsonTokenKind
  /** The token with its leading whitespace. */
  readonly text: string
}

const TOKEN = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*|true|false|null|[[\]{},:]/g

/** Deeper JSON is not pretty-printed, because the total indentation grows with the square of the depth. */
const DEPTH_MAX = 64

/** Returns null unless the source is a valid JSON object or array within the depth limit. */
export function layOutJson(source: string): readonly JsonToken[] | null {
  const start = source.trimStart()[0]
  if (start !== '{' && start !== '[') return null
  try {
    JSON.parse(source)
  } catch {
    return null
  }
  const words = source.match(TOKEN) ?? []
  const tokens: JsonToken[] = []
  let depth = 0
  let isLineStart = false
  for (const [index, word] of words.entries()) {
    if (depth > DEPTH_MAX) return null
    const next = words[index + 1]
    const isClosing = word === '}' || word === ']'
    const isEmpty = isClosing && (words[index - 1] === '{' || words[index - 1] === '[')
    if (isClosing) depth--
    const space = isEmpty ? '' : isLineStart || isClosing ? `\n${'  '.repeat(depth)}` : words[index - 1] === ':' ? ' ' : ''
    tokens.push({ kind: kindOf(word, next), text: space + word })
    if (word === '{' || word === '[') depth++
    isLineStart = word === ',' || word === '{' || word === '['
  }
  return tokens
}

function kindOf(word: string, next: string | undefined): JsonTokenKind {
  if (word.startsWith('"')) return next === ':' ? 'key' : 'text'
  if (/^[-\d]/.test(word)) return 'number'
  return /^[a-z]/.test(word) ? 'word' : 'mark'
}
