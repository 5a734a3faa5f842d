// Tests reverting a subtree while other clients write to it.

import { join } from 'node:path'
import { ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/core'
import { openHistory } from '@tskeeper/history/history-source'
import { PastTree } from '@tskeeper/history/past-tree'
import { CHECK_STAT_PROBE_VERSION, EXPECTED_STAT } from '@tskeeper/protocol'
import { NodeDisk } from '@tskeeper/server/internal/tools'
import { expect, test, vi } from 'vitest'
import { applyRevert } from '../../../packages/cli/src/revert/apply-revert.ts'
import { planRevert, type RevertPlan, walkPastSubtree } from '../../../packages/cli/src/revert/revert-plan.ts'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import type { PlanOutcome } from '../../../packages/cli/src/subtree/apply-plan.ts'
import { readLiveSubtree } from '../../../packages/cli/src/subtree/node-record.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { ServerFixture } from '../server-fixture.ts'

const CONTEXT = { operation: {}, environment: {}, warn: () => undefined }

async function connect(server: ServerFixture): Promise<ZooKeeper> {
  return new ZooKeeper(`127.0.0.1:${server.port}`, { sessionTimeoutMs: 20_000 }).connect()
}

async function treeOf(client: ZooKeeper, root = '/app'): Promise<Record<string, string>> {
  return Object.fromEntries(
    [...(await readLiveSubtree(client, root, {}))].map(([path, { data }]) => [path, Buffer.from(data ?? []).toString()]),
  )
}

/** Plans the changes that return `/app` to its state after `zxid`. */
async function planTo(server: ServerFixture, client: ZooKeeper, zxid: bigint): Promise<RevertPlan> {
  const source = openHistory(new NodeDisk(), server.dataFolder, null)
  const tree = await PastTree.open(source, { zxid: Number(zxid) })
  return planRevert(new Map(walkPastSubtree(tree, '/app')), await readLiveSubtree(client, '/app', {}))
}

test('revert shows its changes, applies them, and finds nothing to do on a second run', async () => {
  await using server = await ServerFixture.start()
  const client = await connect(server)
  const owner = [
    { scheme: 'world', id: 'anyone', perms: 1 },
    { scheme: 'digest', id: 'a:hash', perms: 31 },
  ]
  await client.create('/app', 'top')
  await client.create('/app/kept', 'same')
  await client.create('/app/lost', 'old')
  await client.create('/app/lost/below', 'deep', { acl: owner })
  await client.create('/app/list', 'l')
  await client.create('/app/box', 'c', { mode: 'container' })
  await client.create('/app/changed', 'old')
  const { mzxid } = (await client.get('/app/changed')).stat
  const before = await treeOf(client)
  await client.set('/app/changed', 'new')
  await client.delete('/app/lost', { recursive: true })
  await client.delete('/app/box')
  await client.create('/app/added/deep', 'x', { withParents: true })
  await client.create('/app/used/by', 'client', { withParents: true })
  await client.create('/app/used/by/me', 'here', { mode: 'ephemeral' })
  await client.setAcl('/app/list', [{ scheme: 'world', id: 'anyone', perms: 1 | 16 }])

  const run = async (...more: string[]): Promise<FakeEnvironment & { exitCode: number }> => {
    const environment = new FakeEnvironment()
    const place = ['--server', `127.0.0.1:${server.port}`, '--data', join(server.directory, 'data'), '--yes']
    const exitCode = await runCommand(['revert', '/app', '--to', `0x${mzxid.toString(16)}`, ...place, ...more], environment)
    return Object.assign(environment, { exitCode })
  }
  const { exitCode, stdout, stderr } = await run()
  expect([exitCode, stderr]).toEqual([0, ''])
  const [heading, ...lines] = stdout.split('\n')
  expect(heading).toMatch(new RegExp(`^Reverting /app to what it was after 0x${mzxid.toString(16)} \\(\\d{4}-.*\\):$`))
  expect(lines.join('\n')).toBe(`\
+ /app/box  "c"
+ /app/lost  "old"
+ /app/lost/below  "deep"
~ /app/changed  "new" -> "old"
~ /app/list  access list world:anyone:ra -> world:anyone:cdrwa
- /app/added/deep  "x"
- /app/added  ""
Kept, since they belong to current clients: /app/used, /app/used/by, /app/used/by/me
Reverted 7 nodes.
`)
  const { '/app/used': _used, '/app/used/by': _by, '/app/used/by/me': _me, ...after } = await treeOf(client)
  expect(after).toEqual(before)
  expect((await client.getAcl('/app/lost/below')).acl).toEqual([owner[0], { scheme: 'digest', id: 'a:x', perms: 31 }])
  expect((await run()).stdout).toMatch(/^Kept, .*\n\/app is what it was after 0x[0-9a-f]+ \(.*\)\. Nothing to do\.\n$/)
  await client.close()
})

/** Imitates a leader without identity checks, which takes over after `answerCount` questions about them. */
function withOlderLeader(client: ZooKeeper, answerCount: number): void {
  const multi = client.multi.bind(client)
  let count = 0
  vi.spyOn(client, 'multi').mockImplementation(async (operations, options) => {
    if (operations.some((each) => EXPECTED_STAT in each)) throw new ZooKeeperError('MARSHALLING_ERROR', 'unknown operation')
    const isQuestion = operations.some((each) => each.type === 'check' && each.version === CHECK_STAT_PROBE_VERSION)
    return multi(isQuestion && count++ >= answerCount ? [{ type: 'check', path: '/', version: 999 }] : operations, options)
  })
}

test.each([
  ['is kept', null],
  ['is kept or reported under an older leader', 0],
  ['is kept or reported if an older leader takes over', 1],
])('a change made after the plan was shown %s', async (_, answerCount) => {
  await using server = await ServerFixture.start()
  const client = await connect(server)
  for (const path of ['/app', '/app/a', '/app/b', '/app/gone', '/app/c']) await client.create(path, 'old')
  const { mzxid } = (await client.get('/app/c')).stat
  for (const path of ['/app/a', '/app/b', '/app/c']) await client.set(path, 'new')
  await client.delete('/app/gone')
  await client.create('/app/added', 'added')
  await client.create('/app/added2', 'added')
  const plan = await planTo(server, client, mzxid)
  await client.set('/app/a', 'newer')
  await client.delete('/app/b')
  await client.create('/app/b', 'another')
  await client.set('/app/b', 'another')
  await client.create('/app/gone', 'back')
  await client.create('/app/added/child', 'young')
  await client.delete('/app/added2')
  await client.create('/app/added2', 'young, too')
  if (answerCount !== null) withOlderLeader(client, answerCount)
  const { doneCount, changed, overwritten } = await applyRevert(client, plan, CONTEXT)
  const replaced = ['/app/b', '/app/added2']
  const hasChecks = answerCount === null
  expect(changed).toEqual(['/app/a', '/app/added', '/app/gone', ...(hasChecks ? replaced : [])].sort())
  expect(overwritten.map(({ path }) => path)).toEqual(hasChecks ? [] : replaced)
  expect(doneCount).toBe(hasChecks ? 1 : 3)
  expect(await treeOf(client)).toEqual({
    ...{ '/app': 'old', '/app/a': 'newer', '/app/added': 'added', '/app/added/child': 'young' },
    ...{ '/app/b': 'old', '/app/c': 'old', '/app/gone': 'back' },
    ...(hasChecks && { '/app/b': 'another', '/app/added2': 'young, too' }),
  })
  await client.close()
})

test('an ACL is not reverted if another client has written or replaced the node after the plan was shown', async () => {
  await using server = await ServerFixture.start()
  const client = await connect(server)
  await client.addAuth('digest', 'ops:pw')
  const acl = [{ scheme: 'auth', id: '', perms: 31 }]
  const paths = ['/app/replaced', '/app/written']
  for (const path of ['/app', ...paths]) await client.create(path)
  const then = client.lastZxid
  await client.delete('/app/replaced')
  await client.create('/app/replaced', '', { acl })
  await client.setAcl('/app/written', acl)
  const plan = await planTo(server, client, then)
  await client.delete('/app/replaced')
  await client.create('/app/replaced', 'secret', { acl })
  await client.set('/app/written', 'secret')
  expect(await applyRevert(client, plan, CONTEXT)).toMatchObject({ doneCount: 0, changed: paths })
  for (const path of paths) expect((await client.getAcl(path)).acl).toMatchObject([{ scheme: 'digest' }])
  await client.close()
})

test('a node that was closed for its past data gets its ACL back if another client has written it', async () => {
  await using server = await ServerFixture.start()
  const client = await connect(server)
  await client.addAuth('digest', 'ops:pw')
  await client.create('/app', 'secret', { acl: [{ scheme: 'auth', id: '', perms: 31 }] })
  const then = client.lastZxid
  await client.delete('/app')
  await client.create('/app', 'public')
  const plan = await planTo(server, client, then)
  await client.set('/app', 'newer')
  expect(await applyRevert(client, plan, CONTEXT)).toMatchObject({ doneCount: 0, changed: ['/app'] })
  expect((await client.getAcl('/app')).acl).toEqual([{ scheme: 'world', id: 'anyone', perms: 31 }])
  await client.close()
})

test('a node that replaces one with past secrets keeps its own ACL', async () => {
  await using server = await ServerFixture.start()
  await using client = await connect(server)
  await client.addAuth('digest', 'ops:pw')
  const acl = [{ scheme: 'auth', id: '', perms: 31 }]
  await client.create('/app', 'secret', { acl })
  const then = client.lastZxid
  await client.delete('/app')
  await client.create('/app')
  await client.set('/app', 'public')
  const plan = await planTo(server, client, then)
  await client.delete('/app')
  await client.create('/app', 'new secret', { acl })
  expect(await applyRevert(client, plan, CONTEXT)).toMatchObject({ doneCount: 0, changed: ['/app'] })
  expect((await client.getAcl('/app')).acl).toMatchObject([{ scheme: 'digest' }])
})

test('an ACL is not reverted if another client has written the node after the revert did', async () => {
  await using server = await ServerFixture.start()
  await using client = await connect(server)
  await client.addAuth('digest', 'ops:pw')
  await client.create('/app', 'public')
  const then = client.lastZxid
  await client.setAcl('/app', [{ scheme: 'auth', id: '', perms: 31 }])
  await client.set('/app', 'secret')
  const plan = await planTo(server, client, then)
  const multi = client.multi.bind(client)
  vi.spyOn(client, 'multi').mockImplementation(async (...args) => {
    try {
      return await multi(...args)
    } finally {
      await client.set('/app', 'new secret')
    }
  })
  const { changed } = await applyRevert(client, plan, CONTEXT)
  expect((await client.getAcl('/app')).acl).toMatchObject([{ scheme: 'digest' }])
  expect(changed).toEqual(['/app'])
})

test('under load no write is lost without being reported', async () => {
  await using server = await ServerFixture.start()
  const client = await connect(server)
  const writer = await connect(server)
  const random = new SeededRandom(3)
  await client.create('/app', 'top')
  const paths = Array.from({ length: 12 }, (_, index) => `/app/n${index}`)
  for (const path of paths) await client.create(path, 'begin')
  const { mzxid } = (await client.get('/app/n11')).stat
  /** The last acknowledged write to each node: its zxid and data, null for a deletion. */
  const last = new Map<string, { readonly zxid: bigint; readonly data: string | null }>()
  const state = { isDone: false, count: 0 }
  const write = async (): Promise<void> => {
    const path = paths[random.below(paths.length)] ?? ''
    const data = `w${state.count++}`
    if (random.below(3) === 0) {
      await writer.delete(path)
      // A delete returns no zxid, so use that of the next write.
      last.set(path, { zxid: (await writer.set('/app', data)).mzxid, data: null })
    } else last.set(path, { zxid: (await writer.put(path, data)).mzxid, data })
  }
  const load = (async () => {
    while (!state.isDone) await write().catch(() => undefined)
  })()
  const outcomes: { readonly outcome: PlanOutcome; readonly shownZxid: bigint }[] = []
  for (let round = 0; round < 20; round++) {
    const plan = await planTo(server, client, mzxid)
    const shownZxid = (await client.set('/app', 'top')).mzxid
    const begun = state.count
    // At least one write comes between.
    while (state.count < begun + 2) await client.exists('/app')
    outcomes.push({ outcome: await applyRevert(client, plan, CONTEXT), shownZxid })
  }
  state.isDone = true
  await load
  const final = outcomes.at(-1)
  const told = new Set([...(final?.outcome.changed ?? []), ...(final?.outcome.overwritten ?? []).map(({ path }) => path)])
  const now = await treeOf(client)
  for (const [path, { zxid, data }] of last) {
    const isKept = (now[path] ?? null) === data
    expect(isKept || told.has(path) || zxid < (final?.shownZxid ?? 0n), path).toBe(true)
  }
  await Promise.all([client.close(), writer.close()])
})
