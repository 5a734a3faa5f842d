// Members whose disks have space for their logs, but not for another snapshot.

import type { RunningServer } from '@tskeeper/server'
import { expect, test } from 'vitest'
import { backupCommandsOf } from '../../../packages/simulator/src/run/backup-operator.ts'
import { simulate } from '../../../packages/simulator/src/run/simulation.ts'
import { fullDiskScenario } from '../../../packages/simulator/src/scenario/large-data-scenarios.ts'
import { create } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const count = (trio: ThreeVoterEnsemble, text: string): number => trio.log.filter((line) => line.includes(text)).length

/** Starts an ensemble with 50 kB of data. */
async function start(settings: Record<string, string> = {}): Promise<ThreeVoterEnsemble> {
  const trio = await ThreeVoterEnsemble.start(settings)
  trio.connect(trio.leaderId, 0n, create(1, `/${'n'.repeat(50_000)}`))
  await trio.pass(100)
  return trio
}

function leaveSpace(trio: ThreeVoterEnsemble, ids: readonly number[], bytes: number): void {
  for (const id of ids) {
    const { disk } = trio.node(id).disk
    disk.capacityBytes = disk.usedBytes() + bytes
  }
}

/** Restores a new backup, after which the followers need the leader's snapshot. */
async function restore(trio: ThreeVoterEnsemble): Promise<string> {
  const data = backupCommandsOf(trio.node(trio.leaderId).server as RunningServer)
  const outcomes: string[] = []
  data
    .takeSnapshot()
    .then((backup) => data.restore(backup.read(), { isAnew: true, ending: 'changed' }))
    .then(
      () => outcomes.push('restored'),
      (error: Error) => outcomes.push(error.message),
    )
  await trio.until(() => outcomes.length > 0)
  return outcomes.join()
}

test('periodic snapshots fail alone, and are written without further writes once there is space', async () => {
  const trio = await start({ snapCount: '10' })
  leaveSpace(trio, [1, 2, 3], 30_000)
  for (let index = 0; index < 12; index++) await trio.openSession(trio.leaderId)
  await trio.pass(5000)
  leaveSpace(trio, [1, 2, 3], 1_000_000)
  await trio.until(() => count(trio, '"snapshot" works again') === 3)
  expect(count(trio, 'LEADING in epoch')).toBe(1)
})

test("a member without space for its leader's snapshot serves nothing, backs off, and joins once there is space", async () => {
  const trio = await start()
  const [id] = trio.followerIds
  leaveSpace(trio, [id], 30_000)
  expect(await restore(trio)).toBe('restored')
  await trio.pass(5000)
  expect(trio.node(id).server?.mode).toBeNull()
  expect(count(trio, "Took the leader's snapshot")).toBeLessThan(20)
  leaveSpace(trio, [id], 1_000_000)
  await trio.until(() => trio.node(id).server?.mode === 'follower')
  expect(count(trio, `"leader's snapshot" works again`)).toBe(1)
})

test('quarantined data is not deleted for a snapshot that would not fit anyway', async () => {
  const trio = await ThreeVoterEnsemble.start({ preAllocSize: '1' })
  await trio.openSession(trio.leaderId)
  expect(await restore(trio)).toBe('restored')
  await trio.pass(2000)
  trio.connect(trio.leaderId, 0n, create(1, `/${'n'.repeat(50_000)}`))
  await trio.pass(500)
  const node = trio.node(trio.followerIds[0])
  const quarantineData = (): string[] => [...node.disk.disk.list('/data/set-aside')]
  const before = quarantineData()
  expect(before).toHaveLength(1)
  leaveSpace(trio, [node.id], 10_000)
  expect(await restore(trio)).toBe('restored')
  await trio.pass(3000)
  expect([node.server?.mode, quarantineData()]).toEqual([null, before])
})

test('followers that cannot store a restored backup continue with their own data', async () => {
  const trio = await start()
  leaveSpace(trio, trio.followerIds, 30_000)
  expect(await restore(trio)).toContain('kept their previous data')
  await trio.openSession(trio.leaderId)
})

test.each([1, 2, 3])('the invariants hold while no disk has space for a snapshot, seed %i', { timeout: 60_000 }, async (seed) => {
  expect((await simulate(fullDiskScenario(seed))).failure).toBeNull()
})
