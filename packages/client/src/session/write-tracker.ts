import { Op } from '@tskeeper/protocol'

interface Count {
  readonly path: string
  writes: number
  users: number
}

interface WriteOp {
  readonly op: number
  readonly serverPath: string
}

/** The operations of a multi, or else the write itself. */
export function writeOpsOf(op: number, serverPath: string, body: unknown): readonly WriteOp[] {
  return op === Op.multi ? (body as readonly WriteOp[]) : [{ op, serverPath }]
}

/** Tells a call that takes several requests whether the session has meanwhile submitted another write to one of its nodes. */
export class WriteTracker {
  /** The write count of each server path that `track` is currently tracking. */
  readonly #counts = new Map<string, Count>()

  /** Call for each write that the session submits. */
  submitted(op: number, serverPath: string, body: unknown): void {
    if (this.#counts.size === 0) return
    for (const writeOp of writeOpsOf(op, serverPath, body)) {
      const count = this.#counts.get(writeOp.serverPath)
      if (count !== undefined) count.writes++
    }
  }

  /** Runs `work`, whose argument returns a number that grows with each write to one of these paths. */
  async track<T>(serverPaths: readonly string[], work: (writeCount: () => number) => Promise<T>): Promise<T> {
    const counts = serverPaths.map((path) => this.#use(path))
    try {
      return await work(() => counts.reduce((sum, { writes }) => sum + writes, 0))
    } finally {
      for (const count of counts) if (--count.users === 0) this.#counts.delete(count.path)
    }
  }

  #use(path: string): Count {
    const count = this.#counts.get(path) ?? { path, writes: 0, users: 0 }
    if (count.users++ === 0) this.#counts.set(path, count)
    return count
  }
}
