import { expect, test } from 'vitest'
import { ZabHistoryMonitor } from '../../src/invariants/replicated-history.ts'
import { createBytes, EPOCH, setDataBytes } from './sample-transaction.ts'

/** One leader in epoch 1, which has proposed three transactions. */
function threeProposed(): ZabHistoryMonitor {
  const history = new ZabHistoryMonitor()
  history.established('a', 1, 0)
  for (let counter = 1; counter <= 3; counter++) history.proposed('a', 1, createBytes(EPOCH + counter, `/${counter}`))
  return history
}

test('the committed history grows at its end', () => {
  const history = threeProposed()
  history.leaderCommits('a', EPOCH + 2)
  history.leaderCommits('a', EPOCH + 3)
  expect(history.committed).toEqual([EPOCH + 1, EPOCH + 2, EPOCH + 3])
})

test('two leaders in one epoch are a violation', () => {
  expect(() => threeProposed().established('b', 1, 0)).toThrow(/^one leader an epoch/)
})

test('a leader that lacks a committed transaction is a violation', () => {
  const history = threeProposed()
  history.leaderCommits('a', EPOCH + 3)
  expect(() => history.established('b', 2, EPOCH + 2)).toThrow(/^leader completeness/)
})

/** Epoch 3 has begun after two transactions, and has committed one of its own. */
function afterSkippedEpoch(): ZabHistoryMonitor {
  const history = threeProposed()
  history.established('c', 3, EPOCH + 2)
  history.proposed('c', 3, createBytes(3 * EPOCH + 1, '/x'))
  history.leaderCommits('c', 3 * EPOCH + 1)
  return history
}

test('a winner may be established after a later epoch, but must commit nothing', () => {
  const history = afterSkippedEpoch()
  history.established('b', 2, EPOCH + 2)
  history.proposed('b', 2, createBytes(2 * EPOCH + 1, '/y'))
  expect(() => history.leaderCommits('b', 2 * EPOCH + 1)).toThrow(/^agreement/)
})

test.each([EPOCH + 1, EPOCH + 3, 3 * EPOCH + 1])(
  'a late leader at %i differs from the next epoch, which is a violation',
  (zxid) => {
    expect(() => afterSkippedEpoch().established('b', 2, zxid)).toThrow(/^leader completeness/)
  },
)

test('the initial history of a new leader is committed, and other proposals are not', () => {
  const history = threeProposed()
  history.established('b', 2, EPOCH + 2)
  expect(history.committed).toEqual([EPOCH + 1, EPOCH + 2])
  history.proposed('b', 2, createBytes(2 * EPOCH + 1, '/x'))
  history.leaderCommits('b', 2 * EPOCH + 1)
  expect(() => history.leaderCommits('a', EPOCH + 3)).toThrow(/^agreement/)
})

test('a late commit of committed transactions has no effect', () => {
  const history = threeProposed()
  history.established('b', 2, EPOCH + 3)
  history.leaderCommits('a', EPOCH + 2)
  expect(history.lastCommitted).toBe(EPOCH + 3)
})

test('proposals from a non-leader, repeated proposals and gaps are violations', () => {
  const history = threeProposed()
  expect(() => history.proposed('b', 1, createBytes(EPOCH + 4, '/4'))).toThrow(/^primary integrity/)
  expect(() => history.proposed('a', 1, createBytes(EPOCH + 3, '/3'))).toThrow(/^primary integrity/)
  expect(() => history.proposed('a', 1, createBytes(EPOCH + 5, '/5'))).toThrow(/^local primary order/)
})

test('applying a transaction that was never proposed or has other bytes is a violation', () => {
  const history = threeProposed()
  expect(() => history.applied('b', 0, createBytes(EPOCH + 9, '/9'))).toThrow(/^integrity/)
  expect(() => history.applied('b', 0, createBytes(EPOCH + 1, '/other'))).toThrow(/^integrity/)
})

test('applying out of order or across a gap between epochs is a violation', () => {
  const history = threeProposed()
  history.applied('b', EPOCH, createBytes(EPOCH + 1, '/1'))
  expect(() => history.applied('b', EPOCH + 1, createBytes(EPOCH + 3, '/3'))).toThrow(/^total order/)
  history.established('c', 2, EPOCH + 3)
  history.proposed('c', 2, createBytes(2 * EPOCH + 1, '/x'))
  expect(() => history.applied('b', EPOCH + 1, createBytes(2 * EPOCH + 1, '/x'))).toThrow(/^total order/)
  history.applied('c', 2 * EPOCH, createBytes(2 * EPOCH + 1, '/x'))
})

test('replaying transactions that a snapshot already has does not change the order', () => {
  const history = threeProposed()
  history.applied('b', EPOCH + 3, createBytes(EPOCH + 2, '/2'))
  expect(history.transactions.get(EPOCH + 2)?.isCommitted).toBe(false)
})

test('a read of a value, node or zxid that no leader has proposed is a violation', () => {
  const history = new ZabHistoryMonitor()
  history.established('a', 1, 0)
  history.proposed('a', 1, createBytes(EPOCH + 1, '/r', '#1'))
  history.proposed('a', 1, setDataBytes(EPOCH + 2, '/r', '#2', 1))
  // These reads pass although nothing is committed, because a proposal is enough.
  history.shown('/r', { mzxid: EPOCH + 1, data: '#1' })
  history.shown('/r', { mzxid: EPOCH + 2, data: '#2' })
  for (const [path, mzxid, data] of [
    ['/r', EPOCH + 2, '#1'],
    ['/s', EPOCH + 2, '#2'],
    ['/r', EPOCH + 3, '#2'],
  ] as const) {
    expect(() => history.shown(path, { mzxid, data })).toThrow(/^reads were proposed/)
  }
})

/** A standalone server with four transactions. The first two are synced and so committed. */
function alone(): ZabHistoryMonitor {
  const history = new ZabHistoryMonitor()
  history.beganAlone('a', 0)
  for (let zxid = 1; zxid <= 4; zxid++) history.proposed('a', 0, createBytes(zxid, `/${zxid}`))
  history.leaderCommits('a', 2)
  return history
}

test('a standalone server commits all transactions on its disk when it starts', () => {
  const history = alone()
  history.beganAlone('a', 3)
  expect(history.committed).toEqual([1, 2, 3])
})

test('a standalone server reuses the zxids of transactions that its disk has lost', () => {
  const history = alone()
  history.beganAlone('a', 3)
  history.proposed('a', 0, createBytes(4, '/other'))
  history.leaderCommits('a', 4)
  expect(history.committed).toEqual([1, 2, 3, 4])
  expect(() => history.applied('a', 3, createBytes(4, '/4'))).toThrow(/^integrity/)
  history.applied('a', 3, createBytes(4, '/other'))
})

test('a standalone server that starts without acknowledged writes, or with unknown ones, is a violation', () => {
  expect(() => alone().beganAlone('a', 1)).toThrow(/^leader completeness/)
  expect(() => alone().beganAlone('a', 5)).toThrow(/^leader completeness/)
})
