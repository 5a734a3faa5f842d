// Loopback ports for the servers of tests and benchmarks.

import { createServer, type Server } from 'node:net'

/** The default port range. It lies below the ephemeral ports, so that an outgoing connection cannot take a server's port. */
const DEFAULT_RANGE = '12000-32000'
/** The number of parts into which Vitest's workers divide the range. */
const PARTS = 20

/** Hands out the ports of a range. A port stays reserved while its server is down. */
export class PortPool {
  private readonly first: number
  private readonly count: number
  private readonly reserved = new Set<number>()

  constructor(first: number, count: number) {
    this.first = first
    this.count = count
  }

  /**
   * The pool of a process with this environment. A killed server's port is free until it starts again, so suites that run at the
   * same time get separate ranges (`TSKEEPER_TEST_PORTS=12000-22000`), and each Vitest worker gets a part of its suite's range.
   */
  static async claim(env: NodeJS.ProcessEnv): Promise<PortPool> {
    const [min, max] = portRange(env['TSKEEPER_TEST_PORTS'] ?? DEFAULT_RANGE)
    const poolId = env['VITEST_POOL_ID']
    if (poolId === undefined) return new PortPool(min, max - min)
    // Vitest can give two running workers the same pool id. So a worker claims a subrange by listening on its first port until the worker
    // exits. Workers share a subrange only if all are claimed.
    const count = Math.floor((max - min) / PARTS)
    for (let step = 0; ; step++) {
      const first = min + ((Number(poolId) + step) % PARTS) * count
      const claim = await listenOn(first)
      claim?.unref()
      if (claim !== null || step === PARTS) return new PortPool(first, count)
    }
  }

  async take(): Promise<number> {
    const { first, count, reserved } = this
    // Release the oldest reservations once half of the range is reserved, because a long run would exhaust it.
    for (const port of reserved) {
      if (reserved.size * 2 <= count) break
      reserved.delete(port)
    }
    const offset = Math.floor(Math.random() * count)
    for (let i = 0; i < count; i++) {
      const port = first + ((offset + i) % count)
      if (await this.reserve(port)) return port
    }
    throw new Error(`no port from ${first} to ${first + count - 1} is free`)
  }

  /** Takes two consecutive ports, and returns the lower one. */
  async takePair(): Promise<number> {
    const { first, count } = this
    for (let attempt = 0; attempt < count; attempt++) {
      const port = await this.take()
      if (port + 1 < first + count && (await this.reserve(port + 1))) return port
      this.release(port)
    }
    throw new Error(`no two ports in a row from ${first} to ${first + count - 1} are free`)
  }

  release(port: number): void {
    this.reserved.delete(port)
  }

  /** Reserves the port before probing it, so that a concurrent caller does not get it too. */
  private async reserve(port: number): Promise<boolean> {
    if (this.reserved.has(port)) return false
    this.reserved.add(port)
    if (await isPortFree(port)) return true
    this.release(port)
    return false
  }
}

const pool = await PortPool.claim(process.env)

/** Returns a port on which no program listens at the moment. */
export function freePort(): Promise<number> {
  return pool.take()
}

/**
 * Returns a free client port whose successor is free for the admin server. Consoles on one machine find each other by this
 * offset.
 */
export function freePortPair(): Promise<number> {
  return pool.takePair()
}

/** Returns a port from `freePort` to the pool. */
export function releasePort(port: number): void {
  pool.release(port)
}

function portRange(text: string): readonly [number, number] {
  const [first = 0, last = 0] = (/^(\d+)-(\d+)$/.exec(text)?.slice(1) ?? []).map(Number)
  if (first < 1024 || last <= first || last > 65_535)
    throw new Error(`TSKEEPER_TEST_PORTS=${text}: expected a port range such as 12000-22000`)
  return [first, last]
}

export async function isPortFree(port: number): Promise<boolean> {
  const probe = await listenOn(port)
  if (probe !== null) await new Promise((resolve) => probe.close(resolve))
  return probe !== null
}

/** Null if the port is taken. */
function listenOn(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', () => resolve(null)).listen(port, '127.0.0.1', () => resolve(server))
  })
}
