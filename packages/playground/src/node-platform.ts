// The few parts of Node that the server, the client and the simulator use outside their runtimes. The bundle gets these exports in place of
// the globals. All other modules of Node are empty, so the page has no access to a socket or a file.

import { sha1 } from '@noble/hashes/legacy.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { crc32 } from '@tskeeper/protocol/server'
import { Buffer } from 'buffer/index.js'
import * as path from 'pathe'

export { Buffer }

// Node's method accepts any Uint8Array, but the package's throws unless it gets a Buffer.
Buffer.prototype.equals = function (this: Buffer, other: Uint8Array): boolean {
  return Buffer.compare(this, other) === 0
}

/** A substitute, because pages without cross-origin isolation lack shared memory. Simulated threads take turns, so they need none. */
export const SharedArrayBuffer: ArrayBufferConstructor = ArrayBuffer

// Not every browser has these symbols yet.
for (const name of ['dispose', 'asyncDispose'])
  if (!Reflect.has(Symbol, name)) Reflect.set(Symbol, name, Symbol.for(`Symbol.${name}`))

const callbacks: (() => void)[] = []
const channel = new MessageChannel()
channel.port1.onmessage = () => callbacks.shift()?.()

/** Each callback is a task of its own, so promises settle between two of them, as in Node. */
export function setImmediate(callback: () => void): void {
  callbacks.push(callback)
  channel.port2.postMessage(null)
}

function createHash(algorithm: string): object {
  const hash = { sha1, sha256 }[algorithm.toLowerCase().replace('-', '')]?.create()
  if (hash === undefined) throw new Error(`the playground has no hash function ${algorithm}`)
  return {
    update(data: string | Uint8Array): object {
      hash.update(typeof data === 'string' ? new TextEncoder().encode(data) : data)
      return this
    },
    digest: (encoding?: string) => (encoding ? Buffer.from(hash.digest()).toString(encoding) : Buffer.from(hash.digest())),
  }
}

/** Compares the arrays and plain records of the simulator's model. */
function isDeepStrictEqual(one: unknown, other: unknown): boolean {
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return Object.is(one, other)
  const keys = Object.keys(one)
  if (Object.getPrototypeOf(one) !== Object.getPrototypeOf(other) || keys.length !== Object.keys(other).length) return false
  return keys.every((key) => key in other && isDeepStrictEqual(Reflect.get(one, key), Reflect.get(other, key)))
}

const MODULES: Readonly<Record<string, object>> = {
  'node:crypto': { createHash, timingSafeEqual: (one: Uint8Array, other: Uint8Array) => isDeepStrictEqual(one, other) },
  'node:diagnostics_channel': { channel: () => ({ hasSubscribers: false }) },
  'node:fs': { constants: {} },
  'node:path': { ...path, posix: path, delimiter: ':' },
  'node:perf_hooks': { performance },
  'node:timers': { setImmediate },
  'node:util': { isDeepStrictEqual },
  'node:zlib': { crc32: (bytes: Uint8Array, seed: number) => crc32(bytes, 0, bytes.length, seed) },
}

export const process: object = {
  env: {},
  platform: 'linux',
  versions: {},
  cwd: () => '/',
  // A browser only logs unhandled rejections, so the simulator need not filter them.
  on: () => {},
  off: () => {},
  getBuiltinModule: (name: string) => MODULES[name] ?? {},
}
