// Server 2 acknowledges a write that server 1 misses, and then gets files that lack it. Only server 3 still has the write.

import { ErrorCode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create, exists } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const DATA = '/data/version-2'
const LOGS = '/logs/version-2'

function allServe(trio: ThreeVoterEnsemble, ...ids: number[]): Promise<void> {
  return trio.until(() => ids.every((id) => typeof trio.node(id).server?.mode === 'string'))
}

async function write(trio: ThreeVoterEnsemble, path: string, serverId = 2): Promise<void> {
  const { old } = await trio.openSession(serverId, 40_000)
  old.send(create(1, path))
  await trio.until(() => old.replies.length === 1)
  expect(old.replies[0]?.err).toBe(ErrorCode.OK)
}

function currentEpochOf(trio: ThreeVoterEnsemble, id: number): string {
  return Buffer.from(trio.node(id).disk.disk.readFile(`${DATA}/currentEpoch`)).toString()
}

async function expectToWaitForServer3(trio: ThreeVoterEnsemble): Promise<void> {
  await trio.pass(5000)
  expect(trio.node(2).server?.mode).toBeNull()
  trio.node(3).start()
  await expectTheWrite(trio)
}

async function expectTheWrite(trio: ThreeVoterEnsemble): Promise<void> {
  await allServe(trio, 1, 2, 3)
  const reader = trio.connect(2, 0n, exists(1, '/acknowledged'))
  await trio.until(() => reader.replies.length === 1)
  expect(reader.replies[0]?.err).toBe(ErrorCode.OK)
}

test.each(['a recent', 'an old'])(
  "%s copy of another member's disk does not give a replaced leader a quorum again",
  async (age) => {
    const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
    await write(trio, '/early')
    const oldCopy = trio.node(1).disk.disk.clone()
    trio.node(2).killProcess()
    await write(trio, '/electing', 1)
    trio.node(3).killProcess()
    trio.node(2).start()
    await trio.until(() => trio.leaderId === 1)
    trio.node(3).start()
    await allServe(trio, 1, 2, 3)
    trio.node(1).machine.pause()
    // A frozen machine receives nothing, so it does not learn of its successor.
    for (const id of [2, 3]) trio.network.cut(serverAddress(id), serverAddress(1))
    await trio.until(() => trio.leaderId !== 1)
    await allServe(trio, 2, 3)
    await write(trio, '/acknowledged')
    for (const id of [2, 3]) trio.node(id).crash()
    trio.network.mendAll()

    trio.node(2).replaceDisk(age === 'an old' ? oldCopy : trio.node(1).disk.disk.clone())
    trio.node(2).start()
    await trio.pass(1500)
    trio.node(1).machine.resume()

    await expectToWaitForServer3(trio)
  },
)

test('a log disk that is mounted again after the member has run without it counts as new', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', dataLogDir: '/logs' })
  await write(trio, '/early')
  const { disk } = trio.node(2).disk
  const mount = (files: readonly (readonly [string, Uint8Array])[]) => {
    trio.node(2).killProcess()
    trio.world.active = null
    const hidden = disk
      .list(LOGS)
      .filter((name) => /^(log\.|tskeeper\.data)/.test(name))
      .map((name) => [name, disk.readFile(`${LOGS}/${name}`)] as const)
    for (const [name] of hidden) disk.remove(`${LOGS}/${name}`)
    for (const [name, bytes] of files) disk.writeFile(`${LOGS}/${name}`, bytes)
    trio.node(2).start()
    return hidden
  }
  const logDisk = mount([])
  await allServe(trio, 2)
  await trio.pass(100)
  trio.node(1).killProcess()
  await write(trio, '/acknowledged')
  trio.node(3).killProcess()

  mount(logDisk)
  trio.node(1).start()

  await expectToWaitForServer3(trio)
})

test('a copied disk does not give a quorum to a leader that was replaced before it had established its epoch', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  await write(trio, '/early')
  const oldCopy = trio.node(1).disk.disk.clone()
  trio.node(2).killProcess()
  await write(trio, '/electing', 1)
  trio.node(3).killProcess()
  await trio.pass(100)
  const before = currentEpochOf(trio, 1)
  Object.assign(trio.node(2).disk.pace, { syncMinMs: 50, syncMaxMs: 50 })
  trio.node(2).start()
  await trio.until(() => currentEpochOf(trio, 1) !== before)
  trio.node(1).machine.pause()
  for (const id of [2, 3]) trio.network.cut(serverAddress(id), serverAddress(1))
  trio.node(2).crash()
  for (const id of [2, 3]) trio.node(id).start()
  await allServe(trio, 2, 3)
  await write(trio, '/acknowledged')
  for (const id of [2, 3]) trio.node(id).crash()
  trio.network.mendAll()

  trio.node(2).replaceDisk(oldCopy)
  trio.node(2).start()
  await trio.pass(100)
  trio.node(1).machine.resume()

  await expectToWaitForServer3(trio)
})

function deleteFiles(trio: ThreeVoterEnsemble, id: number, pattern: RegExp): void {
  trio.world.active = null
  const { disk } = trio.node(id).disk
  for (const directory of [DATA, LOGS])
    for (const name of disk.list(directory)) if (pattern.test(name)) disk.remove(`${directory}/${name}`)
}

const DELETIONS = [
  ['logs', /^log\./],
  ['logs and snapshots', /^(log|snapshot)\./],
] as const

test.each(DELETIONS)('a member whose %s were deleted counts as new', async (_, pattern) => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', dataLogDir: '/logs' })
  trio.node(1).killProcess()
  await write(trio, '/acknowledged')
  await trio.pass(2000)
  for (const id of [2, 3]) trio.node(id).killProcess()
  deleteFiles(trio, 2, pattern)

  for (const id of [1, 2]) trio.node(id).start()

  await expectToWaitForServer3(trio)
})

test.each(DELETIONS)('a member whose %s were deleted does not win (rule lost-logs-forget-epoch)', async (_, pattern) => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', dataLogDir: '/logs' })
  await write(trio, '/acknowledged')
  await trio.pass(2000)
  const before = currentEpochOf(trio, 2)
  trio.node(3).killProcess()
  await trio.until(() => currentEpochOf(trio, 2) !== before)
  for (const id of [1, 2]) trio.node(id).killProcess()
  expect(currentEpochOf(trio, 1)).toBe(before)
  deleteFiles(trio, 2, pattern)

  for (const id of [1, 2, 3]) trio.node(id).start()

  await expectTheWrite(trio)
})

test('a member whose logs were deleted does not win although nothing was written in its epoch', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', dataLogDir: '/logs' })
  await write(trio, '/acknowledged')
  await trio.pass(2000)
  trio.node(3).killProcess()
  await allServe(trio, 1, 2)
  await trio.pass(5000)
  for (const id of [1, 2]) trio.node(id).killProcess()
  deleteFiles(trio, 2, /^log\./)

  for (const id of [2, 3]) trio.node(id).start()
  await trio.pass(5000)
  trio.node(1).start()

  await expectTheWrite(trio)
})

test('members whose logs and snapshots were all deleted start an empty ensemble only when an operator says so', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', dataLogDir: '/logs' })
  await write(trio, '/early')
  for (const id of [1, 2, 3]) trio.node(id).killProcess()
  for (const id of [1, 2, 3]) deleteFiles(trio, id, /^(log|snapshot)\./)

  for (const id of [1, 2, 3]) trio.node(id).start()
  await trio.pass(10_000)
  expect(trio.nodes.map(({ server }) => server?.mode)).toEqual([null, null, null])
  for (const id of [1, 2]) trio.node(id).putFile('/data', '/data/initialize', '')

  await allServe(trio, 1, 2, 3)
  await write(trio, '/early')
})

test('a follower that was paused does not take a voter with a later epoch for one of another installation', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', 'leader.silenceLimitMs': '0' })
  await write(trio, '/early')
  for (const id of [2, 3]) trio.network.cut(serverAddress(id), serverAddress(1))
  for (const id of [2, 3]) trio.network.cut(serverAddress(1), serverAddress(id))
  trio.node(3).crash()
  trio.node(2).crash()
  for (const id of [2, 3]) trio.node(id).start()
  await allServe(trio, 2, 3)
  trio.node(3).crash()
  trio.node(2).killProcess()
  trio.network.mendAll()
  trio.network.cut(serverAddress(3), serverAddress(1))
  trio.node(2).start()
  await trio.pass(1000)
  expect(trio.node(1).server?.mode).toBe('follower')
  trio.node(1).machine.pause()
  await trio.pass(30_000)
  trio.node(1).machine.resume()

  await allServe(trio, 1, 2)
})

test('a leader that was paused does not take a voter with a later epoch for one of another installation', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', 'leader.silenceLimitMs': '0' })
  await write(trio, '/early')
  for (const id of [1, 2]) trio.network.cut(serverAddress(id), serverAddress(3))
  for (const id of [1, 2]) trio.network.cut(serverAddress(3), serverAddress(id))
  for (const id of [1, 2]) trio.node(id).crash()
  for (const id of [1, 2]) trio.node(id).start()
  await allServe(trio, 1, 2)
  for (const id of [1, 2]) trio.node(id).crash()
  trio.network.mendAll()
  trio.node(2).start()
  await trio.pass(500)
  expect(trio.node(3).server?.mode).toBe('leader')
  trio.node(3).machine.pause()
  await trio.pass(30_000)
  trio.node(3).machine.resume()

  await trio.until(() => trio.node(3).server?.mode === 'follower')
})
