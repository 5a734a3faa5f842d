// Members of one list whose disks have different cluster IDs.

import { ErrorCode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { writeClusterId } from '../../storage/src/directory/cluster-id.ts'
import { create, exists } from './raw-client.ts'
import { ThreeVoterEnsemble } from './three-voter-ensemble.ts'

const DATA = '/data/version-2'

const serves = (trio: ThreeVoterEnsemble, id: number) => typeof trio.node(id).server?.mode === 'string'
const clusterIdOf = (trio: ThreeVoterEnsemble, id: number) =>
  Buffer.from(trio.node(id).disk.disk.readFile(`${DATA}/historyId`)).toString()

async function write(trio: ThreeVoterEnsemble, path: string, count = 1) {
  const { old } = await trio.openSession(3, 40_000)
  for (let xid = 1; xid <= count; xid++) old.send(create(xid, `${path}${xid}`))
  await trio.until(() => old.replies.length === count)
}

async function has(trio: ThreeVoterEnsemble, id: number, path: string) {
  const reader = trio.connect(id, 0n, exists(1, path))
  await trio.until(() => reader.replies.length === 1)
  return reader.replies[0]?.err === ErrorCode.OK
}

function withOtherId(trio: ThreeVoterEnsemble, id: number) {
  trio.node(id).killProcess()
  const disk = trio.node(id).disk.disk.clone()
  disk.remove(`${DATA}/diskRecord`)
  writeClusterId(disk, DATA, 12345)
  return disk
}

test.each([0, 2000])('two members with a common transaction elect and agree on one ID, %i writes apart', async (count) => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', snapCount: '300' })
  await write(trio, '/common')
  await trio.pass(100)
  trio.node(1).replaceDisk(withOtherId(trio, 1))
  await write(trio, '/later', count + 1)
  for (const id of [2, 3]) trio.node(id).killProcess()
  const beganMs = trio.world.nowMs
  for (const id of [1, 2]) trio.node(id).start()
  await trio.until(() => serves(trio, 1) && serves(trio, 2))
  expect(trio.world.nowMs - beganMs).toBeLessThan(3000)
  expect(trio.log.join('\n')).toContain('but the same history')
  expect(clusterIdOf(trio, 1)).toBe(clusterIdOf(trio, 2))
  expect(await has(trio, 1, `/later${count + 1}`)).toBe(true)
})

test.each([1, 2, 3, 4])("server %i keeps another cluster's disk until a quorum of the others serves", async (id) => {
  const other = await ThreeVoterEnsemble.start({ tickTime: '2000' }, 1)
  await other.pass(777)
  await write(other, '/theirs')
  await other.pass(100)
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' }, 1)
  await write(trio, '/ours')
  await trio.pass(100)
  const absent = [1, 2, 3].filter((voter) => voter !== id).slice(1)
  for (const stopped of [id, ...absent]) trio.node(stopped).killProcess()
  await trio.pass(15_000)
  trio.node(id).replaceDisk(withOtherId(other, id))
  trio.node(id).start()
  await trio.pass(10_000)
  expect([serves(trio, id), clusterIdOf(trio, id)]).toEqual([false, '12345'])
  expect(trio.warnings.join('\n')).toMatch(/answers at [\d.]+, the address of server \d\. This server keeps its data/)
  const lineCount = trio.warnings.length + trio.log.length
  await trio.pass(10_000)
  expect(trio.warnings.length + trio.log.length).toBe(lineCount)

  for (const stopped of absent) trio.node(stopped).start()
  await trio.until(() => serves(trio, id))
  expect([await has(trio, id, '/ours1'), await has(trio, id, '/theirs1')]).toEqual([true, false])
})
