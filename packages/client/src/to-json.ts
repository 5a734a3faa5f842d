/**
 * Adds a `toJSON` method to a result, because `JSON.stringify` throws on a bigint and writes a map as `{}`. A bigint becomes a
 * decimal string, since a number would lose digits, and a map becomes an object.
 *
 * The method is not enumerable, so the result still compares, prints and clones as a plain object.
 */
export function withJson<T extends object>(result: T): T {
  return Object.defineProperty(result, 'toJSON', TO_JSON)
}

const TO_JSON: PropertyDescriptor = { value: toJSON, writable: true, configurable: true }

/**
 * Returns a shallow copy with the same class name and fields, for the snapshots of Jest and Vitest. They call `toJSON` without a
 * key (`JSON.stringify` always passes one), and would print `[Circular]` if it returned the object itself.
 */
export function copyForTestSnapshot(result: object): object {
  if (result instanceof Map) return new Map(result)
  if (result.constructor === Object) return { ...result }
  // Omit the methods: they need private fields, which the copy lacks.
  return Object.assign(Object.create(Object.defineProperty({}, 'constructor', { value: result.constructor })), result)
}

function toJSON(this: object, jsonKey?: string): unknown {
  if (jsonKey === undefined) return copyForTestSnapshot(this)
  // Respect an application's own `BigInt.prototype.toJSON`.
  const keepsBigints = 'toJSON' in BigInt.prototype
  const entries: [string, unknown][] = this instanceof Map ? [...this] : Object.entries(this)
  return Object.fromEntries(
    entries.map(([key, value]) => [key, typeof value === 'bigint' && !keepsBigints ? String(value) : value]),
  )
}
