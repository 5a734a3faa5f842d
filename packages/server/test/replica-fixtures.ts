// Helpers for a replica on an in-memory disk, and for the files that it loads.

import { ByteWriter, Op } from '@tskeeper/protocol/server'
import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import { PinnedFiles } from '@tskeeper/storage/directory/pinned-files'
import type { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { beginEntry, endEntry } from '@tskeeper/storage/log/txn-log-entry'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { FixedRandom, ManualClock, ManualTimers } from '../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../tests/support/recording-logger.ts'
import { DIRECTORY, putFile } from '../../storage/test/log/sample-log.ts'
import { emptyTree, ListSource, writerOptions } from '../../storage/test/snapshot/sample-snapshot.ts'
import { configFromProperties } from '../src/config/load-config.ts'
import { loadReplica } from '../src/persistence/load-replica.ts'
import type { Network } from '../src/runtime/network.ts'
import { ServerMetrics } from '../src/telemetry/metrics/server-metrics.ts'

export const EPOCH: number = 2 ** 32

const noNetwork: Network = {
  listen() {
    throw new Error('a replica has no network')
  },
  connect() {
    throw new Error('a replica has no network')
  },
}

/** Opens a member's replica. The given settings are added to a minimal ensemble configuration. */
export function openReplica(
  disk: MemoryDisk,
  isMember: boolean,
  settings: Readonly<Record<string, string>> = {},
  {
    logger,
    metrics,
    timers = new ManualTimers(),
    clock = new ManualClock(),
  }: { logger: RecordingLogger; metrics: ServerMetrics; timers?: ManualTimers; clock?: ManualClock } = {
    logger: new RecordingLogger(),
    metrics: new ServerMetrics(),
  },
): ReturnType<typeof loadReplica> {
  const file = new Map(Object.entries({ dataDir: '/data', clientPort: '2181', initLimit: '10', syncLimit: '5', ...settings }))
  for (let id = 1; isMember && id <= 3; id++) file.set(`server.${id}`, `10.0.0.${id}:2888:3888`)
  if (isMember) putFile(disk, '/data/myid', new TextEncoder().encode('1\n'))
  const config = configFromProperties(file, { disk, logger, workingDirectory: '/', properties: new Map() })
  const runtime = { disk, clock, timers, random: new FixedRandom(), network: noNetwork }
  return loadReplica({
    config,
    runtime,
    logger,
    metrics,
    journal: null,
    auditLog: null,
    ownFiles: new PinnedFiles(disk, locateDirectories(config.dataDir, config.dataLogDir)),
    threads: null,
    onFailure: (error) => {
      throw error
    },
  })
}

/** The digest of a tree with nothing but the reserved nodes. */
export const EMPTY_TREE_DIGEST = 1_371_985_504n

/** Writes a log of createSession transactions, which change no node. */
export function putSessionLog(disk: MemoryDisk, first: number, count: number): void {
  const out = new ByteWriter()
  out.writeInt(0x5a4b4c47)
  out.writeInt(2)
  out.writeLong(0n)
  for (let i = 0; i < count; i++) {
    const start = beginEntry(out)
    out.writeLong(BigInt(first + i))
    out.writeInt(0)
    out.writeNumber(first + i)
    out.writeNumber(1)
    out.writeInt(Op.createSession)
    out.writeInt(30_000)
    out.writeInt(2)
    out.writeLong(EMPTY_TREE_DIGEST)
    endEntry(out, start)
  }
  putFile(disk, `${DIRECTORY}/log.${first.toString(16)}`, out.toBytes())
}

/** Writes a snapshot of an empty tree at the start of epoch 4, with the given digest and digest zxid. */
export function putEpochStart(disk: MemoryDisk, digestZxid: number, digest: bigint): void {
  const source = new ListSource([...emptyTree], 4 * EPOCH)
  source.digest = { zxid: digestZxid, version: 2, digest }
  writeSnapshotNow(writerOptions(disk, source))
}
