// The server's interfaces to time, randomness, network and disk. All other code reaches these only through a `Runtime`, so the
// simulator can run the unchanged server in virtual time.

import type { Crc32 } from '@tskeeper/core'
import type { Random as Chance, Clock, Logger, Timers } from '@tskeeper/protocol/basics'
import type { Disk } from '@tskeeper/storage/disk/disk'
import type { HttpNetwork } from './http.ts'
import type { FanOut, Network } from './network.ts'
import type { MemoryMeter } from './process-memory.ts'
import type { ThreadLauncher, Threads } from './threads.ts'
import type { TlsRuntime } from './tls.ts'

export type { Clock, TimerHandle, Timers } from '@tskeeper/protocol/basics'

export interface Runtime {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly network: Network
  readonly disk: Disk
  /** HTTP support. If it is missing, the server has no admin server and no metrics endpoint. */
  readonly http?: HttpNetwork
  /** Without it, TLS is unavailable. */
  readonly tls?: TlsRuntime
  /** Worker threads. If they are missing, a running server cannot answer history queries. */
  readonly threads?: Threads
  /** Returns the URL of an optional package's entry point; null if the package is not installed. */
  readonly findPackage?: (name: string) => string | null
  /** Loads the module that `findPackage` has found. The default is `import()`. */
  readonly importPackage?: (url: string) => Promise<unknown>
  /** Finds a host's canonical name by a reverse lookup of its address. Resolves to null if there is none. */
  readonly canonicalName?: (host: string) => Promise<string | null>
  /** A native CRC-32. Without it, the server uses a JavaScript implementation. */
  readonly crc32?: Crc32
  /** Measures the process's memory. Without a meter, the server enforces no memory limit. */
  readonly memory?: MemoryMeter
  /** If it is missing or returns null, the server assumes that file descriptors are unlimited. */
  readonly openFiles?: () => OpenFiles | null
  /**
   * Returns a launcher for I/O threads that run the file `program`. If it is missing or returns null, the main thread serves all
   * clients.
   */
  readonly clientThreads?: (program: URL) => Promise<ThreadLauncher | null>
  /** Writes one watch event to many connections. If it is missing, each connection is written separately. */
  readonly fanOut?: FanOut
  /** In a Kubernetes pod: whether the process is about to stop. The other pods read it at `/health/member`. */
  readonly intent?: () => string
  /** What starts and stops this process, if that is known. Advice to operators names its commands. */
  readonly supervisor?: Supervisor | undefined
}

/** `daemon` stands for `zkServer.sh start`. */
export type Supervisor = { readonly kind: 'daemon' | 'systemd' } | { readonly kind: 'pod'; readonly choices: DiskChoices }

/** Shell commands for a member whose data belongs to another cluster than the other members' data. */
export interface DiskChoices {
  readonly takeOthers: string
  readonly keepOwn: string
}

/** The number of open file descriptors of the process, and its limit. */
export interface OpenFiles {
  readonly count: number
  readonly limit: number
}

export interface Random extends Chance {
  /** Cryptographically secure random bytes, for tokens and nonces. */
  secretBytes(count: number): Uint8Array
}

/** The server's runtime and logger. */
export interface StartOptions {
  readonly runtime: Runtime
  readonly logger: Logger
}
