// An operator creates a backup and restores it later, with the two commands of the admin server.

import type { SessionClosePolicy } from '@tskeeper/core'
import type { RunningServer } from '@tskeeper/server'
import type { ZabHistoryMonitor } from '../invariants/replicated-history.ts'
import { Violation } from '../invariants/violation.ts'
import type { ServerNode } from '../world/server-node.ts'

export interface BackupOperatorDeps {
  readonly history: ZabHistoryMonitor
  readonly recordEvent: (who: string, what: string) => void
  readonly onError: (error: unknown) => void
}

/** The data operations of the admin commands `snapshot` and `restore`. */
export interface BackupCommands {
  describe(): { readonly restoredAt: number }
  takeSnapshot(): Promise<{ readonly zxid: number; read(): AsyncIterable<Uint8Array> }>
  restore(
    chunks: AsyncIterable<Uint8Array>,
    options: { readonly isAnew: boolean; readonly ending: SessionClosePolicy },
  ): Promise<number>
}

export class BackupOperator {
  private readonly deps: BackupOperatorDeps
  /** For each unfinished command, the process that runs it. */
  private readonly running = new Set<{ readonly incarnation: { readonly isAlive: boolean } }>()

  constructor(deps: BackupOperatorDeps) {
    this.deps = deps
  }

  /** Whether a live server is still running a backup or restore. A restore can outlast the last fault and then close sessions. */
  get isBusy(): boolean {
    return [...this.running].some(({ incarnation }) => incarnation.isAlive)
  }

  /** Creates a backup of this server's data. Returns a function that restores it through any server. */
  begin(from: ServerNode): (to: ServerNode) => void {
    const chunks: Uint8Array[] = []
    const { restoreCount } = this.deps.history
    let zxid = -1
    this.command(from, 'the backup', async (data) => {
      const snapshot = await data.takeSnapshot()
      for await (const chunk of snapshot.read()) chunks.push(chunk.slice())
      zxid = snapshot.zxid
      return `has the data of 0x${snapshot.zxid.toString(16)}`
    })
    return (to) => {
      // Restore only committed data. A server without a quorum may have applied changes that were never committed.
      if (zxid >= 0 && this.deps.history.isCommitted(zxid))
        this.command(to, 'the restore', (data) => this.restore(data, chunks, restoreCount))
    }
  }

  /** `countBefore` is the number of restores before the backup was created. */
  private async restore(data: BackupCommands, chunks: readonly Uint8Array[], countBefore: number): Promise<string> {
    // Force the restore, because the backup may have the same content as the previous one.
    const zxid = await data.restore(toAsyncChunks(chunks), { isAnew: true, ending: 'changed' })
    if (this.deps.history.restoreCount === countBefore)
      throw new Violation('restores are whole', 'a restore succeeded, but the members still have their old data')
    return `brought back the data of 0x${zxid.toString(16)}`
  }

  /** Records a failure in the transcript, as an operator would see it. */
  private command(node: ServerNode, name: string, run: (data: BackupCommands) => Promise<string>): void {
    const { recordEvent, onError } = this.deps
    const { machine, server } = node
    if (server === null) {
      recordEvent('operator', `${name} found no server`)
      return
    }
    const command = { incarnation: machine.incarnation }
    this.running.add(command)
    machine.deliver(machine.incarnation, () => {
      const running = run(backupCommandsOf(server))
      running.then(
        (outcome) => recordEvent('operator', `${name} ${outcome}`),
        (error: unknown) => {
          if (error instanceof Violation || !(error instanceof Error)) onError(error)
          else recordEvent('operator', `${name} failed: ${error.message}`)
        },
      )
      const end = (): boolean => this.running.delete(command)
      running.then(end, end)
    })
  }
}

export async function* toAsyncChunks(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks
}

export function backupCommandsOf(server: RunningServer): BackupCommands {
  return (server as unknown as { readonly endpoints: { readonly data: BackupCommands } }).endpoints.data
}
