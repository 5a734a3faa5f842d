import { ErrorCode, Op } from '@tskeeper/protocol/server'
import { expect, test, vi } from 'vitest'
import { encode, transaction } from '../../../core/test/tree/transactions.ts'
import { applyEntry, PreparerFixture } from '../../../core/test/txn/preparer-fixture.ts'
import { WriteReplies } from '../../src/writes/write-replies.ts'

const moved = { type: Op.error, txn: { err: ErrorCode.SESSION_MOVED } } as const

test.each([
  ['an error transaction', moved],
  ['the parts of a multi', { type: Op.multi, parts: [moved] } as const],
])('SESSION_MOVED in %s closes the connection without a reply', (_, body) => {
  const { database } = new PreparerFixture()
  applyEntry(database, encode(transaction(database.lastZxid + 1, body)))
  vi.spyOn(database.watches, 'catchUp').mockReturnValue()
  const connection = { isOpen: true, destroy: vi.fn(), replies: vi.fn() }
  new WriteReplies(database, {} as never).reply(connection as never, { op: Op.multi, xid: 1, arrivedMs: 0 }, 0)
  expect([connection.destroy.mock.calls.length, connection.replies.mock.calls.length]).toEqual([1, 0])
})
