import { withoutSecrets } from './redact-secrets.ts'

/** The optional details of a `ShellError`. */
export interface ShellErrorDetails {
  readonly code?: string
  readonly path?: string | null
  readonly paths?: readonly string[]
  /** Defaults to 1. */
  readonly exitCode?: number
  readonly hint?: string | null
  readonly remedy?: string
  readonly cause?: unknown
}

/** An expected failure of a shell command, with a message for the user. */
export class ShellError extends Error {
  override readonly name: string = 'ShellError'
  /** A machine-readable code, such as `NO_NODE` or `USAGE`. */
  readonly code: string
  /** The affected node. */
  readonly path: string | null
  /** All affected nodes, if there can be several. */
  readonly paths: readonly string[] | null
  readonly exitCode: number
  /** Extra information that is shown only on a terminal, because scripts match the exact message. */
  readonly hint: string | null
  /** A second line that is always shown, for a message that cannot be understood without it. */
  readonly remedy: string | null

  constructor(message: string, details: ShellErrorDetails = {}) {
    super(withoutSecrets(message), details.cause === undefined ? undefined : { cause: details.cause })
    this.code = details.code ?? 'USAGE'
    this.path = details.path ?? null
    this.paths = details.paths ?? null
    this.exitCode = details.exitCode ?? 1
    this.hint = details.hint ?? null
    this.remedy = details.remedy ?? null
  }
}

/** Throws for text that was not valid UTF-8. Decoding has already replaced its invalid bytes with U+FFFD. */
export function refuseInvalidUtf8(text: string, what: string): void {
  if (!text.includes('\uFFFD')) return
  throw new ShellError(
    `${what} is not UTF-8. Nothing was changed. Convert the text, for example with iconv -f ISO-8859-1 -t UTF-8, or take data from a file with -file`,
    { code: 'BAD_ENCODING' },
  )
}
