import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import { compareMembers, pollMemberComparison } from '../../src/backup/compare-members.ts'
import type { RestoreArguments } from '../../src/backup/restore-options.ts'
import type { RestoreStatus } from '../../src/backup/restore-status.ts'
import type { Environment } from '../../src/command/environment.ts'

const MEMBER = { address: '', is_voter: true, state: 'up', problem: null, software: null, mode: null }
const FORECAST = { node_count: 11, members: [1, 2].map((id) => ({ ...MEMBER, id, node_count: 10 + id })) }

test('writes after a restore excuse different node counts, but never different digests', () => {
  expect(compareMembers(FORECAST, ['a', 'a'], true)).toEqual({
    isEqual: true,
    text: expect.stringContaining('cannot be compared'),
  })
  expect(compareMembers(FORECAST, ['a', 'a'], false).isEqual).toBe(false)
  expect(compareMembers(FORECAST, ['a', 'b'], true).isEqual).toBe(false)
})

const EPOCH = 2 ** 32

test.each([
  [2, 'Skipped to epoch 1005,'],
  [Number.POSITIVE_INFINITY, 'Skipped epochs,'],
])('if %d answers precede the first transaction after a restore, it prints "%s"', async (earlyCount, text) => {
  const before = { ...FORECAST, members: [], wait_time: 0, last_zxid: 2 * EPOCH + 2, restored_at: 0 } as unknown as RestoreStatus
  let count = 0
  await using admin = createServer((_request, response) => {
    const zxid = count++ < earlyCount ? 3 * EPOCH - 1 : 1005 * EPOCH + 1
    response.setHeader('content-type', 'application/json')
    response.end(JSON.stringify({ ...before, error: null, last_zxid: zxid, restored_at: 1003 * EPOCH - 1 }))
  }).listen(0, '127.0.0.1')
  await once(admin, 'listening')
  const server = new URL(`http://127.0.0.1:${(admin.address() as AddressInfo).port}/commands`)
  const connector = { secure: () => Promise.resolve(null), authorization: () => 'ip' }
  const given = { servers: [server], connector } as unknown as RestoreArguments
  const environment = { sleep: () => Promise.resolve() } as unknown as Environment
  expect((await pollMemberComparison(given, { server, before, members: [] }, environment)).text).toContain(text)
})
