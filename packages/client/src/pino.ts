import { type LogFields, type Logger, rules } from '@tskeeper/protocol/basics'
import { checkArguments } from './argument-checks.ts'

/** A logger that takes the fields before the message, such as pino. The entries of a missing level are dropped. */
export type FieldsFirstLogger = { readonly [Level in keyof Logger]?: (fields: LogFields, message: string) => unknown }

/**
 * Adapts pino, or a similar logger, for the option `logger`: `{ logger: fromPino(pino()) }`. It passes the fields first, and
 * renames `error` to `err`, where pino expects an error. Without it, pino prints only the messages.
 */
export function fromPino(logger: FieldsFirstLogger): Logger {
  checkArguments('fromPino', { logger: rules.logger }, [logger])
  // pino replaces its methods when its level changes, so look them up for each entry.
  const at =
    (level: keyof Logger) =>
    (message: string, { error, ...fields }: LogFields = {}): unknown =>
      logger[level]?.(error === undefined ? fields : { ...fields, err: error }, message)
  return { trace: at('trace'), debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}
