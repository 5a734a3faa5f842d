import { expect, test } from 'vitest'
import { ProposalSizeChecker } from '../../src/invariants/proposal-size.ts'
import type { TransactionBytes } from '../../src/probe/probe.ts'

function transactionOf(length: number): TransactionBytes {
  const bytes = new Uint8Array(length)
  return { zxid: 7, bytes, view: new DataView(bytes.buffer), start: 0, end: length }
}

test('a proposal that a follower cannot read is a violation; servers that are away or in another epoch do not count', () => {
  const proposals = new ProposalSizeChecker(
    new Map([
      ['one', 2000],
      ['other', 1000],
    ]),
  )
  proposals.serving('one', 1)
  proposals.serving('other', 2)
  expect(() => proposals.proposed(1, transactionOf(4000))).not.toThrow()
  expect(() => proposals.proposed(2, transactionOf(2001))).toThrow(/other accepts at most 2000/)
  proposals.ended('other')
  expect(() => proposals.proposed(2, transactionOf(2001))).not.toThrow()
})
