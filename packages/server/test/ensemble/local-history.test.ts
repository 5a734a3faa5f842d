import { CommittedWindow, transactionFingerprint } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import { runBlocking } from '@tskeeper/storage/disk/disk-job'
import { DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test, vi } from 'vitest'
import { compareHistories } from '../../../core/src/zab/history-comparison.ts'
import { emptyDisk, putFile, sampleLogFile, upTo } from '../../../storage/test/log/sample-log.ts'
import { LocalHistory } from '../../src/ensemble/local-history.ts'

const DIRECTORY = '/data/version-2'

/** A transaction that consists only of its header. */
function transaction(zxid: number, session = 1): Uint8Array {
  const bytes = new Uint8Array(32)
  const view = new DataView(bytes.buffer)
  view.setBigInt64(0, BigInt(session))
  view.setBigInt64(12, BigInt(zxid))
  return bytes
}

function historyOf(zxids: readonly number[], disk = new MemoryDisk(), held = zxids): LocalHistory {
  if (!disk.exists(DIRECTORY)) disk.makeDirectory(DIRECTORY)
  const window = new CommittedWindow()
  for (const zxid of zxids) window.append(zxid, transaction(zxid), 0, 32)
  const deps = {
    window,
    queue: new DiskQueue(),
    disk,
    logDirectory: DIRECTORY,
    snapshotDirectory: DIRECTORY,
    entryLengthMax: 2_000_000,
    logger: silentLogger,
    heldZxids: () => held,
  }
  return new LocalHistory(deps)
}

test('the marks start with the last transaction, followed by earlier ones at growing distances', () => {
  const zxids = Array.from({ length: 100 }, (_, index) => index + 1)
  expect(runBlocking(historyOf(zxids).latestMarks()).map(({ zxid }) => zxid)).toEqual([100, 99, 97, 93, 85, 69, 37])
})

test('a transaction from a diverged log is distinguished from a local transaction with the same zxid', () => {
  const history = historyOf([1, 2, 3])
  expect(runBlocking(history.agreementWith({ zxid: 2, fingerprint: transactionFingerprint(transaction(2), 0) }))).toBe('same')
  expect(runBlocking(history.agreementWith({ zxid: 2, fingerprint: transactionFingerprint(transaction(2, 7), 0) }))).toBe('other')
  expect(runBlocking(history.agreementWith({ zxid: 4, fingerprint: 1 }))).toBe('unknown')
})

test('wherever a log is cut, only transactions that the server never had are absent', () => {
  const epochs = [1, 3, 4].map((epoch) => upTo(3).map((counter) => epoch * 2 ** 32 + counter))
  const ends = epochs.map((zxids) => Math.max(...zxids))
  const neverHad = [...ends.map((end) => end + 1), 2 * 2 ** 32 + 1]
  for (const damaged of epochs) {
    for (let kept = 0; kept < damaged.length; kept++) {
      const disk = emptyDisk()
      for (const zxids of epochs)
        putFile(
          disk,
          `${DIRECTORY}/log.${zxids[0]?.toString(16)}`,
          sampleLogFile(zxids === damaged ? zxids.slice(0, kept) : zxids),
        )
      const history = historyOf([], disk, ends)
      const having = (answer: string) => [...epochs.flat(), ...neverHad].filter((zxid) => history.transactionAt(zxid) === answer)

      expect(having('absent')).toEqual(neverHad)
      expect(having('unknown')).toEqual(damaged.slice(kept))
    }
  }
})

test('the cluster ID survives a restart, and an invalid file counts as no id', () => {
  const disk = new MemoryDisk()
  historyOf([], disk).adoptClusterId(4711)
  expect(historyOf([], disk).id).toBe(4711)
  historyOf([], disk).adoptClusterId(0)
  expect(historyOf([], disk).id).toBe(0)

  const file = disk.open(`${DIRECTORY}/historyId`, 'create')
  file.write(new TextEncoder().encode('torn\0'), 0, 5, 0)
  file.close()
  expect(historyOf([], disk).id).toBe(0)
})

test.each([
  { lastZxid: 40, relation: 'same' },
  { lastZxid: 80, relation: 'unknown' },
])('marks up to $lastZxid in a log of 80 MiB cost one scan', ({ lastZxid, relation }) => {
  const disk = emptyDisk()
  putFile(disk, `${DIRECTORY}/log.1`, sampleLogFile(upTo(80), 2 ** 20))
  const own = historyOf([], disk).transactionAt(lastZxid)
  const marks = [0, 1, 3, 7].map((distance) => ({ zxid: lastZxid - distance, fingerprint: Number(own) }))
  const history = historyOf([], disk)
  using open = vi.spyOn(disk, 'open')

  expect(compareHistories({ agreement: 'unknown', historyId: 0, marks }, history)).toBe(relation)
  expect(open).toHaveBeenCalledOnce()
})
