// Loads MIT's library through koffi. koffi is an optional dependency, so that `npm install` succeeds on platforms for which it has
// no binary. This file therefore declares the types that it needs.

import { createRequire } from 'node:module'
import { KerberosError } from '../kerberos-error.ts'

/** A native memory address, or null for the null pointer. */
export type NativePointer = bigint | null
/** An output parameter. */
export type OutParameter<Value> = [Value]

export interface NativeFunction {
  (...parameters: unknown[]): number
  /** Runs in the thread pool. The last parameter is a callback. */
  async(...parameters: unknown[]): void
}

export interface NativeLibrary {
  /** Declares functions by their C prototypes. */
  functions<Name extends string>(prototypes: Record<Name, string>): Record<Name, NativeFunction>
  /** Declares a structure for use in prototypes. */
  struct(name: string, members: Record<string, string>): void
  /** The value of an exported variable that holds a pointer. */
  constant(name: string): NativePointer
  /** Reads the value of a C type at an address. */
  read(pointer: NativePointer, type: string): unknown
  /** Reads a string that ends with a zero byte. */
  text(pointer: NativePointer): string
  /** Copies native memory. */
  bytes(pointer: NativePointer, length: number): Uint8Array
}

interface Koffi {
  config(settings: Record<string, number>): void
  load(path: string): { func(prototype: string): NativeFunction; symbol(name: string): NativePointer }
  struct(name: string, members: Record<string, string>): void
  decode(pointer: NativePointer, type: string, length?: number): unknown
}

const LIBRARY_NAMES =
  process.platform === 'darwin'
    ? ['/opt/homebrew/opt/krb5/lib/libgssapi_krb5.dylib', '/usr/local/opt/krb5/lib/libgssapi_krb5.dylib']
    : ['libgssapi_krb5.so.2', 'libgssapi_krb5.so']

export function loadGssapiLibrary(): NativeLibrary {
  const koffi = loadKoffi()
  // koffi's default of 128 KiB is small for the resolver and the library's plugins.
  koffi.config({ async_stack_size: 1024 * 1024 })
  const handle = loadFirst(koffi)
  return {
    functions: <Name extends string>(prototypes: Record<Name, string>) => {
      const functions = Object.entries<string>(prototypes).map(([name, prototype]) => [name, handle.func(prototype)])
      return Object.fromEntries(functions) as Record<Name, NativeFunction>
    },
    text: (pointer) => koffi.decode(pointer, 'char', -1) as string,
    struct: (name, members) => koffi.struct(name, members),
    constant: (name) => koffi.decode(handle.symbol(name), 'void *') as NativePointer,
    read: (pointer, type) => koffi.decode(pointer, type),
    bytes: (pointer, length) => (length === 0 ? new Uint8Array(0) : (koffi.decode(pointer, 'uint8_t', length) as Uint8Array)),
  }
}

function loadKoffi(): Koffi {
  const require = createRequire(import.meta.url)
  try {
    return require('koffi') as Koffi
  } catch (error) {
    throw new KerberosError(
      `the package koffi cannot be loaded on ${process.platform}-${process.arch} (${firstLineOf(error)}): ` +
        'install @tskeeper/kerberos on this machine, with its optional dependencies',
    )
  }
}

function loadFirst(koffi: Koffi): ReturnType<Koffi['load']> {
  const errors: unknown[] = []
  for (const name of LIBRARY_NAMES) {
    try {
      return koffi.load(name)
    } catch (error) {
      errors.push(error)
    }
  }
  throw new KerberosError(
    `MIT's Kerberos library cannot be loaded (${firstLineOf(errors[0])}): ` +
      'install libgssapi-krb5-2 on Debian and Ubuntu, krb5-libs on Red Hat and Alpine, or krb5 with Homebrew',
  )
}

function firstLineOf(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).split('\n', 1).join('')
}

export function callInThreadPool(call: NativeFunction, ...parameters: unknown[]): Promise<number> {
  return new Promise((resolve, reject) => {
    call.async(...parameters, (error: Error | null, result: number) => (error ? reject(error) : resolve(result)))
  })
}
