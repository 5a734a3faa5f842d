import type { ClientRuntime } from './runtime.ts'

let makeDefault: (() => ClientRuntime) | null = null

/** Sets the runtime for clients created without the `runtime` option. */
export function setDefaultRuntime(make: () => ClientRuntime): void {
  makeDefault = make
}

/** The platform's runtime, or null if it has none. */
export function platformRuntime(): ClientRuntime | null {
  return makeDefault?.() ?? null
}
