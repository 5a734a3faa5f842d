import { Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import type { CreateOptions } from '../../src/portable.ts'
import { retries } from '../../src/portable.ts'
import { type StatFields, writeStatOf } from '../fake-server.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

const PROTECTED = /^\/q\/_c_[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}-n-$/
/** The newest zxid that the client has seen when it asks for the create. */
const SEEN = 20n
const NO_NODE = -101
const NO_AUTH = -102

/** Runs a protected create whose reply is lost, up to the point where the client looks for its node. */
async function lostCreate(options: CreateOptions = {}, isSessionLost = false) {
  const world = new VirtualWorld()
  const client = world.client('a:2181', { renewSession: isSessionLost, retryWrites: false })
  const server = world.server('a:2181')
  await Promise.all([client.connect(), world.run(10)])
  const looked = client.exists('/q')
  await world.settle()
  server.last.reply(server.last.request(Op.exists), SEEN, writeStatOf)
  await looked
  const created = outcomeOf(client.create('/q/n-', 'x', { mode: 'persistent-sequential', protected: true, ...options }))
  await world.settle()
  const path = server.last.request(Op.create2).body.readString() ?? ''
  server.isForgetful = isSessionLost
  server.last.breakOff()
  await world.run(1_000)
  // The empty transaction comes first. Only after its reply is the list of children sure to include the node.
  expect(server.last.received.map(({ op }) => op)).toEqual([Op.multi])
  server.last.reply(server.last.request(Op.multi), SEEN + 9n, (out) => {
    out.writeInt(-1)
    out.writeBoolean(true)
    out.writeInt(-1)
  })
  await world.settle()
  return { world, server, created, path, name: path.slice('/q/'.length) }
}

type LostCreate = Awaited<ReturnType<typeof lostCreate>>

async function showChildren({ world, server }: LostCreate, ...names: readonly string[]): Promise<void> {
  server.last.reply(server.last.request(Op.getChildren), SEEN + 9n, (out) => {
    out.writeInt(names.length)
    for (const name of names) out.writeString(name)
  })
  await world.settle()
}

/** Answers the client's `exists` for `path`. Null means that the node is missing. */
async function showStat({ world, server }: LostCreate, path: string, stat: StatFields | null): Promise<void> {
  const asked = server.last.requests(Op.exists).at(-1)
  expect(asked?.body.readString()).toBe(path)
  if (asked === undefined) return
  if (stat === null) server.last.refuse(asked, NO_NODE)
  else server.last.reply(asked, SEEN + 9n, (out) => writeStatOf(out, stat))
  await world.settle()
}

test('a protected create has a unique name, and finds its node when the answer was lost', async () => {
  const lost = await lostCreate()
  expect(lost.path).toMatch(PROTECTED)
  await showChildren(lost, 'other-0000000001', `${lost.name}0000000002`)
  await showStat(lost, `${lost.path}0000000002`, {})
  expect(lost.created.value).toBe(`${lost.path}0000000002`)
  expect(lost.server.last.requests(Op.create2)).toHaveLength(0)
})

/** The Stat of a parent from which two of five children were deleted. */
const parentAt = (pzxid: bigint): StatFields => ({ cversion: 7, numChildren: 3, pzxid })
/** The Stat of a parent that is newer than all that the client had seen. */
const NEW_PARENT: StatFields = { czxid: SEEN + 4n, pzxid: SEEN + 4n }

const NEVER_THERE: readonly [string, readonly (StatFields | null)[]][] = [
  ['the parent is unchanged', [parentAt(SEEN)]],
  ['no child of the parent was ever deleted', [{ cversion: 5, numChildren: 5, pzxid: SEEN + 5n }]],
  ['the parent was missing all along', [null, parentAt(SEEN)]],
]

for (const [reason, stats] of NEVER_THERE) {
  test(`a protected create is repeated under the same name if ${reason}`, async () => {
    const lost = await lostCreate()
    const { world, server, created, path } = lost
    await showChildren(lost)
    for (const [index, stat] of stats.entries()) await showStat(lost, ['/q', '/'][index] as string, stat)
    const again = server.last.request(Op.create2)
    expect(again.body.readString()).toBe(path)
    server.last.reply(again, SEEN + 10n, (out) => {
      out.writeString(`${path}0000000003`)
      writeStatOf(out)
    })
    await world.settle()
    expect(created.value).toBe(`${path}0000000003`)
  })
}

const UNKNOWN: readonly [string, readonly (StatFields | null)[]][] = [
  ['another client may have deleted it', [parentAt(SEEN + 1n)]],
  ['another client may have deleted it with its parent', [null, parentAt(SEEN + 1n)]],
  ['another client may have deleted it and created its parent again', [NEW_PARENT, parentAt(SEEN + 4n)]],
  // The root's built-in child is not counted in cversion, so these numbers mean that one child was deleted.
  ['the counters of the root hide a deletion', [null, { cversion: 5, numChildren: 5, pzxid: SEEN + 1n }]],
]

for (const [reason, stats] of UNKNOWN) {
  test(`a protected create whose node is missing is not repeated if ${reason}`, async () => {
    const lost = await lostCreate()
    await showChildren(lost, 'a', 'b', 'c')
    for (const [index, stat] of stats.entries()) await showStat(lost, ['/q', '/'][index] as string, stat)
    expect(lost.server.last.requests(Op.create2)).toHaveLength(0)
    expect(lost.created.error).toMatchObject({ code: 'CONNECTION_LOSS', path: '/q/n-', mayHaveBeenApplied: true })
  })
}

test('a protected create with an unknown outcome is repeated if the policy repeats ambiguous writes', async () => {
  const lost = await lostCreate({ retry: retries.bounded({ repeatsAmbiguousWrites: true }) })
  await showChildren(lost)
  expect(lost.server.last.request(Op.create2).body.readString()).toBe(lost.path)
})

test('a protected create of a non-ephemeral node finds its node after the session is renewed', async () => {
  const lost = await lostCreate({}, true)
  await showChildren(lost, `${lost.name}0000000002`)
  await showStat(lost, `${lost.path}0000000002`, {})
  expect(lost.created.value).toBe(`${lost.path}0000000002`)
})

test('a protected create of an ephemeral node ends with its session', async () => {
  const world = new VirtualWorld()
  const client = world.client('a:2181', { renewSession: true })
  const server = world.server('a:2181')
  await Promise.all([client.connect(), world.run(10)])
  const created = outcomeOf(client.create('/q/n-', '', { mode: 'ephemeral-sequential', protected: true }))
  await world.settle()
  server.isForgetful = true
  server.last.breakOff()
  await world.run(1_000)
  expect(created.error).toMatchObject({ code: 'SESSION_EXPIRED', mayHaveBeenApplied: true })
})

test('a protected create without permission to look for its node reports that it may have been applied', async () => {
  const { world, server, created } = await lostCreate()
  server.last.refuse(server.last.request(Op.getChildren), NO_AUTH)
  await world.settle()
  expect(created.error).toMatchObject({ code: 'NO_AUTH', path: '/q/n-', mayHaveBeenApplied: true })
})

test('a protected create that is aborted deletes its node once it is found', async () => {
  const controller = new AbortController()
  const lost = await lostCreate({ signal: controller.signal })
  controller.abort()
  await lost.world.settle()
  expect(lost.created.error).toMatchObject({ code: 'ABORTED', mayHaveBeenApplied: true })
  await showChildren(lost, `${lost.name}0000000002`)
  await showStat(lost, `${lost.path}0000000002`, {})
  expect(lost.server.last.request(Op.delete).body.readString()).toBe(`${lost.path}0000000002`)
})

test('a create that is not protected is not repeated, and says that it may have happened', async () => {
  const world = new VirtualWorld()
  const client = world.client('a:2181', { retryWrites: false })
  const server = world.server('a:2181')
  await Promise.all([client.connect(), world.run(10)])
  const created = outcomeOf(client.create('/a'))
  await world.settle()
  server.last.breakOff()
  await world.run(1_000)
  expect(created.error).toMatchObject({ code: 'CONNECTION_LOSS', mayHaveBeenApplied: true })
  expect(server.last.received).toHaveLength(0)
})
