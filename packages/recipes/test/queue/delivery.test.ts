import { type ErrorCode, TransactionError, ZooKeeperError } from '@tskeeper/client'
import { expect, test } from 'vitest'
import type { PendingJob } from '../../src/queue/put/batches.ts'
import { type Attempt, type Delivery, deliveryAfter, UNSENT } from '../../src/queue/put/delivery.ts'
import { LOOKUP_BY_LEADER } from '../../src/queue/put/job-keys.ts'

/** Its operations are the receipt, the fence, one job and the marker. */
const ATTEMPT: Attempt = {
  plan: { added: [{} as PendingJob], lookup: LOOKUP_BY_LEADER },
  receipt: { path: '/jobs/receipts/own', sessionId: 1n, version: 0 },
}
const IN_DOUBT: Delivery = { kind: 'in doubt', attempt: ATTEMPT }

const OPERATION_COUNT = 4

function refused(index: number, code: ErrorCode): TransactionError {
  const partCodes = Array.from({ length: OPERATION_COUNT }, (_, each) => (each === index ? code : 'RUNTIME_INCONSISTENCY'))
  return new TransactionError(code, 'refused', {}, index, partCodes)
}

const lost = (mayHaveBeenApplied: boolean): ZooKeeperError =>
  new ZooKeeperError('CONNECTION_LOSS', 'lost', { mayHaveBeenApplied })

test.each([
  ['a lost reply', lost(true), IN_DOUBT, IN_DOUBT],
  ['a request that never left', lost(false), UNSENT, IN_DOUBT],
  ['a receipt with another version', refused(0, 'BAD_VERSION'), UNSENT, IN_DOUBT],
  ['a missing receipt', refused(0, 'NO_NODE'), UNSENT, IN_DOUBT],
  ["a rival's key", refused(1, 'BAD_VERSION'), UNSENT, UNSENT],
  ['a missing directory', refused(2, 'NO_NODE'), UNSENT, IN_DOUBT],
  ['an invalid job', refused(2, 'BAD_ARGUMENTS'), UNSENT, IN_DOUBT],
  ['a leader without the extension', refused(3, 'BAD_VERSION'), UNSENT, UNSENT],
  ['an index that is not ready', refused(3, 'BAD_ARGUMENTS'), UNSENT, UNSENT],
  ['an error of the program', new TypeError('bug'), UNSENT, IN_DOUBT],
])('the state of a batch after %s', (_, error, fromUnsent, fromDoubt) => {
  expect(deliveryAfter(UNSENT, ATTEMPT, error)).toEqual(fromUnsent)
  expect(deliveryAfter(IN_DOUBT, ATTEMPT, error)).toEqual(fromDoubt)
})

test('a batch in doubt cannot get another plan', () => {
  expect(() => deliveryAfter(IN_DOUBT, { ...ATTEMPT }, lost(true))).toThrow('must be repeated as it was')
})
