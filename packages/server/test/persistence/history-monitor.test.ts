// Weeks in the life of an archive, in virtual time: every moment of the retention can be restored, or the archive says from when.
// The files are small, but the disk charges them the sizes that they have with a large tree and the default settings.

import { openHistory } from '@tskeeper/history/history-source'
import { PastTree } from '@tskeeper/history/past-tree'
import { Op, type Transaction } from '@tskeeper/protocol/server'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { listStoredFiles } from '@tskeeper/storage/disk/file-names'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { logBytes, putLog, transaction } from '../../../history/test/sample-directory.ts'
import { DIRECTORY } from '../../../storage/test/log/sample-log.ts'
import { emptyTree, ListSource, writerOptions } from '../../../storage/test/snapshot/sample-snapshot.ts'
import type { Replica } from '../../src/persistence/replica.ts'
import type { RestorableTimeRange } from '../../src/telemetry/metrics/metric-readings.ts'
import { ServerMetrics } from '../../src/telemetry/metrics/server-metrics.ts'
import { EPOCH, openReplica } from '../replica-fixtures.ts'

const MIB = 2 ** 20
const HOUR_MS = 3_600_000
const WEEK_MS = 7 * 24 * HOUR_MS
/** The settings that `member add --archive` writes. */
const ARCHIVE = { archive: 'true', 'history.retain': '7d', 'history.diskShare': '0.7', 'autopurge.purgeInterval': '10m' }

class ScaledDisk extends MemoryDisk {
  sizes = { snapshot: 50 * MIB, log: 10 * MIB, disk: 2 ** 50 }

  files(prefix: 'log' | 'snapshot'): string[] {
    return listStoredFiles(this, DIRECTORY, prefix).map(({ path }) => path)
  }

  override size(path: string): number {
    return path.includes('/log.') ? super.size(path) + 64 * MIB : super.size(path)
  }

  override allocatedBytes(path: string): number {
    return path.includes('/log.') ? this.sizes.log : this.sizes.snapshot
  }

  override freeBytes(): number {
    return this.sizes.disk - this.files('log').length * this.sizes.log - this.files('snapshot').length * this.sizes.snapshot
  }

  /** A start needs the snapshots from this zxid on, and their logs. */
  neededZxid(): number {
    return listStoredFiles(this, DIRECTORY, 'snapshot').at(-3)?.zxid ?? 0
  }

  /** The files that only the retention keeps. */
  surplus(): string[] {
    const older = (prefix: string) => listStoredFiles(this, DIRECTORY, prefix).filter(({ zxid }) => zxid < this.neededZxid())
    return [...older('snapshot'), ...older('log').slice(0, -1)].map(({ path }) => path)
  }

  surplusBytes(): number {
    return this.surplus().reduce((sum, path) => sum + this.allocatedBytes(path), 0)
  }

  /**
   * A server exits if the files that it needs fill the disk, as they do after many missing snapshots. Its operator then adds just
   * enough for one more snapshot and log: the server must still delete the surplus to write them.
   */
  growForNeededFiles(): void {
    this.sizes.disk += Math.max(0, this.sizes.snapshot + this.sizes.log + MIB - this.freeBytes() - this.surplusBytes())
  }
}

class Life {
  readonly disk = new ScaledDisk()
  readonly clock = new ManualClock()
  readonly writes: Transaction['header'][] = []
  format: 'plain' | 'gz' | 'snappy' = 'plain'
  private readonly timers = new ManualTimers()
  private replica: Replica | null = null
  private zxid = EPOCH

  constructor() {
    this.disk.makeDirectory(DIRECTORY)
  }

  /** Adds a log of three writes over this time, and a snapshot that ends `fuzz` writes after the log has begun. */
  write(hours: number, fuzz = 0, hasSnapshot = true, isNewEpoch = false): void {
    const endZxid = this.zxid + (isNewEpoch ? 0 : fuzz)
    const nodes = emptyTree.map((node) => (node.path === '' ? { ...node, data: Buffer.from(`${endZxid}`) } : node))
    const source = new ListSource(nodes, this.zxid)
    source.digest = { zxid: endZxid, version: 2, digest: 0n }
    if (hasSnapshot) writeSnapshotNow({ ...writerOptions(this.disk, source), format: this.format })
    if (isNewEpoch) this.zxid += EPOCH - (this.zxid % EPOCH)
    const log = [1, 2, 3].map(() => {
      const data = Buffer.from(`${++this.zxid}`)
      const write = transaction(this.zxid, 1n, { type: Op.setData, txn: { path: '/', data, version: 1 } })
      const header = { ...write.header, time: this.clock.nowMs() }
      this.clock.advance((hours * HOUR_MS) / 3)
      this.writes.push(header)
      return { ...write, header }
    })
    putLog(this.disk, this.zxid - 2, logBytes(log))
  }

  async restart(settings: Readonly<Record<string, string>> = {}): Promise<Replica> {
    const deps = { logger: new RecordingLogger(), metrics: new ServerMetrics(), timers: this.timers, clock: this.clock }
    this.replica?.stop()
    this.replica = (await openReplica(this.disk, true, { ...ARCHIVE, ...settings }, deps)).replica
    return this.replica
  }

  purge(): void {
    this.replica?.snapshots.purges.start()
    this.replica?.snapshots.stop()
  }

  report(): RestorableTimeRange {
    this.clock.steadyMs += 60_000
    this.replica?.history.read()
    this.disk.completeSyncs()
    return this.replica?.history.read() ?? expect.unreachable()
  }

  async restores(timeMs: number): Promise<boolean> {
    const tree = await PastTree.open(openHistory(this.disk, '/data', null), { timeMs }).catch(() => null)
    const { zxid } = this.writes.findLast(({ time }) => time <= timeMs) ?? {}
    return tree?.isExact === true && Buffer.from(tree.node('/')?.data ?? []).toString() === `${zxid}`
  }

  /** Compares the report with real restores of the retention's first moment and of its writes. Returns whether any is lost. */
  async checkReport(): Promise<boolean> {
    const { oldestMs, lostFromMs, gaps } = this.report()
    const sinceMs = Math.max(this.clock.nowMs() - WEEK_MS, this.writes[0]?.time ?? 0)
    let isAnyLost = false
    for (const timeMs of [sinceMs, ...this.writes.map(({ time }) => time).filter((time) => time > sinceMs)]) {
      const isInGap = gaps.some(({ fromMs, untilMs }) => (fromMs ?? 0) <= timeMs && timeMs < (untilMs ?? Infinity))
      const isPromised = timeMs >= (oldestMs ?? Infinity) && !isInGap
      const isRestored = await this.restores(timeMs)
      if (isPromised) expect(isRestored, `the moment ${timeMs}`).toBe(true)
      isAnyLost ||= !isRestored
    }
    expect(lostFromMs !== null || gaps.length > 0, JSON.stringify({ sinceMs, oldestMs, lostFromMs, gaps })).toBe(isAnyLost)
    return isAnyLost
  }
}

async function lifeOf(days: number, settings: Readonly<Record<string, string>> = {}): Promise<Life> {
  const life = new Life()
  life.write(1)
  await life.restart(settings)
  life.report()
  for (let day = 0; day < days; day++) {
    life.write(24)
    life.purge()
  }
  return life
}

const oneIn = (count: number) => fc.noBias(fc.nat(count - 1)).map((draw) => draw === 1)
const STEPS = fc.array(
  fc.record({
    hours: fc.constantFrom(1, 6, 6, 12, 24, 48),
    fuzz: fc.nat(3),
    lacksSnapshot: oneIn(5),
    isNewEpoch: oneIn(15),
    restarts: oneIn(10),
    skipsPurge: oneIn(4),
    victim: fc.noBias(fc.nat(1000)),
  }),
  { minLength: 45, maxLength: 60 },
)

test.each(['nothing', 'a small disk', 'lost files'])(
  'an archive that suffers %s restores every moment of its retention, or says which it cannot',
  async (trouble) => {
    let lossCount = 0
    await fc.assert(
      fc.property(fc.constantFrom(1, 33, 50, 500, 4000), fc.constantFrom(1, 10, 200), STEPS, async (treeMib, logMib, steps) => {
        const life = await lifeOf(0)
        const { disk } = life
        const snapshot = treeMib * MIB
        const log = logMib * MIB
        disk.sizes = { snapshot, log, disk: (trouble === 'a small disk' ? 6 : 1000) * (snapshot + 1.5 * log) }
        for (const [index, step] of steps.entries()) {
          disk.growForNeededFiles()
          // Only the record of a real server shows the loss of an epoch's end: the simulator's tests of archives cover that.
          life.write(step.hours, step.fuzz, !step.lacksSnapshot, step.isNewEpoch && trouble !== 'lost files')
          if (step.restarts) await life.restart()
          const victim = disk.surplus()[step.victim % 60]
          if (trouble === 'lost files' && victim !== undefined) {
            if (index % 3 === 0) disk.remove(victim)
            else if (index % 3 === 1) disk.writeFile(victim, disk.readFile(victim).slice().fill(7, 105, 106))
            else disk.writeFile(victim, disk.readFile(victim).subarray(0, 110))
          }
          if (step.skipsPurge) continue
          life.purge()
          const retainedBytes = disk.surplusBytes()
          if (retainedBytes > 0) expect(retainedBytes).toBeLessThanOrEqual(0.7 * (disk.freeBytes() + retainedBytes))
          if (trouble === 'nothing') {
            const epochCount = steps.filter(({ isNewEpoch }) => isNewEpoch).length
            const logBytes = disk.files('log').length * log
            expect(retainedBytes).toBeLessThanOrEqual(1.5 * logBytes + (3 + 2 * epochCount) * snapshot)
            // Beyond the snapshots that a start needs, the history lasts about two periods at most.
            const neededMs = life.writes.find(({ zxid }) => zxid > disk.neededZxid())?.time ?? 0
            expect(life.report().oldestMs).toBeGreaterThan(neededMs - 3 * WEEK_MS)
          }
          if (index % 5 === 0 && (await life.checkReport())) lossCount++
        }
      }),
      { numRuns: 10, endOnFailure: true },
    )
    expect(lossCount > 0).toBe(trouble !== 'nothing')
  },
)

test('a longer retention is no loss', async () => {
  const life = await lifeOf(30)
  await life.restart({ 'history.retain': '30d' })
  expect(life.report()).toEqual({
    oldestMs: expect.toSatisfy((ms: number) => ms > life.clock.nowMs() - 3 * WEEK_MS),
    lostFromMs: null,
    gaps: [],
  })
})

test.each([true, false])(
  'a lost first snapshot moves the oldest moment, and is a loss only for an archive (%s)',
  async (isArchive) => {
    const settings = { archive: `${isArchive}` }
    const life = await lifeOf(2, settings)
    life.disk.remove(life.disk.files('snapshot')[0] ?? '')
    if (isArchive) life.disk.remove(`${DIRECTORY}/archiveStart`)
    life.report()
    await life.restart(settings)
    const [first, , third, fourth] = life.writes.map(({ time }) => time)
    expect(life.report()).toMatchObject(
      isArchive ? { oldestMs: third, lostFromMs: first } : { oldestMs: fourth, lostFromMs: null },
    )
  },
)

test('a full disk costs only as much history as it must', async () => {
  const life = await lifeOf(0)
  life.disk.sizes = { snapshot: MIB, log: 100 * MIB, disk: 2 ** 50 }
  for (let day = 0; day < 6; day++) life.write(24)
  const replica = await life.restart()
  life.disk.sizes.disk -= life.disk.freeBytes()
  life.disk.capacityBytes = life.disk.sizes.disk
  replica.snapshots.checkDisk(false, MIB)
  expect(life.report().oldestMs).toBe(life.writes[3]?.time)
  expect(await life.checkReport()).toBe(true)
})

test('logs without snapshots displace all history before they fill the disk', async () => {
  const life = await lifeOf(6)
  const { disk } = life
  disk.sizes.disk -= disk.freeBytes() - MIB
  const needed = [...disk.files('snapshot'), ...disk.files('log')].filter((path) => !disk.surplus().includes(path))
  const roomForLogs = Math.floor(disk.surplusBytes() / disk.sizes.log)
  expect(roomForLogs).toBeGreaterThan(5)
  for (let count = 0; count < roomForLogs; count++) life.write(1, 0, false)
  expect(() => life.write(1, 0, false)).toThrow('ENOSPC')
  expect(disk.surplus()).toEqual([])
  expect([...disk.files('snapshot'), ...disk.files('log')]).toEqual(expect.arrayContaining(needed))
})

test('an unreadable snapshot stays for its period, and stops no purge', async () => {
  const life = await lifeOf(5)
  const [unreadable] = life.disk.files('snapshot')
  const open = life.disk.open.bind(life.disk)
  vi.spyOn(life.disk, 'open').mockImplementation((path, mode) => {
    if (path === unreadable) throw new DiskError('open', path, { code: 'EACCES' })
    return open(path, mode)
  })
  const isKept = Array.from({ length: 25 }, () => {
    life.write(24)
    life.purge()
    return life.disk.files('snapshot')[0] === unreadable
  })
  expect([isKept[0], isKept.at(-1), await life.checkReport()]).toEqual([true, false, false])
})

test('a deleted open log is a gap before the next write', async () => {
  const life = await lifeOf(2)
  const lastZxid = life.writes.at(-1)?.zxid ?? 0
  life.write(1)
  life.writes.splice(-3)
  // Only the snapshot stays, which is no loss yet.
  life.disk.remove(life.disk.files('log').at(-1) ?? '')
  expect(await life.checkReport()).toBe(false)
  life.disk.remove(life.disk.files('log').at(-1) ?? '')
  expect(await life.checkReport()).toBe(true)
  expect(life.report().gaps).toMatchObject([{ afterZxid: lastZxid - 3, lastZxid, untilMs: null }])
})

test.each(['gz', 'snappy'] as const)('the oldest moment follows the end of a fuzzy %s snapshot', async (format) => {
  const life = new Life()
  life.format = format
  life.write(1, 2)
  life.write(1)
  await life.restart()
  const [first = 0, second = 0] = life.writes.map(({ time }) => time)
  expect(await vi.waitFor(() => life.report(), 30_000)).toEqual({ oldestMs: second, lostFromMs: null, gaps: [] })
  expect([await life.restores(first), await life.restores(second)]).toEqual([false, true])
})
