// What `tskeeper restore` can read, and how it ends: files with logs, folders with few files, pipes, signals and broken connections.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { openBackup } from '@tskeeper/server/internal/offline/backup-reader'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { PROGRAM } from '../../support/installation.ts'
import { copyLiveDirectory } from '../../support/live-copy.ts'
import { createServerDirectory, removeServerDirectory } from '../../support/server-process.ts'
import { isPosix } from '../../support/system.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

const UNLIMITED = { ...ADMIN, 'admin.rateLimiterIntervalInMS': 0 }
const LOGIN = { TSKEEPER_AUTH: 'digest root:secret' }
let directory = ''

beforeEach(() => {
  directory = createServerDirectory('restore-sources')
  mkdirSync(join(directory, 'tmp'))
})
afterEach(() => removeServerDirectory(directory))

async function restore(admin: string, ...words: string[]): Promise<{ code: number; out: string; error: string }> {
  const environment = new FakeEnvironment(LOGIN, directory)
  const code = await runCommand(['restore', ...words, '--admin', admin, '--yes'], environment)
  return { code, out: environment.stdout, error: environment.stderr }
}

async function saveBackup({ adminUrl }: ServerFixture, name: string): Promise<Buffer> {
  const response = await fetch(`${adminUrl}/commands/snapshot`, { headers: { authorization: 'ip' } })
  const bytes = Buffer.from(await response.arrayBuffer())
  writeFileSync(join(directory, name), bytes)
  return bytes
}

async function create(server: ServerFixture, ...names: string[]): Promise<void> {
  const client = await server.connect()
  for (const name of names) await client.create(`/${name}`)
}

async function namesIn(server: ServerFixture): Promise<string> {
  return (await (await server.connect()).getChildren('/'))
    .filter((name) => name !== 'zookeeper')
    .sort()
    .join('')
}

function copyFiles(server: ServerFixture, name: string): string {
  copyLiveDirectory(server.dataFolder, join(directory, name), (path) => !/unfinished-snapshot|\.tmp$/.test(path))
  return join(directory, name)
}

/** Runs the program with a temporary folder of its own. */
function start(...words: string[]) {
  const env = { ...process.env, ...LOGIN, TMPDIR: join(directory, 'tmp') }
  const child = spawn(process.execPath, [PROGRAM, ...words], { cwd: directory, env })
  const collect = async (stream: AsyncIterable<Buffer>): Promise<Buffer> => {
    const pieces: Buffer[] = []
    for await (const piece of stream) pieces.push(piece)
    return Buffer.concat(pieces)
  }
  const end = async (input: Uint8Array = new Uint8Array()) => {
    child.stdin.end(input)
    const [out, error, [code]] = await Promise.all([collect(child.stdout), collect(child.stderr), once(child, 'exit')])
    return { code, out, error: error.toString() }
  }
  return { child, end }
}

test('logs are replayed onto a file, to their end or to a moment, and refused if they do not continue it', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await using other = await ServerFixture.start(UNLIMITED)
  await create(server, 'a')
  copyFiles(server, 'early')
  await create(server, 'b')
  writeFileSync(join(directory, 'packed'), gzipSync(await saveBackup(server, 'backup')))
  await create(server, 'c')
  await server.restart()
  await create(server, 'd')
  copyFiles(server, 'logs')
  rmSync(join(copyFiles(server, 'late'), 'log.1'))
  await create(other, ...'stuvwxyz'.split(''))
  copyFiles(other, 'foreign')
  for (const [logs, message] of [
    ['early', 'do not continue it: they end at 0x2, before its 0x4'],
    ['late', 'the transactions from 0x5 to 0x6 are missing'],
    ['foreign', 'do not continue it: their digests contradict its tree'],
    ['tmp', 'has no transaction logs'],
  ] as const)
    expect(await restore(other.adminUrl, 'backup', '--logs', logs)).toEqual({
      code: 1,
      out: '',
      error: expect.stringContaining(message),
    })
  expect(await namesIn(other)).toBe('stuvwxyz')
  expect(await restore(other.adminUrl, 'packed', '--logs', 'logs', '--end-sessions')).toMatchObject({ code: 0, error: '' })
  expect(await namesIn(other)).toBe('abcd')
  expect((await restore(other.adminUrl, 'backup', '--logs', 'logs', '--at', '0x6')).code).toBe(0)
  expect(await namesIn(other)).toBe('abc')
  // A directory may be the last copy, so its loss can be accepted.
  const folder = join(directory, 'folder')
  cpSync(join(directory, 'backup'), join(folder, 'snapshot.4'))
  expect(await restore(other.adminUrl, folder, '--logs', 'logs', '--end-sessions')).toMatchObject({ code: 0, error: '' })
  const error = expect.stringContaining('The tree contradicts the digests in the logs')
  expect(await restore(other.adminUrl, folder, '--logs', 'foreign')).toMatchObject({ code: 1, error })
  expect(await restore(other.adminUrl, folder, '--logs', 'foreign', '--accept-loss')).toMatchObject({ code: 0, error })
})

test.each<[string, (log: string) => void, string[], string]>([
  ['has no log', (log) => rmSync(log), [], 'has no transaction logs'],
  ['has a log that is cut', (log) => truncateSync(log, readFileSync(log).indexOf('/b')), [], 'ends inside an entry'],
  ['ends before the moment', () => {}, ['--at', 'now'], 'leave out --at'],
])('a folder that %s is restored only with --accept-loss', async (_, damage, words, cause) => {
  await using server = await ServerFixture.start(UNLIMITED)
  await create(server, 'a', 'b')
  damage(join(copyFiles(server, 'folder'), 'log.1'))
  await create(server, 'c')
  const refusal = expect.stringMatching(new RegExp(`${cause}[^]*--accept-loss`))
  expect(await restore(server.adminUrl, 'folder', ...words)).toEqual({ code: 1, out: '', error: refusal })
  expect(await namesIn(server)).toBe('abc')
  expect(await restore(server.adminUrl, 'folder', ...words, '--accept-loss')).toMatchObject({
    code: 0,
    error: expect.stringContaining(cause),
  })
})

test("a server's snapshot is restored without its later logs only with --accept-loss, unlike a backup beside them", async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await create(server, 'a')
  const early = await saveBackup(server, 'early')
  await create(server, 'b')
  const folder = copyFiles(server, 'folder')
  writeFileSync(join(folder, 'backup.snap'), early)
  await saveBackup(server, 'folder/snapshot.4')
  const error = expect.stringMatching(/later writes. To include them, run tskeeper restore \S*folder'?\n.*--accept-loss/)
  expect(await restore(server.adminUrl, 'folder/snapshot.0')).toEqual({ code: 1, out: '', error })
  expect(await namesIn(server)).toBe('ab')
  for (const [names, ...words] of [
    ['', 'folder/snapshot.0', '--accept-loss'],
    ['a', 'folder/backup.snap'],
    ['ab', 'folder/snapshot.4'],
  ]) {
    expect(await restore(server.adminUrl, ...words)).toMatchObject({ code: 0 })
    expect(await namesIn(server)).toBe(names)
  }
})

test('a tree that its server has saved needs no logs', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await create(server, 'a')
  const folder = join(directory, '2026-01-01T00-00-00Z-saved')
  mkdirSync(join(folder, 'version-2'), { recursive: true })
  writeFileSync(join(folder, 'version-2', 'snapshot.2'), await saveBackup(server, 'backup'))
  expect(await restore(server.adminUrl, folder)).toMatchObject({ code: 0, error: '' })
})

test.each([
  ['emptied', () => Buffer.alloc(0)],
  ['changed', (bytes: Buffer) => bytes.fill(7, 60, 70)],
])('a folder whose snapshot is %s is refused in one line', async (_, damage) => {
  await using server = await ServerFixture.start(UNLIMITED)
  await create(server, 'a')
  const path = join(copyFiles(server, 'folder'), 'snapshot.0')
  writeFileSync(path, damage(readFileSync(path)))

  expect(await restore(server.adminUrl, 'folder')).toEqual({
    code: 1,
    out: '',
    error: expect.stringMatching(/^.*folder cannot be restored: .*snapshot.*\n$/),
  })
})

test('the newest snapshot and the newest log suffice if the snapshot has the transactions between them', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await create(server, 'a')
  await saveBackup(server, 'early')
  await create(server, 'b')
  await saveBackup(server, 'late')
  await server.restart()
  await create(server, 'c')
  const folderWith = (backup: string, zxid: number): string => {
    const folder = copyFiles(server, `${backup}-${zxid}`)
    for (const name of readdirSync(folder)) if (name !== 'log.5') rmSync(join(folder, name), { recursive: true })
    cpSync(join(directory, backup), join(folder, `snapshot.${zxid}`))
    return folder
  }
  // The second is a snapshot that began at 0x2, and was finished at 0x4.
  for (const folder of [folderWith('late', 4), folderWith('late', 2)])
    expect(await openBackup(folder, null, join(directory, 'tmp'))).toMatchObject({ zxid: 6, nodeCount: 8, replayedCount: 2 })
  expect((await restore(server.adminUrl, folderWith('early', 2))).error).toContain('the transactions from 0x3 to 0x4 are missing')
})

test('a backup goes through pipes, and one that is cut short anywhere near its end restores nothing', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await create(server, 'a')
  const { code, out, error } = await start('backup', '-', `127.0.0.1:${server.port}`).end()
  expect([code, error]).toEqual([
    0,
    expect.stringContaining(`Checked and written to stdout: 6 nodes of zxid 0x2, ${out.length} bytes`),
  ])
  await create(server, 'b')
  const wholeOnes: number[] = []
  for (let cut = 1; cut < 80; cut++) {
    writeFileSync(join(directory, 'cut'), out.subarray(0, -cut))
    await expect(openBackup(join(directory, 'cut'), null, directory, null, true), `${cut} bytes`).rejects.toThrow('no snapshot')
    if ((await openBackup(join(directory, 'cut'), null, directory).catch(() => null)) !== null) wholeOnes.push(cut)
  }
  const send = (bytes: Uint8Array) => start('restore', '-', '--yes', '--admin', server.adminUrl).end(bytes)
  // These bytes are a whole snapshot of an older format.
  expect(await send(out.subarray(0, -(wholeOnes[0] ?? 0)))).toMatchObject({
    code: 1,
    error: expect.stringContaining('last section'),
  })
  expect(await namesIn(server)).toBe('ab')
  expect(await send(out)).toMatchObject({ code: 0, error: '' })
  expect([await namesIn(server), readdirSync(join(directory, 'tmp'))]).toEqual(['a', []])
})

test('a second backup in the same file is refused', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await create(server, 'a')
  const first = await saveBackup(server, 'first')
  await create(server, 'b')
  const second = await saveBackup(server, 'second')
  const both = Buffer.concat([first, second])
  expect(await start('restore', '-', '--yes', '--admin', server.adminUrl).end(both)).toMatchObject({
    code: 1,
    error: expect.stringContaining('Another backup is appended'),
  })
  expect(await namesIn(server)).toBe('ab')
  for (const [bytes, code, warning] of [
    [Buffer.concat([gzipSync(first), gzipSync(second)]), 1, /Another backup is appended/],
    [Buffer.concat([first, gzipSync(second)]), 1, /Another backup is appended/],
    [Buffer.concat([first, Buffer.from('\n')]), 0, /^Warning: there are more bytes/],
    [gzipSync(first), 0, /^$/],
  ] as const) {
    writeFileSync(join(directory, 'file'), bytes)
    expect(await restore(server.adminUrl, join(directory, 'file'))).toMatchObject({
      code,
      error: expect.stringMatching(warning),
    })
  }
  expect(await namesIn(server)).toBe('a')
})

test.runIf(isPosix)('Ctrl-C at the question leaves no snapshot in the temporary folder', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await create(server, 'a')
  const { child } = start('restore', copyFiles(server, 'copy'), '--admin', server.adminUrl)
  const exit = once(child, 'exit')
  let text = ''
  await new Promise<void>((resolve) => child.stdout.on('data', (piece) => (text += piece).includes('[y/N]') && resolve()))
  expect(readdirSync(join(directory, 'tmp'))).toHaveLength(1)
  child.kill('SIGINT')
  expect([await exit, readdirSync(join(directory, 'tmp'))]).toEqual([[null, 'SIGINT'], []])
})

test.each([
  ['returns', 0, /^The restore was not confirmed: the connection to .* broke before its answer\n$/],
  ['stays away', 1, /unknown whether it was restored.*shows a line "Restored at"/],
] as const)('if the answer is lost and the server %s, the command says what is known', async (fate, code, message) => {
  await using server = await ServerFixture.start(UNLIMITED)
  await saveBackup(server, 'backup')
  await create(server, 'a')
  const proxy = createServer((near) => {
    const far = connect(Number(new URL(server.adminUrl).port), '127.0.0.1')
    let isUpload = false
    near.on('data', (bytes) => {
      isUpload ||= bytes.includes('POST /commands/restore')
    })
    near
      .on('error', () => {})
      .on('close', () => far.destroy())
      .pipe(far)
    far
      .on('error', () => {})
      .on('end', () => near.end())
      .on('data', (bytes) => {
        if (!isUpload) return void near.write(bytes)
        near.destroy()
        if (fate === 'stays away') proxy.close()
      })
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  const outcome = await restore(`127.0.0.1:${(proxy.address() as AddressInfo).port}`, 'backup').finally(() => proxy.close())
  expect(outcome).toMatchObject({ code, error: expect.stringMatching(message) })
  expect(await namesIn(server)).toBe('')
  expect((await restore(server.adminUrl, 'backup')).out).toMatch(/^ +Restored at 0x[0-9a-f]+$/m)
})

test('a backup of another cluster skips 1000 epochs, or as many as the option says', async () => {
  await using lost = await ServerFixture.start(UNLIMITED)
  await create(lost, 'a')
  await saveBackup(lost, 'backup')
  expect((await restore(lost.adminUrl, 'backup')).out).not.toContain('Skipped')
  await using fresh = await ServerFixture.start(UNLIMITED)
  expect((await restore(fresh.adminUrl, 'backup')).out).toContain('Skipped to epoch 1001,')
  expect((await restore(fresh.adminUrl, 'backup')).out).not.toContain('Skipped')
  expect((await restore(fresh.adminUrl, 'backup', '--skip-epochs', '5000')).out).toContain('Skipped to epoch 6002,')
  const { error } = await restore(fresh.adminUrl, 'backup', '--skip-epochs', '1e4')
  expect(error).toBe('--skip-epochs must be a whole number from 1000 to 1048576, not 1e4\n')
})

test('if the server stops serving between the question and the upload, the command says that nothing was restored', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await saveBackup(server, 'backup')
  const error = 'This ZooKeeper instance is not currently serving requests'
  const proxy = createHttpServer((request, response) => {
    const refuse = () => response.writeHead(503).end(JSON.stringify({ command: 'restore', error }))
    const headers = { authorization: request.headers.authorization ?? '' }
    if (request.method === 'POST') request.resume().on('end', refuse)
    else
      void fetch(server.adminUrl + request.url, { headers }).then(async (far) =>
        response.writeHead(far.status).end(await far.text()),
      )
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  const outcome = await restore(`127.0.0.1:${(proxy.address() as AddressInfo).port}`, 'backup').finally(() => proxy.close())
  expect(outcome).toMatchObject({ code: 1, error: expect.stringContaining(`The backup was not restored: ${error}`) })
})
