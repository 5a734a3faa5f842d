import { type ErrorCode, ZooKeeperError } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { type Failure, type Refusal, refusalOf } from '../../src/queue/put/refusal.ts'

test.each<[Failure['part'], ErrorCode, boolean, Refusal | null]>([
  ['job', 'NO_NODE', false, null],
  ['job', 'NO_AUTH', false, null],
  ['put', 'QUOTA_EXCEEDED', false, 'full'],
  ['put', 'SYSTEM_ERROR', false, 'full'],
  ['put', 'NO_AUTH', false, 'other'],
  ['put', 'SESSION_EXPIRED', false, null],
  ['operation', 'QUOTA_EXCEEDED', false, 'other'],
  ['operation', 'BAD_VERSION', false, 'other'],
  ['operation', 'CLOSED', false, null],
  ['operation', 'CONNECTION_LOSS', false, null],
  ['operation', 'CONNECTION_LOSS', true, 'other'],
])('a failure of the part %s with %s (too large: %s) is the refusal %s', (part, code, isTooLarge, refusal) => {
  expect(refusalOf({ part, error: new ZooKeeperError(code, 'refused') }, () => isTooLarge)).toBe(refusal)
})
