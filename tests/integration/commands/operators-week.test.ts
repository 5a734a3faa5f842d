// An operator's week on three real processes. The operator uses only commands, and knows only one address and the login.

import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseEnv } from 'node:util'
import { connect, type ZooKeeper } from '@tskeeper/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import {
  createServerDirectory,
  freePort,
  launchServer,
  removeServerDirectory,
  type ServerProcess,
} from '../../support/server-process.ts'

const SHARD_COUNT = 20
const SHARD_NODES = 5000

test('set up, back up, restart all members, find load and growth, replace a member, restore', { timeout: 300_000 }, async () => {
  const directory = createServerDirectory('week')
  const servers: ServerProcess[] = []
  onTestFinished(async () => {
    await Promise.all(servers.map((server) => server.kill()))
    removeServerDirectory(directory)
  })
  const variables: Record<string, string | undefined> = {}
  const attempt = async (words: string[], login = variables): Promise<FakeEnvironment & { code: number }> => {
    const environment = new FakeEnvironment(login, directory)
    environment.sleep = sleep
    return Object.assign(environment, { code: await runCommand(words, environment) })
  }
  const run = async (...words: string[]) => {
    const { code, stdout, stderr } = await attempt([...words, '--json'])
    expect(code, stdout + stderr).toBe(0)
    return JSON.parse(stdout)
  }

  // Monday: set up.
  const ports = await Promise.all(Array.from({ length: 12 }, freePort))
  const members = [0, 4, 8].map((first) => `127.0.0.1:${ports.slice(first, first + 4).join(':')}`)
  await run('init', '.', '--members', members.join(','))
  const { TSKEEPER_SERVER: all = '', TSKEEPER_AUTH: login = '' } = parseEnv(readFileSync(join(directory, 'admin.env'), 'utf8'))
  Object.assign(variables, { TSKEEPER_SERVER: all.split(',')[0], TSKEEPER_AUTH: login })
  const launch = async (index: number): Promise<void> => {
    const folder = join(directory, `server-${index + 1}`)
    servers[index] = await launchServer({ target: 'ours', directory: folder, port: ports[4 * index] ?? 0, keepsConfig: true })
  }
  await Promise.all([0, 1, 2].map(launch))
  expect(await run('status', '--wait')).toMatchObject({ voters: { upCount: 3, spareCount: 1 } })
  await using app = await connect(all, { auth: [{ scheme: 'digest', auth: login.split(' ')[1] ?? '' }] })
  await run('create', '-p', '/app/config', 'at first')
  await fill(app)

  // Tuesday: back up, which an unauthenticated client cannot.
  const stranger = await attempt(['backup', 'backups', '--keep', '2'], { TSKEEPER_SERVER: all })
  expect([stranger.code, stranger.stderr]).toEqual([1, expect.stringContaining('set TSKEEPER_AUTH')])
  const backup = await run('backup', 'backups', '--keep', '2')
  expect(backup.nodeCount).toBeGreaterThan(SHARD_COUNT * SHARD_NODES)
  expect(readdirSync(join(directory, 'backups'))).toHaveLength(1)

  // Wednesday: restart all members.
  const { sessionId } = app
  for (const index of [0, 1, 2]) {
    await servers[index]?.stop()
    await launch(index)
    await run('status', '--wait')
    await run('set', '/app/config', `after ${index + 1}`)
    await app.sync('/app/config')
  }
  expect(app.sessionId).toBe(sessionId)

  // Thursday: find the client that polls, and the subtree that grows.
  await using poller = await connect(all, { auth: [{ scheme: 'digest', auth: 'poller:secret' }] })
  let isLoaded = true
  const repeat = async (work: () => Promise<unknown>): Promise<void> => {
    while (isLoaded) await work()
  }
  const loads = [
    repeat(() => Promise.all(Array.from({ length: 100 }, () => poller.get('/app/config')))),
    repeat(() => app.create('/app/shards/7/leak/n-', '', { mode: 'persistent-sequential' }).then(() => sleep(20))),
  ]
  // A starved machine may complete no request within one measurement.
  await vi
    .waitFor(async () => {
      const top = await run('top')
      expect([top.clients[0].user, top.busiest[0].path, top.growing[0]?.path]).toEqual([
        'digest:poller',
        '/app/config',
        '/app/shards/7/leak',
      ])
    }, 60_000)
    .finally(() => (isLoaded = false))
  await Promise.all(loads)

  // Friday: a machine dies and is replaced.
  await servers[2]?.kill()
  await vi.waitFor(async () => expect(await run('status')).toMatchObject({ voters: { upCount: 2, spareCount: 0 } }), 60_000)
  rmSync(join(directory, 'server-3'), { recursive: true })
  const replace = ['member', 'replace', '3', members[2] ?? '', '--config', 'server-1/zoo.cfg', '--dir', 'server-3']
  expect(await run(...replace, '--no-wait')).toMatchObject({ outcome: 'prepared' })
  await launch(2)
  expect(await run(...replace)).toMatchObject({ outcome: 'done', toleratedFailures: 1 })
  await run('status', '--wait')
  expect(await run('move-leader', '3')).toMatchObject({ leaderId: 3 })
  expect(await run('get', '/app/config')).toMatchObject({ data: 'after 3' })

  // Saturday: delete the wrong node, and restore.
  await run('delete', '/app/config')
  expect((await attempt(['set', '/app/config', 'again'])).code).toBe(3)
  expect(await run('restore', backup.path, '--yes')).toEqual({
    outcome: 'restored',
    zxid: backup.zxid,
    nodeCount: backup.nodeCount,
  })
  await run('status', '--wait')
  expect(await run('get', '/app/config')).toMatchObject({ data: 'at first' })
})

async function fill(app: ZooKeeper): Promise<void> {
  for (let shard = 0; shard < SHARD_COUNT; shard++) {
    await app.create(`/app/shards/${shard}/leak`, '', { withParents: true })
    await app.multi(
      Array.from({ length: SHARD_NODES }, (_, index) => ({ type: 'create', path: `/app/shards/${shard}/${index}`, data: '' })),
    )
  }
}
