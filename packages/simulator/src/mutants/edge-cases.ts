// Bugs that show only with some configurations, or only at some moments.

import { Database, makeQuorumVerifier, NodeField } from '@tskeeper/core'
import { type ByteWriter, ErrorCode } from '@tskeeper/protocol/server'
import {
  ActiveLogFile,
  ContainerReaper,
  ObserverMasterService,
  ProposingPipeline,
  ReadHandler,
  SessionHandshakeHandler,
  SessionService,
  TxnLog,
} from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import { type Mutant, methodMutant } from './mutant.ts'

/** The size of a value's length prefix. */
const LENGTH_BYTES = 4

interface ReaperFields {
  readonly deps: { readonly database: Database }
}

interface AloneFields {
  readonly replication: { readonly isAlone: boolean }
  readonly syncs: { deps: { readonly log: { readonly maySync: boolean; sync(done: (error: null) => void): void } } }
  readonly timers: { soon(callback: () => void): void }
}

interface SyncOfLog {
  readonly files: readonly { readonly isNamed: boolean }[]
}

interface TxnLogFields {
  readonly syncs: readonly SyncOfLog[]
  giveName(file: unknown): Generator
  finishSync(sync: SyncOfLog): void
}

/** A hierarchical quorum verifier, created here because its class is not exported. */
const HIERARCHICAL = makeQuorumVerifier({
  members: new Map(),
  hierarchy: { groups: new Map(), weights: new Map() },
  version: 0,
}).constructor

export const EDGE_CASE_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'majority-of-voters',
    'weights and groups do not count: a majority is a quorum',
    ['agreement'],
    HIERARCHICAL,
    'containsQuorum',
    () =>
      function (this: { readonly voters: ReadonlySet<number> }, ids: ReadonlySet<number>): boolean {
        return [...ids].filter((id) => this.voters.has(id)).length * 2 > this.voters.size
      },
  ),
  methodMutant(
    'observer-master-garbles',
    'an observer master sometimes changes the timestamp of a transaction that it forwards',
    [/^integrity: .* with other bytes/],
    ObserverMasterService,
    'inform',
    (original) =>
      function (this: object, ...call: [number, number | null, Uint8Array, number, number]): void {
        const [zxid, designatedLeader, bytes, start, end] = call
        const copy = bytes.slice(start, end)
        // Flip a bit in byte 27, the last byte of the header's timestamp, which follows the session id, cxid and zxid.
        if (zxid % 16 === 9) copy[27] = (copy[27] ?? 0) ^ 1
        original.call(this, zxid, designatedLeader, copy, 0, copy.length)
      },
  ),
  methodMutant(
    'local-stays-local',
    'a local session that creates an ephemeral node is not upgraded to a global one',
    ['ephemerals have a session'],
    SessionService,
    'upgrade',
    () => () => {},
  ),
  methodMutant(
    'reaps-too-soon',
    'every empty container or TTL node is deleted, even a new one',
    ['nothing is reaped early'],
    ContainerReaper,
    'isDue',
    () =>
      function (this: ReaperFields, node: number): boolean {
        return this.deps.database.tree.nodes.getInt(node, NodeField.CHILD_COUNT) === 0
      },
  ),
  {
    name: 'makes-up-reads',
    description: 'a server without a quorum shows values that nobody has written',
    breaks: ['reads were proposed'],
    plant: () => makeUpReads(),
  },
  methodMutant(
    'reaps-never',
    'empty containers and expired TTL nodes are never deleted',
    ['what is empty goes'],
    ContainerReaper,
    'start',
    () => () => {},
  ),
  methodMutant(
    'alone-acks-unsynced',
    'a standalone server acknowledges writes before they are synced',
    ['durable acknowledgements'],
    ProposingPipeline,
    'sync',
    (original) =>
      function (this: object & AloneFields): void {
        const { syncs, replication } = this
        const { deps } = syncs
        const sync = (done: (error: null) => void): void => this.timers.soon(() => done(null))
        if (replication.isAlone) syncs.deps = { ...deps, log: { maySync: deps.log.maySync, sync } }
        original.call(this)
        syncs.deps = deps
      },
  ),
  methodMutant(
    'acks-unnamed-log',
    'the first entries of a log count as durable before the directory is synced',
    ['durable acknowledgements', 'agreement'],
    TxnLog,
    'giveNames',
    () =>
      function* (this: TxnLogFields, files: readonly { readonly isNamed: boolean }[]): Generator {
        for (const file of files) if (!file.isNamed) yield* this.giveName(file)
      },
  ),
  methodMutant(
    'durable-write-not-synced',
    'a small batch is written without O_DSYNC, and counts as durable',
    ['durable acknowledgements', 'agreement'],
    ActiveLogFile,
    'writeDurably',
    (original) =>
      function (this: ActiveLogFile, ...args: never[]): unknown {
        // A log has no file before its first write.
        const file = this['file']
        if (file !== null)
          file.writeDurably = (...write) => {
            file.writeLater(...write)
            return true
          }
        return original.apply(this, args)
      },
  ),
  methodMutant(
    'acks-both-syncs',
    'the end of one of two overlapping syncs also completes the other',
    ['durable acknowledgements', 'agreement'],
    TxnLog,
    'finishSync',
    (original) =>
      function (this: TxnLogFields, sync: SyncOfLog): void {
        // Also fake `remaining` to bypass the log's assertion, so that the simulator's own checks must find the bug.
        for (const other of this.syncs)
          if (other.files.every((file) => file.isNamed)) Object.assign(other, { isOver: true, remaining: 0 })
        original.call(this, sync)
      },
  ),
]

/** Changes the first byte of each value that a read-only server returns. */
function makeUpReads(): () => void {
  const connections = new WeakSet<object>()
  const undoConnect = patchMethod(
    SessionHandshakeHandler,
    'connect',
    (original) =>
      function (this: { readonly context: { readonly isReadOnly: boolean } }, ...call: readonly [object, ...unknown[]]): void {
        if (this.context.isReadOnly) connections.add(call[0])
        original.apply(this, call)
      },
  )
  const undoGetData = patchMethod(ReadHandler, 'getData', (original) => {
    type Call = readonly [connection: object, input: unknown, out: ByteWriter]
    return function (this: object, ...call: Call): unknown {
      const [connection, , out] = call
      const begin = out.position
      const code = original.apply(this, call)
      const first = begin + LENGTH_BYTES
      if (code === ErrorCode.OK && connections.has(connection) && out.view.getInt32(begin) > 0)
        out.bytes[first] = (out.bytes[first] ?? 0) ^ 1
      return code
    }
  })
  return () => {
    undoGetData()
    undoConnect()
  }
}
