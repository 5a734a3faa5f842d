type Method = (...args: never[]) => unknown

/** The original method; call it with `call` or `apply`. */
export interface OriginalMethod {
  call(self: object, ...args: readonly unknown[]): unknown
  apply(self: object, args: readonly unknown[]): unknown
}

/** A class whose methods can be patched, including private ones. */
interface Class {
  readonly name: string
  readonly prototype: object
}

/**
 * Replaces a method or getter of a class for all instances. `make` gets the original method and returns the new one. Returns a function
 * that restores the original. Throws if the class has no such method, for example because it was renamed.
 */
export function patchMethod(owner: Class, name: string, make: (original: OriginalMethod) => Method): () => void {
  const prototype = owner.prototype as Record<string, unknown>
  const descriptor: { readonly get?: unknown } = Object.getOwnPropertyDescriptor(prototype, name) ?? {}
  const getter = descriptor.get
  const original = getter ?? prototype[name]
  if (typeof original !== 'function') throw new Error(`${owner.name} has no method ${name}`)
  const put = (method: unknown): void => {
    if (getter === undefined) prototype[name] = method
    else Object.defineProperty(prototype, name, { get: method as () => unknown })
  }
  put(make(original))
  return () => put(original)
}
