// History queries must detect the same corruption as recovery, even where they skip entries.

import { silentLogger } from '@tskeeper/protocol/basics'
import { Op, type TxnBody, utf8Bytes } from '@tskeeper/protocol/server'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
import { ANY_ENTRY_LENGTH, LogBuffer, LogCursor } from '@tskeeper/storage/log/log-cursor'
import { readTxnLogs } from '@tskeeper/storage/log/txn-log-reader'
import { expect, test } from 'vitest'
import { EncodedPathMatcher } from '../src/encoded-path-matcher.ts'
import { openHistory } from '../src/history-source.ts'
import { searchLogFile } from '../src/log-file-search.ts'
import { NodeHistory } from '../src/node-history.ts'
import { resolveMoment } from '../src/time-to-zxid.ts'
import { directoryWith, logBytes, putLog, timeOf, transaction } from './sample-directory.ts'

const DAMAGED = `${import.meta.dirname}/../../storage/test/golden/damaged`
const LOG = '/data/version-2/log.1'
const ALL = { isRecursive: false, since: null, until: null, countMax: Number.POSITIVE_INFINITY }

function verdictOf(read: () => unknown): string {
  try {
    read()
    return 'sound'
  } catch (error) {
    if (!(error instanceof CorruptLogError)) throw error
    return error.message
  }
}

function set(path: string): TxnBody {
  return { type: Op.setData, txn: { path, data: utf8Bytes('some data'), version: 1 } }
}

test.each(new NodeDisk().list(DAMAGED))('every query agrees with recovery on whether the log is corrupt: %s', (name) => {
  const source = openHistory(new NodeDisk(), `${DAMAGED}/${name}`, null)
  const { disk, logDirectory: directory } = source
  const options = {
    disk,
    directory,
    logger: silentLogger,
    afterZxid: 2 ** 32,
    entryLengthMax: ANY_ENTRY_LENGTH,
    isStartTrusted: false,
  }
  const verdict = verdictOf(() => readTxnLogs(options, () => {}))
  expect(verdictOf(() => [...new NodeHistory({ ...ALL, source, path: '/never' }).changes()])).toBe(verdict)
  expect(verdictOf(() => resolveMoment(source, { timeMs: 2 ** 50 }))).toBe(verdict)
})

test('no single corrupt byte hides a change from a search that skips entries', () => {
  const change = set('/app/leader')
  for (const body of [change, { type: Op.multi, parts: [change] } as const]) {
    const all = Array.from({ length: 7 }, (_, index) => transaction(index + 1, 1n, index === 4 ? body : set('/app/others')))
    const { disk } = directoryWith(all)
    const sound = logBytes(all)
    const wanted = logBytes(all.slice(0, 4)).length
    const search = () =>
      searchLogFile(
        disk,
        LOG,
        new EncodedPathMatcher('/app/leader', false),
        Object.assign(new LogBuffer(), { verifiedCount: 1e6 }),
      )
    expect(search()).toMatchObject({ offsets: [wanted], lastZxid: 7, corruption: null })
    for (let at = 16; at < sound.length; at++) {
      for (const bits of [0x01, 0x0b, 0x80]) {
        putLog(disk, 1, sound.with(at, (sound[at] ?? 0) ^ bits))
        const { offsets, jumps, corruption } = search()
        if (corruption === null) expect({ at, offsets, jumps }).toEqual({ at, offsets: [wanted], jumps: [] })
      }
    }
  }
})

test('transactions before the corruption can still be queried', () => {
  const all = [1, 2, 3, 4].map((zxid) => transaction(zxid, 1n, set('/a')))
  const { disk, source } = directoryWith(all)
  putLog(disk, 1, logBytes(all).with(logBytes(all.slice(0, 3)).length - 3, 0xff))
  expect(resolveMoment(source, { timeMs: timeOf(1.5) }).zxid).toBe(1)
  expect(() => resolveMoment(source, { timeMs: timeOf(2.5) })).toThrow(CorruptLogError)
  const zxids = (zxid: number) =>
    [...new NodeHistory({ ...ALL, source, path: '/a', until: { zxid } }).changes()].map((each) => each.zxid)
  expect(zxids(2)).toEqual([2, 1])
  expect(() => zxids(3)).toThrow(CorruptLogError)
})

test('entries appended after a reader saw the end are not reported as corruption', () => {
  const all = [1, 2, 3].map((zxid) => transaction(zxid, 1n, set('/a')))
  const intact = logBytes(all)
  const { disk } = directoryWith(all)
  putLog(disk, 1, intact.slice().fill(0, logBytes(all.slice(0, 1)).length))
  const cursor = new LogCursor(disk, LOG, ANY_ENTRY_LENGTH)
  expect([cursor.next(), cursor.next()]).toEqual([true, false])
  disk.open(LOG, 'update').write(intact, 0, intact.length, 0)
  expect(cursor.judge()).toBe(0)
})
