import { expect, test } from 'vitest'
import { failureOf } from '../src/helper/remedies.ts'

const TICKET_EXPIRED = -1765328352

test('the remedy for an expired ticket names the clocks, and names kinit only for a ticket cache', () => {
  expect(failureOf('keytabInitiator', 'log in', TICKET_EXPIRED, 'expired').message).toMatch(/: expired; synchronize the clocks/)
  expect(failureOf('cacheInitiator', 'log in', TICKET_EXPIRED, 'expired').message).toMatch(/run kinit.*synchronize the clocks/)
})
