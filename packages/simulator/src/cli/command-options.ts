import { type ParseArgsConfig, parseArgs } from 'node:util'

/** Prints a usage error in one line and ends the process. */
export function exitWithUsageError(message: string): never {
  console.error(`${message}\n--help lists the options`)
  process.exit(1)
}

/** Parses the command line with `util.parseArgs`; ends the process on a usage error. */
export function parseOptions<T extends ParseArgsConfig>(config: T): ReturnType<typeof parseArgs<T>>['values'] {
  try {
    return parseArgs(config).values
  } catch (error) {
    return exitWithUsageError(error instanceof Error ? error.message.replaceAll('\n', ' ') : String(error))
  }
}

/** Refuses options that are not numbers, or are below their minimum in `least`. */
export function validateNumberOptions(
  values: Readonly<Record<string, string | boolean | undefined>>,
  least: Readonly<Record<string, number>>,
): void {
  for (const [name, min] of Object.entries(least)) {
    const text = values[name]
    if (text === undefined || (text !== '' && Number(text) >= min)) continue
    exitWithUsageError(`--${name} ${text}: a number of at least ${min} is expected`)
  }
}

export function validateIntegerOptions(
  values: Readonly<Record<string, string | boolean | undefined>>,
  names: readonly string[],
): void {
  for (const name of names)
    if (!Number.isSafeInteger(Number(values[name] ?? 0)))
      exitWithUsageError(`--${name} ${values[name]}: a whole number is expected`)
}
