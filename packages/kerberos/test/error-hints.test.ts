import { expect, test } from 'vitest'
import { kerberosErrorOf } from '../src/helper/error-hints.ts'

const TICKET_EXPIRED = -1765328352

test('the remedy for an expired ticket names the clocks, and names kinit only for a ticket cache', () => {
  expect(kerberosErrorOf('keytabInitiator', 'log in', TICKET_EXPIRED, 'expired').message).toMatch(
    /: expired; synchronize the clocks/,
  )
  expect(kerberosErrorOf('cacheInitiator', 'log in', TICKET_EXPIRED, 'expired').message).toMatch(
    /run kinit.*synchronize the clocks/,
  )
})
