/**
 * An invalid configuration. The message starts with Apache's text for the same mistake, because people and scripts search for it,
 * and continues with the remedy.
 */
export class ConfigError extends Error {
  constructor(apacheText: string, remedy: string, options?: { readonly cause?: unknown }) {
    super(`${apacheText}: ${remedy}`, options)
    this.name = 'ConfigError'
  }
}

const DECIMAL = /^[+-]?\d+$/

/** Smallest and largest value of a 32-bit integer, the type of nearly all settings. */
export const JAVA_INTEGER_MIN: number = -(2 ** 31)
export const JAVA_INTEGER_MAX: number = 2 ** 31 - 1

/**
 * Parses a decimal integer with an optional sign, within the limits. Otherwise throws a `ConfigError` that ends with `remedy`.
 */
export function parseBoundedInteger(text: string, minimum: number, maximum: number, remedy: string): number {
  const value = DECIMAL.test(text) ? Number(text) : Number.NaN
  if (!(value >= minimum && value <= maximum)) throw new ConfigError(numberFormatExceptionMessage(text), remedy)
  return value
}

/** The message of Java's NumberFormatException, which operators recognise. */
export function numberFormatExceptionMessage(text: string): string {
  return `For input string: "${text}"`
}
