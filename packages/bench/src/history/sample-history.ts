// Generates a data directory with as many transactions as a busy ensemble logs in a day or two.

import { closeSync, mkdirSync, openSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { beginSnapshot, Database, SeededRandom } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import {
  adler32OfView,
  ByteWriter,
  LOG_ENTRY_TRAILER,
  LOG_MAGIC,
  Op,
  type Transaction,
  type TxnBody,
  writeTransaction,
} from '@tskeeper/protocol/server'
import { nodeRuntime } from '@tskeeper/server'
import { writeSnapshotNow } from '@tskeeper/server/internals'

const ENTRIES_IN_FILE = 100_000
const BATCH_BYTES = 1 << 20
const DATA_BYTES = 100
const FOLDERS = 1000
/** Every nth transaction creates or closes a session. */
const SESSION_EVERY = 500
const SESSION_BASE = 0x1000a4f7b1c0000n
const OPEN_ACL = [{ perms: 31, scheme: 'world', id: 'anyone' }]

export interface SampleHistoryOptions {
  readonly dataDirectory: string
  readonly transactions: number
  readonly nodes: number
  /** The timestamp of the last transaction. */
  readonly endMs: number
  /** The milliseconds between two transactions. */
  readonly stepMs: number
  /** Transactions after which a snapshot is written. */
  readonly snapshots: readonly number[]
}

/** The path of the sample node with this index. */
export function sampleNodePath(index: number): string {
  return `/services/app-${index % FOLDERS}/instance-${String(index).padStart(7, '0')}`
}

export function writeSampleHistory(options: SampleHistoryOptions): void {
  const directory = join(options.dataDirectory, 'version-2')
  mkdirSync(directory, { recursive: true })
  const runtime = nodeRuntime()
  const database = new Database({ hashSeed: 1, isDigestEnabled: false, areExtendedTypesEnabled: true, hasOldTtlNodes: false })
  database.createReservedNodes()
  const snapshot = (): void => {
    const source = beginSnapshot(database)
    const common = { format: 'plain', isDigestWritten: true, isLastZxidWritten: true, logger: silentLogger } as const
    writeSnapshotNow({ disk: runtime.disk, clock: runtime.clock, directory, source, ...common })
  }
  snapshot()
  const due = new Set(options.snapshots)
  const out = new ByteWriter(2 * BATCH_BYTES)
  const bodies = bodiesOf(options)
  let file = -1
  for (let zxid = 1; zxid <= options.transactions; zxid++) {
    if (zxid % ENTRIES_IN_FILE === 1) {
      if (file >= 0) closeFile(file, out)
      file = openSync(join(directory, `log.${zxid.toString(16)}`), 'w')
      out.writeInt(LOG_MAGIC)
      out.writeInt(2)
      out.writeNumber(0)
    }
    const { sessionId, body } = bodies.next().value
    const time = options.endMs - (options.transactions - zxid) * options.stepMs
    const header = { clientId: sessionId, cxid: zxid % 1000, zxid, time, type: body.type }
    writeEntry(out, database, { header, body, digest: null })
    if (out.position >= BATCH_BYTES) flush(file, out)
    if (due.has(zxid)) snapshot()
  }
  if (file >= 0) closeFile(file, out)
}

interface SampleMutation {
  readonly sessionId: bigint
  readonly body: TxnBody
}

/** Yields transactions: first the creates of all folders and nodes, then data updates mixed with session creates and closes. */
function* bodiesOf({ nodes }: SampleHistoryOptions): Generator<SampleMutation, never, undefined> {
  const random = new SeededRandom(1)
  const versions = new Int32Array(nodes)
  const data = new Uint8Array(DATA_BYTES).fill(0x61)
  const create = (path: string, parentCVersion: number): TxnBody => ({
    type: Op.create,
    txn: { path, data, acl: OPEN_ACL, ephemeral: false, parentCVersion },
  })
  let sessionId = SESSION_BASE
  yield { sessionId, body: { type: Op.createSession, txn: { timeoutMs: 30_000 } } }
  yield { sessionId, body: create('/services', 1) }
  for (let folder = 0; folder < FOLDERS; folder++) yield { sessionId, body: create(`/services/app-${folder}`, folder + 1) }
  for (let node = 0; node < nodes; node++) yield { sessionId, body: create(sampleNodePath(node), Math.floor(node / FOLDERS) + 1) }
  for (let count = 1; ; count++) {
    if (count % SESSION_EVERY === 0) {
      yield { sessionId, body: { type: Op.closeSession, txn: { paths: [] } } }
      sessionId++
      yield { sessionId, body: { type: Op.createSession, txn: { timeoutMs: 30_000 } } }
    }
    const node = Math.floor(random.next() * nodes)
    const version = (versions[node] ?? 0) + 1
    versions[node] = version
    yield { sessionId, body: { type: Op.setData, txn: { path: sampleNodePath(node), data, version } } }
  }
}

function writeEntry(out: ByteWriter, database: Database, transaction: Transaction): void {
  const start = out.position
  out.writeNumber(0)
  out.writeInt(0)
  writeTransaction(out, transaction)
  const end = out.position
  out.writeByte(LOG_ENTRY_TRAILER)
  out.view.setUint32(start + 4, adler32OfView(out.view, start + 12, end))
  out.view.setInt32(start + 8, end - start - 12)
  database.apply(out.bytes, out.view, start + 12, end)
  if (database.code !== 0)
    throw new Error(`transaction ${transaction.header.zxid} of the sample cannot be applied: ${database.code}`)
}

function flush(file: number, out: ByteWriter): void {
  writeSync(file, out.bytes, 0, out.position)
  out.position = 0
}

function closeFile(file: number, out: ByteWriter): void {
  flush(file, out)
  closeSync(file)
}
