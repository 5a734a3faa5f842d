// Members that catch up by a snapshot have gaps in their logs. Together they still have the whole history.

import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { HistoryReply, StoryReply } from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { inlineHistory } from '../../support/inline-history.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'

async function run(...argv: string[]): Promise<{ code: number; out: string; error: string }> {
  const environment = new FakeEnvironment()
  const code = await runCommand(argv, environment)
  return { code, out: environment.stdout, error: environment.stderr }
}

const dataIn = (json: string): string[] => [...json.matchAll(/^\{"change".*"data":"(\w+)"/gm)].map((match) => match[1] ?? '')

test('after a rolling restart, each member knows the gap in its log, and the others fill it', { timeout: 120_000 }, async () => {
  const properties = { ...ADMIN, forceSnapshotSync: true, 'console.password': 'stripes', ioThreads: 0 }
  await using ensemble = await EnsembleFixture.start(3, {
    properties,
    runtime: { threads: inlineHistory },
    tellsClientPorts: true,
    hasAdminPorts: true,
  })
  const leader = await ensemble.whenServing()
  const [first = 0, second = 0] = ensemble.ids.filter((id) => id !== leader)
  const client = await ensemble.connect(leader)
  const synced = async (id: number): Promise<unknown> => (await ensemble.connect(id)).sync('/')
  await client.auth('digest', 'ops:secret')
  await client.create('/gone', 'x')
  await client.create('/closed', 'hidden', RawCreateMode.persistent, [{ perms: 31, scheme: 'auth', id: '' }])
  const { czxid } = (await client.create2('/config', 'a')).stat
  const zxids: number[] = []
  for (const [id, data] of [
    [first, 'b'],
    [second, 'c'],
  ] as const) {
    await synced(id)
    await ensemble.stopServer(id)
    if (id === first) await client.delete('/gone')
    if (id === first) await client.setData('/closed', 'hidden')
    zxids.push((await client.setData('/config', data)).mzxid)
    await client.create(`/after-${data}`)
    await ensemble.startServer(id)
    await ensemble.whenServing()
  }
  await client.setData('/config', 'd')
  await Promise.all([first, second].map(synced))
  expect(ensemble.logger(leader).linesWith('it sent revalidate')).toEqual([])
  const own = ['--data', ensemble.dataDirectory(first)]
  const both = ['--admin', [first, second].map((id) => ensemble.adminUrl(id)).join(',')]
  const inGap = `0x${zxids[0]?.toString(16)}`

  expect(await run('get', '/config', '--at', `0x${czxid.toString(16)}`, ...own)).toMatchObject({ code: 0, out: 'a\n' })
  expect(await run('get', '/config', '--at', inGap, ...own)).toMatchObject({
    code: 1,
    error: expect.stringContaining('another member'),
  })
  const partial = await run('history', '/config', '--json', ...own)
  expect([partial.code, dataIn(partial.out), partial.out.includes('{"gap"')]).toEqual([0, ['d', 'c', 'a'], true])
  expect(await run('why', '/gone', ...own)).toMatchObject({
    code: 3,
    out: expect.stringMatching(/^There is no \/gone\.\nThese logs cannot tell why/),
  })
  expect(await run('why', '/config', ...own)).toMatchObject({ code: 0, out: expect.stringContaining('set to "d"') })

  expect(await run('get', '/config', '--at', inGap, ...both)).toMatchObject({ code: 0, out: 'b\n' })
  const whole = await run('history', '/config', '--json', ...both)
  expect([whole.code, dataIn(whole.out), whole.out.includes('{"gap"')]).toEqual([0, ['d', 'c', 'b', 'a'], false])
  expect((await run('why', '/gone', ...both)).out).toMatch(/^\/gone was deleted at /)
  expect(await run('history', '/closed', ...both)).toMatchObject({ code: 1, out: '' })

  // A moment before the first member's gap. That member cannot know who may read a node that was deleted during the gap.
  const early = `0x${czxid.toString(16)}`
  const alone = ['--admin', ensemble.adminUrl(first)]
  const unknown = await run('why', '/gone', '--at', early, ...alone)
  expect(unknown).toMatchObject({ code: 3, out: expect.stringMatching(/^These logs cannot tell you what \/gone was then/) })
  const never = await run('why', '/never', '--at', early, ...alone)
  expect({ ...never, out: never.out.replace('/never', '/gone') }).toEqual(unknown)
  expect((await run('get', '/gone', '--at', early, ...alone)).error).toContain('the logs have a gap after the requested moment')
  expect((await run('why', '/gone', '--at', early, ...both)).out).toMatch(/^\/gone exists/)
  const changed = await run('diff', '/', '--from', early, ...both)
  expect(changed.out).toContain('- /gone  "x"')
  expect(changed.out).not.toContain('hidden')

  // Each member's log has one of the two moments, and covers the other member's gap between them.
  const inOtherGap = `0x${zxids[1]?.toString(16)}`
  const between = await run('history', '/config', '--json', '--since', inGap, '--until', inOtherGap, ...both)
  expect([dataIn(between.out), between.out.includes('{"gap"')]).toEqual([['c', 'b'], false])
  expect(await run('diff', '/', '--from', inGap, '--to', inOtherGap, ...both)).toMatchObject({
    out: expect.stringMatching(/^\+ \/after-b .*\n~ \/config \(data\) {2}"b" -> "c"\n/),
    error: expect.stringContaining('skipped /closed'),
  })

  const visitor = await new ConsoleVisitor(ensemble.consoleUrl(first)).signIn('stripes')
  // A busy member can time out, so the page is read again.
  const patiently = { timeout: 60_000 }
  const page = (path: string): Promise<HistoryReply> => visitor.read<HistoryReply>('history', { path })
  await expect.poll(() => page('/config'), patiently).toMatchObject({ changes: { length: 4 }, hasGaps: false })
  await expect
    .poll(async () => (await visitor.read<StoryReply>('story', { path: '/gone' })).pieces[0], patiently)
    .toBe('/gone was deleted at ')
  await expect
    .poll(() => visitor.read('version', { path: '/config', zxid: String(zxids[0]), part: '0' }), patiently)
    .toEqual({ data: btoa('b') })
  await expect
    .poll(() => visitor.read('history', { path: '/gone', zxid: String(czxid), part: '0' }), patiently)
    .toMatchObject({ changes: { length: 1 }, hiddenCount: 0 })
  expect(await page('/closed')).toMatchObject({ error: 'not allowed' })

  await ensemble.stopServer(first)
  expect(await run('get', '/config', '--at', inGap, ...both)).toMatchObject({ code: 0, out: 'b\n' })

  // An unlisted folder must come from an earlier release that replaced the data.
  const aside = join(ensemble.dataDirectory(first), 'set-aside')
  const stranger = join(aside, '20200101-000000-refused')
  cpSync(join(aside, readdirSync(aside).at(-1) ?? ''), stranger, { recursive: true })
  expect(dataIn((await run('history', '/config', '--json', ...own)).out)).toEqual(['d', 'c'])
})
