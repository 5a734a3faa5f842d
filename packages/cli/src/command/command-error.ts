import { withoutSecrets } from './redact-secrets.ts'

/** An expected failure. The user sees its message, without a stack trace. */
export class CommandError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(withoutSecrets(message), options)
    this.name = 'CommandError'
  }
}

/** The exit code for an unknown command, as in POSIX shells. */
export const EXIT_COMMAND_NOT_FOUND = 127

/** The exit code of Apache's snapshot tools for invalid arguments. */
export const EXIT_INVALID_INVOCATION = 2
