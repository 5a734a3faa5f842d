import { expect, test } from 'vitest'
import { rotatePercentiles } from '../../../src/telemetry/metrics/percentile-rotator.ts'
import { fakeEnsemble, NOW_MS } from '../fake-server-view.ts'
import { FakeAdmin } from './fake-admin.ts'

test('a member without a quorum reports the reason, its membership and its limits', async () => {
  const admin = new FakeAdmin('jute.maxbuffer=4194304\n')
  admin.view.servingState = 'not serving'
  admin.view.ensemble = fakeEnsemble({ leaderId: null, phase: 'election' })
  admin.view.metrics.security.certificateDaysLeft.set('clients', () => 12)
  const { status, body } = await admin.ask('/commands/diagnosis')
  expect(status).toBe(200)
  expect(JSON.parse(body)).toMatchObject({
    server_id: 1,
    time: NOW_MS,
    serving_state: 'not serving',
    reason: expect.stringMatching(/^Server 1 looks for a leader/),
    leader_id: null,
    membership: expect.stringMatching(/^server\.1=a:1:2:participant\n/),
    limits: { tickTime: 3000, 'jute.maxbuffer': 4194304 },
    log_sync: { count: 0, recent_p99: null },
    certificates: { clients: 12 },
    error: null,
  })
})

test('an unreadable directory reports no free bytes and does not affect the other fields', async () => {
  const admin = new FakeAdmin('dataLogDir=/var/lib/no-such-directory\n')
  const fields = JSON.parse((await admin.ask('/commands/diagnosis')).body)
  expect(fields.disks.at(-1)).toEqual({ path: '/var/lib/no-such-directory', free_bytes: null, inodes: null })
  expect(fields).toMatchObject({ server_id: null, membership: null, set_aside: [], reason: null })
})

test('a server whose reads take too long reports the last known free space', async () => {
  const admin = new FakeAdmin('dataLogDir=/logs\n')
  admin.view.inspectFiles = async () => null
  admin.view.readings.freeDisks = Object.entries({ data: 5, log: 7 })
  const { disks, is_set_aside_read: isRead } = JSON.parse((await admin.ask('/commands/diagnosis')).body)
  expect(disks).toMatchObject([{ free_bytes: 5 }, { free_bytes: 7 }])
  expect(isRead).toBe(false)
})

test.each([5000, 5009, 100_000])('a slow disk shows soon after %i fast syncs, and a few slow syncs do not', async (fastCount) => {
  const admin = new FakeAdmin('')
  const { metrics } = admin.view
  const recentAfter = async (count: number, durationMs: number) => {
    for (let done = 0; done < count; done++) metrics.log.recordSync(durationMs)
    return JSON.parse((await admin.ask('/commands/diagnosis')).body).log_sync.recent_p99
  }
  await recentAfter(fastCount, 1)
  expect(await recentAfter(11, 512)).toBe(512)
  expect(await recentAfter(1000, 1)).toBe(1)
  expect(await recentAfter(4, 512)).toBe(1)
  // Recurring slowness shows between its episodes, too.
  await recentAfter(2000, 512)
  expect(await recentAfter(2000, 1)).toBe(512)
  rotatePercentiles(metrics)
  rotatePercentiles(metrics)
  expect(await recentAfter(0, 1)).toBeNull()
})
