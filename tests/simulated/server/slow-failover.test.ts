// Failovers on slow disks, where a blocking sync pauses its server.

import { expect, test } from 'vitest'
import { create } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

async function trioWith(syncMs: number, slowIds = [1, 2, 3]): Promise<ThreeVoterEnsemble> {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  await trio.openSession(1, 40_000)
  await trio.pass(3000)
  for (const id of slowIds) Object.assign(trio.node(id).disk.pace, { syncMinMs: syncMs, syncMaxMs: syncMs, blocks: true })
  trio.log.length = 0
  return trio
}

async function timeUntilServing(trio: ThreeVoterEnsemble, ids: readonly number[]): Promise<number> {
  const beganMs = trio.world.nowMs
  await trio.pass(10)
  await trio.until(() => ids.every((id) => typeof trio.node(id).server?.mode === 'string'))
  return trio.world.nowMs - beganMs
}

const winsIn = (trio: ThreeVoterEnsemble) => trio.log.filter((line) => line.endsWith('this one is leading')).length

test.each([300, 1000, 2000])('one election replaces a killed leader if every disk takes %i ms', async (syncMs) => {
  const trio = await trioWith(syncMs)
  trio.node(3).killProcess()

  // Four epochs are stored in a row, each with one sync.
  expect(await timeUntilServing(trio, [1, 2])).toBeLessThan(4 * syncMs + 300)
  await trio.pass(30_000)
  expect(winsIn(trio)).toBe(1)
})

test('one election suffices in each epoch, also when its number gets longer', async () => {
  const trio = await trioWith(1000)
  for (let count = 1; count <= 10; count++) {
    for (const id of trio.followerIds) trio.network.reset(trio.node(id).machine.address, trio.node(trio.leaderId).machine.address)
    await timeUntilServing(trio, [1, 2, 3])
    await trio.pass(5000)
  }
  expect([winsIn(trio), trio.log.findLast((line) => line.startsWith('LEADING'))]).toEqual([
    10,
    expect.stringContaining('epoch 11,'),
  ])
})

test('a winner whose disk alone hangs is replaced within 5 s', async () => {
  const trio = await trioWith(1e6, [2])
  trio.node(3).killProcess()
  trio.world.after(1000, () => trio.node(3).start())
  expect(await timeUntilServing(trio, [1, 3])).toBeLessThan(5000)
  expect(winsIn(trio)).toBe(2)
})

test('a member whose disk hangs lets its clients go soon after its role', async () => {
  const trio = await trioWith(1e6, [1])
  const { old } = await trio.openSession(1, 40_000)
  old.send(create(1, '/a'))
  await trio.until(() => trio.node(1).server?.mode === null)
  await trio.pass(1100)
  expect(old.isClosed).toBe(true)
})

test('an epoch that a killed process has not synced is durable before the next one acts on it', async () => {
  const trio = await trioWith(2000)
  const node = trio.node(2)
  const accepted = () => Buffer.from(node.disk.disk.readFile('/data/version-2/acceptedEpoch')).toString()
  trio.node(3).killProcess()
  await trio.until(() => accepted() === '2')
  trio.node(1).killProcess()
  node.killProcess()
  node.disk.pace.blocks = false
  node.start()
  await trio.until(() => node.server !== null)
  node.killProcess()
  node.disk.disk.crash()
  expect(accepted()).toBe('2')
})

test('a history query can wait until the log has the writes that its member has answered', async () => {
  const trio = await trioWith(1000, [1])
  const { old } = await trio.openSession(1, 40_000)
  old.send(create(1, '/first'))
  await trio.pass(50)
  old.send(create(2, '/answered'))
  await trio.until(() => old.replies.length === 2)
  const { view, disk } = trio.node(1)
  const isLogged = () => Buffer.from(disk.disk.readFile('/data/version-2/log.100000001')).includes('/answered')
  const seen = [isLogged()]
  void view?.awaitLogs().then(() => seen.push(isLogged()))
  await trio.until(() => seen.length === 2)
  expect(seen).toEqual([false, true])
})
