import { type ErrorCode, ZooKeeperError } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { type Failure, type Refusal, refusalOf } from '../../src/queue/put/refusal.ts'

test.each<[Failure['part'], ErrorCode, boolean, Refusal | null]>([
  ['job', 'NO_NODE', false, null],
  ['job', 'NO_AUTH', false, null],
  ['attached', 'QUOTA_EXCEEDED', false, 'full'],
  ['attached', 'SYSTEM_ERROR', false, 'full'],
  ['attached', 'NO_AUTH', false, 'other'],
  ['attached', 'SESSION_EXPIRED', false, null],
  ['attached', 'BAD_VERSION', false, 'other'],
  ['attached', 'CLOSED', false, null],
  ['attached', 'CONNECTION_LOSS', false, null],
  ['attached', 'CONNECTION_LOSS', true, 'other'],
])('a failure of the part %s with %s (too large: %s) is the refusal %s', (part, code, isTooLarge, refusal) => {
  expect(refusalOf({ part, error: new ZooKeeperError(code, 'refused') }, () => isTooLarge)).toBe(refusal)
})
