// One member's directory is changed as a whole, while only it and the leader have the last write: either while it is down, or by an
// operator while it runs.

import { SeededRandom } from '@tskeeper/core'
import { ErrorCode, utf8Bytes } from '@tskeeper/protocol/server'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { describe, expect, test } from 'vitest'
import { allContents, FILE_CHANGES, filesOf, swapDirectory } from '../../support/directory-changes.ts'
import { create, exists } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const DATA = '/data/version-2'
const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEED_COUNT = Number(process.env['TSKEEPER_DIRECTORY_SEEDS'] ?? 3)
/** A new promise with copied logs, and an unreadable log before an empty one, with and without epoch files. */
const RARE_SEEDS = [6, 16, 79]
const SEEDS = [...new Set([...Array.from({ length: SEED_COUNT }, (_, index) => FIRST_SEED + index), ...RARE_SEEDS])]

interface Scene {
  readonly disk: MemoryDisk
  /** The disk of the member that lacks the last write. */
  readonly lagging: MemoryDisk
  /** The member's own disk in the first epoch. */
  readonly earlier: MemoryDisk
  readonly random: SeededRandom
}

function pathsOn(disk: MemoryDisk, names: RegExp): string[] {
  return disk.list(DATA).flatMap((name) => (names.test(name) ? `${DATA}/${name}` : []))
}

function spoil({ disk, random }: Pick<Scene, 'disk' | 'random'>, names: RegExp): void {
  for (const path of pathsOn(disk, names))
    disk.damage(path, random.pick([new Uint8Array(0), new Uint8Array(disk.size(path)), random.bytes(100)]))
}

function replace(disk: MemoryDisk, source: MemoryDisk, names: RegExp): void {
  for (const path of pathsOn(disk, names)) disk.damage(path, null)
  for (const path of pathsOn(source, names)) disk.writeFile(path, source.readFile(path))
}

const CHANGES: Readonly<Record<string, (scene: Scene) => void>> = {
  'all files have lost their content': (scene) => spoil(scene, /./),
  'the record and epoch files are unreadable'(scene) {
    spoil(scene, /^diskRecord/)
    spoil(scene, scene.random.pick([/^accepted/, /^current/, /Epoch$/]))
    if (scene.random.isLikely(0.5)) spoil(scene, scene.random.pick([/^log/, /^snapshot/]))
  },
  'the record and the logs have lost their content': (scene) => spoil(scene, /^(diskRecord|log)/),
  'the logs and snapshots come from the lagging member': ({ disk, lagging }) => replace(disk, lagging, /^(log|snapshot)\./),
  'the record is old, and the promise is unreadable'(scene) {
    replace(scene.disk, scene.earlier, /^diskRecord/)
    spoil(scene, /^accepted/)
  },
  'the promise is far too high': ({ disk, random }) =>
    disk.damage(`${DATA}/acceptedEpoch`, utf8Bytes(String(random.between(50, 5000)))),
}

function serves(trio: ThreeVoterEnsemble, id: number): boolean {
  return typeof trio.node(id).server?.mode === 'string'
}

async function start(trio: ThreeVoterEnsemble, ...ids: number[]): Promise<void> {
  for (const id of ids) trio.world.after(0, () => trio.node(id).start())
  await trio.pass(6000)
  expect(trio.nodes.map(({ exitError }) => exitError)).toEqual([null, null, null])
}

async function write(trio: ThreeVoterEnsemble, paths: string[]): Promise<void> {
  const path = `/${paths.length}`
  const client = trio.connect(trio.leaderId, 0n, create(1, path))
  await trio.until(() => client.replies[0]?.err === ErrorCode.OK)
  paths.push(path)
  await trio.pass(1500)
}

async function expectNodes(trio: ThreeVoterEnsemble, id: number, paths: readonly string[]): Promise<void> {
  const client = trio.connect(id, 0n, ...paths.map((path, index) => exists(index, path)))
  await trio.until(() => client.replies.length === paths.length)
  expect(client.replies.map(({ err }) => err)).toEqual(paths.map(() => ErrorCode.OK))
}

/** Both servers fail again as soon as the changed one has given a new promise, if it does. */
async function interruptHealing(trio: ThreeVoterEnsemble, changedId: number, leaderId: number): Promise<void> {
  const promise = (): string => trio.node(changedId).disk.disk.readFile(`${DATA}/acceptedEpoch`).join()
  await start(trio, changedId)
  const before = promise()
  trio.world.after(0, () => trio.node(leaderId).start())
  await trio.world.runUntil(trio.world.nowMs + 6000, () => promise() !== before)
  for (const id of [changedId, leaderId]) trio.node(id).killProcess()
}

describe.each(Object.entries(CHANGES))('%s', (_, change) => {
  test.each(SEEDS)('no write is lost, and the member heals within a few elections (seed %i)', async (seed) => {
    const random = new SeededRandom(seed)
    const trio = await ThreeVoterEnsemble.start({ tickTime: '500' })
    const paths: string[] = []
    await write(trio, paths)
    const earlier = new Map(trio.nodes.map(({ id, disk }) => [id, disk.disk.clone()]))
    for (let count = random.between(1, 3); count > 0; count--) {
      const ids = random.pick([[1], [2], [3], [1, 2, 3]])
      for (const id of ids) trio.node(id).killProcess()
      await start(trio, ...ids)
      if (random.isLikely(0.7)) await write(trio, paths)
    }
    const { leaderId } = trio
    const [one, other] = trio.followerIds
    const [changedId, laggingId] = random.isLikely(0.5) ? [one, other] : [other, one]
    if (seed % 2 === 1) trio.node(changedId).machine.wallOffsetMs = -10_000
    if (random.isLikely(0.7)) {
      // Its newest log then begins later than that of the changed member.
      trio.node(laggingId).killProcess()
      await start(trio, laggingId)
      await write(trio, paths)
    }
    trio.node(laggingId).killProcess()
    await write(trio, paths)
    for (const id of [changedId, leaderId]) trio.node(id).killProcess()
    await trio.pass(50)
    const diskOf = (id: number): MemoryDisk => trio.node(id).disk.disk
    change({ disk: diskOf(changedId), lagging: diskOf(laggingId), earlier: earlier.get(changedId) as MemoryDisk, random })
    if (random.isLikely(0.5)) await interruptHealing(trio, changedId, leaderId)
    trio.log.length = 0

    const [firstId, lastId] = random.isLikely(0.6) ? [changedId, leaderId] : [leaderId, changedId]
    await start(trio, laggingId, firstId)
    if (serves(trio, laggingId)) await expectNodes(trio, laggingId, paths)
    await start(trio, lastId)
    await trio.until(() => trio.nodes.every(({ id }) => serves(trio, id)))

    for (const { id } of trio.nodes) await expectNodes(trio, id, paths)
    expect(trio.log.filter((line) => line.startsWith('LEADING in epoch')).length).toBeLessThanOrEqual(3)
  })
})

const OPERATIONS = { 'another directory takes its place': swapDirectory, ...FILE_CHANGES }

describe.each(Object.entries(OPERATIONS))('under a running member, with an older copy: %s', (_, operate) => {
  test.each(SEEDS.slice(0, SEED_COUNT))('it never votes with the copy, and deletes none of its files (seed %i)', async (seed) => {
    const random = new SeededRandom(seed)
    const trio = await ThreeVoterEnsemble.start({ tickTime: '500' })
    const paths: string[] = []
    await write(trio, paths)
    const copies = trio.nodes.map(({ disk }) => filesOf(disk.disk, DATA))
    if (random.isLikely(0.5)) {
      trio.node(trio.leaderId).killProcess()
      await start(trio, trio.leaderId)
    }
    const { leaderId } = trio
    const [followerId, laggingId] = trio.followerIds
    const [changedId, otherId] = random.isLikely(0.5) ? [leaderId, followerId] : [followerId, leaderId]
    trio.node(laggingId).killProcess()
    await write(trio, paths)
    const { disk } = trio.node(changedId).disk
    const copy = copies[changedId - 1] ?? new Map<string, Uint8Array>()

    operate(disk, DATA, copy)
    if (random.isLikely(0.5)) await write(trio, paths)
    else await trio.pass(random.pick([0, 1100]))
    expect(trio.node(changedId).exitError).toBeNull()
    trio.node(otherId).killProcess()
    trio.world.after(0, () => trio.node(changedId).stop())
    await trio.pass(3000)

    await start(trio, laggingId, changedId)
    await expectNodes(trio, laggingId, paths)
    if (operate === swapDirectory) {
      const kept = allContents(disk, '/data/set-aside')
      for (const [name, bytes] of copy) expect(kept.get(bytes.join()), name).toMatch(/-swapped\/version-2\//)
      expect(trio.warnings).toContainEqual(expect.stringMatching(/To restore it, run "bin\/tskeeper restore \S+-swapped"/))
    }
  })
})

test('a member that is killed as soon as it has noticed a swap still knows its epochs, and that it had the last write', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '500' })
  const paths: string[] = []
  await write(trio, paths)
  const [changedId, laggingId] = trio.followerIds
  const { disk } = trio.node(changedId).disk
  const copy = filesOf(disk, DATA)
  trio.node(laggingId).killProcess()
  await write(trio, paths)
  const identity = (): unknown =>
    pathsOn(disk, /Epoch$|Id$/)
      .sort()
      .map((path) => [path, disk.readFile(path).join()])
  const before = identity()

  swapDirectory(disk, DATA, copy)
  await trio.until(() => trio.errors.length > 0)
  for (const node of trio.nodes) node.killProcess()

  expect(identity()).toEqual(before)
  await start(trio, changedId, laggingId)
  expect(trio.warnings).toContainEqual(expect.stringContaining('its own disk is incomplete'))
  expect(serves(trio, laggingId)).toBe(false)
  await start(trio, 6 - changedId - laggingId)
  await expectNodes(trio, changedId, paths)
})

test.each([false, true])('members without a snapshot keep their logs, unless it had nodes (%s)', async (hadNodes) => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '500' })
  const seed = await ThreeVoterEnsemble.start({ tickTime: '500' })
  const paths: string[] = []
  if (hadNodes) {
    await write(seed, paths)
    seed.node(1).killProcess()
    await start(seed, 1)
    const { disk: source } = seed.node(1).disk
    const snapshot = source.readFile(pathsOn(source, /^snapshot\.1.*[^0]$/)[0] ?? '')
    for (const node of trio.nodes) {
      node.killProcess()
      swapDirectory(node.disk.disk, DATA, new Map([['snapshot.0', snapshot]]))
    }
    await start(trio, 1, 2, 3)
  }
  await write(trio, paths)
  // Only a member whose tree is wrong needs the others.
  const ids = hadNodes ? [trio.followerIds[0]] : [1, 2, 3]
  for (const id of ids) {
    const { disk } = trio.node(id).disk
    trio.node(id).killProcess()
    for (const path of pathsOn(disk, /^snapshot/)) disk.damage(path, null)
    disk.asOtherProcess(() => disk.writeFile('/data/initialize', new Uint8Array(0)))
  }

  await start(trio, ...ids)

  for (const id of ids) await expectNodes(trio, id, paths)
})

test('a member that waits with an incomplete disk leaves a late volume alone, and its next start uses it', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '500' })
  const paths: string[] = []
  await write(trio, paths)
  for (const node of trio.nodes) node.killProcess()
  const { disk } = trio.node(1).disk
  const volume = filesOf(disk, DATA)
  for (const path of pathsOn(disk, /^log/)) disk.damage(path, null)
  await start(trio, 1)

  swapDirectory(disk, DATA, volume)
  await trio.pass(1500)

  expect(trio.node(1).exitError?.message).toMatch(/another directory with data has taken the place of \/data\/version-2/)
  expect(filesOf(disk, DATA)).toEqual(volume)
  await start(trio, 1, 2)
  await expectNodes(trio, 1, paths)
})

test('members with the shorter logs of another installation wait until their records are deleted', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '500' })
  const other = await ThreeVoterEnsemble.start({ tickTime: '500' })
  const paths: string[] = []
  for (let count = 0; count < 3; count++) await write(trio, paths)
  await other.pass(trio.world.nowMs + 1000)
  await write(other, paths)
  for (const node of trio.nodes) node.killProcess()
  await trio.pass(5000)

  for (const { disk } of trio.nodes) replace(disk.disk, other.node(1).disk.disk, /^(log|snapshot)\./)
  await start(trio, 1, 2, 3)
  expect(trio.nodes.filter(({ id }) => serves(trio, id))).toHaveLength(0)
  for (const node of trio.nodes) {
    node.killProcess()
    node.disk.disk.damage(`${DATA}/diskRecord`, null)
  }
  await start(trio, 1, 2, 3)

  for (const { id } of trio.nodes) await expectNodes(trio, id, paths.slice(-1))
})

const UNREADABLE = ['accepted', 'current', 'diskRecord', 'accepted|diskRecord', 'current|diskRecord']

test.each(UNREADABLE)('a log from a later epoch than the member knows is refused, although %s is unreadable', async (names) => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '500' })
  const paths: string[] = []
  await write(trio, paths)
  trio.node(1).killProcess()
  await write(trio, paths)
  for (const id of [2, 3]) trio.node(id).killProcess()
  await start(trio, 2, 3)
  await write(trio, paths)
  const { disk } = trio.node(1).disk
  replace(disk, trio.node(2).disk.disk, /^log\.[^1]/)
  spoil({ disk, random: new SeededRandom(FIRST_SEED) }, new RegExp(names))

  trio.world.after(0, () => trio.node(1).start())
  await trio.pass(6000)

  expect(trio.nodes.map(({ id }) => serves(trio, id))).toEqual([false, true, true])
  expect(trio.node(1).exitError?.message).toMatch(/(not a number|different servers)\. Restore all files from one backup/)
  await expectNodes(trio, 2, paths)
})
