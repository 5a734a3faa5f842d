// Tests `tskeeper ensemble` as a real process: its output, its members, and the end of all of them.

import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@tskeeper/client'
import type { Gathered, LogReply } from '@tskeeper/server/internal/admin/console/api'
import { afterAll, expect, test, vi } from 'vitest'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { EnsembleCommand } from '../../support/ensemble-command.ts'
import { PROGRAM } from '../../support/installation.ts'
import { isPosix } from '../../support/system.ts'
import { until } from '../../support/waiting.ts'

const DIRECTORY = mkdtempSync(join(tmpdir(), 'tskeeper-ensemble-command-'))
/** On a busy machine processes start slowly. */
const PATIENCE_MS = 180_000

vi.setConfig({ testTimeout: PATIENCE_MS, hookTimeout: PATIENCE_MS })

afterAll(() => rmSync(DIRECTORY, { recursive: true, force: true }))

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}

function makeDirectory(): Disposable & { readonly path: string } {
  const path = mkdtempSync(join(DIRECTORY, 'test-'))
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) }
}

test.runIf(isPosix)('the command prints each server and how to connect, exits with 0 on SIGINT, and keeps the data', async () => {
  using place = makeDirectory()
  const directory = join(place.path, 'my ensemble')
  let pids: number[] = []
  {
    await using ensemble = await EnsembleCommand.start(
      PROGRAM,
      ['--servers', '3', '--observers', '1', '--dir', directory],
      place.path,
    )
    const { members } = ensemble
    expect(members.map(({ id }) => id)).toEqual([1, 2, 3, 4])
    expect(members.map(({ role }) => role).toSorted()).toEqual(['follower', 'follower', 'leader', 'observer'])
    expect(members[3]?.role).toBe('observer')
    expect(members.map((member) => member.directory)).toEqual([1, 2, 3, 4].map((id) => join(directory, `server-${id}`)))
    const files = readdirSync(join(directory, 'server-1')).map((name) => join(directory, 'server-1', name))
    const token = /#token=(\S+)/.exec(ensemble.out)?.[1] ?? 'no token'
    const withToken = files.filter((path) => statSync(path).isFile() && readFileSync(path, 'utf8').includes(token))
    const secret = [...withToken, ...files.filter((path) => /\.(log|out)$/.test(path))]
    expect([withToken.length > 0, new Set(secret.map((path) => statSync(path).mode & 0o777))]).toEqual([true, new Set([0o600])])
    const addresses = members.map(({ address }) => address)
    expect(ensemble.out).toMatch(new RegExp(`\nConnect with: tskeeper shell -server ${addresses.join(',')} .*\n$`))
    for (const [index, address] of addresses.entries()) {
      await using client = await connect(address)
      await client.create(`/through-${index + 1}`)
    }
    pids = members.map(({ pid }) => pid)
    expect(pids.every(isAlive)).toBe(true)
    expect(await ensemble.end('SIGINT')).toBe(0)
    expect(ensemble.err).toBe('')
  }
  expect(pids.some(isAlive)).toBe(false)
  await using again = await EnsembleCommand.start(PROGRAM, ['--servers', '3', '--observers', '1', '--dir', directory], place.path)
  await using client = await connect(again.members[3]?.address ?? '')
  expect((await client.children('/')).toSorted()).toEqual(['through-1', 'through-2', 'through-3', 'through-4', 'zookeeper'])
  await client.close()
  expect(await again.end('SIGTERM')).toBe(0)
})

test.runIf(isPosix)(
  'a killed member is reported while the others continue, and a temporary directory is removed at the end',
  async () => {
    using place = makeDirectory()
    await using ensemble = await EnsembleCommand.start(PROGRAM, [], place.path)
    const { members } = ensemble
    const victim = members.find(({ role }) => role === 'leader')
    if (victim === undefined) throw new Error('somebody leads')
    expect(victim.directory.startsWith(place.path)).toBe(true)
    process.kill(victim.pid, 'SIGKILL')
    await ensemble.shows(
      `server ${victim.id} has ended by SIGKILL; to start it again: tskeeper serve ${join(victim.directory, 'zoo.cfg')}\n`,
    )
    const others = members.filter((member) => member !== victim).map(({ address }) => address)
    await using client = await connect(others.join(','), { deadlineMs: PATIENCE_MS / 2 })
    await client.create('/after')
    await client.close()
    expect(await ensemble.end('SIGTERM')).toBe(0)
    expect(existsSync(victim.directory)).toBe(false)
  },
)

test('the printed address opens a console that reaches all members, and needs a user to edit', async () => {
  using place = makeDirectory()
  await using ensemble = await EnsembleCommand.start(PROGRAM, ['--servers', '2'], place.path)
  const visitor = await new ConsoleVisitor(ensemble.consoleUrl).signIn()
  const answering = async (): Promise<unknown> =>
    (await visitor.read<Gathered<LogReply>>('members/log')).answers.map(({ server }) => server)
  // On a busy machine a member can time out. The page asks again, too.
  await expect.poll(answering, { timeout: PATIENCE_MS }).toEqual([1, 2])
  expect(await visitor.read('visit')).toMatchObject({ editing: 'unknown' })
})

test('members stop when the command is killed', async () => {
  using place = makeDirectory()
  await using ensemble = await EnsembleCommand.start(PROGRAM, ['--servers', '2', '--dir', place.path], place.path)
  const pids = ensemble.members.map(({ pid }) => pid)
  expect(pids.every(isAlive)).toBe(true)
  expect(await ensemble.end('SIGKILL')).toBe('SIGKILL')
  await until(() => !pids.some(isAlive), 'the members stop')
})

test('a port in use is reported, and nothing is started', async () => {
  using place = makeDirectory()
  const directory = join(place.path, 'unused')
  const holder = createServer()
  const port = await new Promise<number>((resolve, reject) => {
    holder.once('error', reject)
    holder.listen(0, '127.0.0.1', () => {
      const address = holder.address()
      resolve(address !== null && typeof address === 'object' ? address.port : 0)
    })
  })
  try {
    await using ensemble = new EnsembleCommand(PROGRAM, ['--base-port', String(port), '--dir', directory], place.path)
    expect(await ensemble.exited).toBe(1)
    expect(ensemble.err).toBe(
      `Port ${port}, which server 1 needs, cannot be used: another process listens there. Choose others with --base-port.\n`,
    )
    expect(ensemble.out).toBe('')
    expect(existsSync(directory)).toBe(false)
  } finally {
    await new Promise((resolve) => holder.close(resolve))
  }
})

test('a member that cannot start ends the command with 1 and shows why', async () => {
  using place = makeDirectory()
  // A file has the name of the member's data directory.
  mkdirSync(join(place.path, 'server-2'))
  writeFileSync(join(place.path, 'server-2', 'version-2'), '')
  const ensemble = EnsembleCommand.start(PROGRAM, ['--dir', place.path], place.path)
  await expect(ensemble).rejects.toThrow(/server 2 ended with exit code \d+ while it started:\n.*/s)
})
