// Replaces the members of an ensemble one by one while clients write: from the previous release to today's, and back.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { connect } from '@tskeeper/client'
import { generateDigest, SERVER_VERSION } from '@tskeeper/server/internal/tools'
import { expect, onTestFinished, test } from 'vitest'
import { judgeHistory } from '../../support/ensemble-history.ts'
import { EnsembleLoad, LOAD_ROOT } from '../../support/ensemble-load.ts'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { createServerDirectory, fourLetterWord, freePort, removeServerDirectory } from '../../support/server-process.ts'
import { seededDraws } from '../../support/test-seed.ts'
import { PREVIOUS, previousCheckout, REPOSITORY } from './previous-release.ts'

const MAX_BUFFER = 4 * 1024 * 1024
/** Larger than the default limit of `jute.maxbuffer`. */
const LARGE = new Uint8Array(3_000_000)
const MEMBERS = [{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }] as const

/** Resolves with the error code, or with `written`. */
async function write(ensemble: ProcessEnsemble, id: number, data: Uint8Array): Promise<unknown> {
  await using zk = await connect(`127.0.0.1:${ensemble.portsOf(id).client}`, { maxPacketBytes: MAX_BUFFER })
  return await zk.put('/large', data).then(
    () => 'written',
    (error: { code: unknown }) => error.code,
  )
}

/** A member refuses large writes until the others have announced their limits. */
const patiently = { timeout: 30_000, interval: 200 }

// With the leader last, each release leads followers of the other one.
test.each(['last', 'first'])('up and back, the leader %s: no write is lost, and large writes keep working', async (leader) => {
  const checkouts = new Map([1, 2, 3].map((id) => [id, previousCheckout()]))
  const options = { config: { 'jute.maxbuffer': MAX_BUFFER }, checkout: (id: number) => checkouts.get(id) }
  await using ensemble = await ProcessEnsemble.start(MEMBERS, options)
  const load = await EnsembleLoad.start({
    ports: ensemble.clientPorts,
    writers: 4,
    sessionTimeoutMs: 10_000,
    pauseMs: 20,
    random: seededDraws(),
  })
  try {
    for (const checkout of [REPOSITORY, previousCheckout()]) {
      const leaderId = await ensemble.whenServing()
      const followers = ensemble.ids.filter((id) => id !== leaderId)
      for (const id of leader === 'last' ? [...followers, leaderId] : [leaderId, ...followers]) {
        await ensemble.stop(id)
        await ensemble.whenServing()
        await load.untilMore(20)
        checkouts.set(id, checkout)
        await ensemble.launch(id)
        await ensemble.whenServing()
        const status = await fourLetterWord(ensemble.portsOf(id).client, 'srvr')
        expect(status).toContain(`tskeeper.${checkout === REPOSITORY ? SERVER_VERSION : PREVIOUS.version},`)
        await load.untilMore(20)
        for (const each of ensemble.ids) await expect.poll(() => write(ensemble, each, LARGE), patiently).toBe('written')
      }
    }
  } finally {
    await load.stop()
  }
  // Shrink the node, because the client that compares the trees cannot read large data.
  expect(await write(ensemble, 1, new Uint8Array(1))).toBe('written')
  // On an overloaded machine, an election can close the connections that read the trees.
  const tree = await ensemble.readWhenServing('the trees are read', () => ensemble.checkTrees().then(() => ensemble.tree(1)))
  const { violations, lost, acknowledged } = judgeHistory(load.history, LOAD_ROOT, tree)
  console.log(`the leader ${leader}: ${acknowledged} writes acknowledged, ${lost} lost`)
  expect({ violations, lost }).toEqual({ violations: [], lost: 0 })
})

test('a follower of the previous release joins a winner whose disk is slow at its first attempt', async () => {
  const preload = `--require ${JSON.stringify(join(import.meta.dirname, 'slow-syncs.cjs'))}`
  const checkout = previousCheckout()
  await using ensemble = await ProcessEnsemble.plan(MEMBERS, {
    config: { tickTime: 2000 },
    environment: (id) => (id === 3 ? { NODE_OPTIONS: preload } : {}),
    checkout: (id) => (id === 3 ? REPOSITORY : checkout),
  })
  await Promise.all([ensemble.launch(3), ensemble.launch(2)])

  expect(await ensemble.whenServing()).toBe(3)
  expect(ensemble.process(2).log().split('FOLLOWING in epoch 1,')[0]).not.toMatch(/FOLLOWING is over/)
  await expect.poll(() => write(ensemble, 2, new Uint8Array(1)), patiently).toBe('written')
})

test("each release's status and doctor find the admin ports of a mixed ensemble, and name its releases", async () => {
  const adminPorts = await Promise.all(MEMBERS.map(() => freePort()))
  await using ensemble = await ProcessEnsemble.start(MEMBERS, {
    config: { 'admin.enableServer': 'true', 'admin.serverAddress': '127.0.0.1' },
    memberConfig: (id) => ({ 'admin.serverPort': adminPorts[id - 1] ?? 0 }),
    checkout: (id) => (id === 1 ? previousCheckout() : REPOSITORY),
  })
  const servers = ensemble.clientPorts.map((port) => `127.0.0.1:${port}`).join()
  for (const checkout of [previousCheckout(), REPOSITORY]) {
    const program = join(checkout, 'packages/cli/dist/bundle/main.js')
    const ask = (...words: string[]): unknown =>
      JSON.parse(spawnSync(process.execPath, [program, ...words, '--json', '--server', servers], { encoding: 'utf8' }).stdout)
    expect(ask('status', '--wait')).toMatchObject({
      hasQuorum: true,
      members: [PREVIOUS.version, SERVER_VERSION, SERVER_VERSION].map((version) => ({ release: `tskeeper ${version}` })),
    })
    const problem = expect.stringContaining(`${PREVIOUS.version} (server 1); tskeeper ${SERVER_VERSION} (server 2, server 3)`)
    expect(ask('doctor')).toMatchObject({
      members: MEMBERS.map(() => ({ isExamined: true })),
      findings: expect.arrayContaining([expect.objectContaining({ severity: 'note', problem })]),
      unchecked: [],
    })
  }
})

test('before the upgrade, doctor warns that a closed node will stop a backup job without credentials', async () => {
  const adminPorts = await Promise.all(MEMBERS.map(() => freePort()))
  await using ensemble = await ProcessEnsemble.start(MEMBERS, {
    config: { 'admin.enableServer': 'true', 'admin.serverAddress': '127.0.0.1' },
    memberConfig: (id) => ({ 'admin.serverPort': adminPorts[id - 1] ?? 0 }),
    checkout: previousCheckout,
  })
  const server = `127.0.0.1:${ensemble.portsOf(1).client}`
  const env = { ...process.env }
  const findings = (...options: string[]): unknown[] => {
    const words = [
      join(REPOSITORY, 'packages/cli/dist/bundle/main.js'),
      'doctor',
      '--json',
      ...(options.length > 0 ? options : [server]),
    ]
    const report = JSON.parse(spawnSync(process.execPath, words, { encoding: 'utf8', env }).stdout)
    return report.findings.filter(({ check }: { check: string }) => check === 'backups after the upgrade')
  }
  await using zk = await connect(server)
  await zk.create('/app')
  expect(findings()).toEqual([])
  // Commands do not count 0.0.0.0 as loopback.
  const remote = `0.0.0.0:${adminPorts[0]}`
  const authority = ['--ca', join(REPOSITORY, 'tests/support/golden/tls/authority.pem')]
  expect(findings('--admin', remote, ...authority)).toContainEqual(
    expect.objectContaining({ severity: 'warning', remedy: expect.stringContaining(`--admin http://${remote}`) }),
  )
  const isOfTls = expect.objectContaining({ problem: expect.stringContaining('TLS settings will fail') })
  env['BACKUP_OPTIONS'] = ''
  expect(findings('--admin', remote, ...authority)).toContainEqual(isOfTls)
  env['BACKUP_OPTIONS'] = `--admin http://${remote}`
  expect(findings('--admin', remote, ...authority)).not.toContainEqual(isOfTls)
  await zk.create('/app/closed', '', { acl: [{ scheme: 'ip', id: '192.0.2.1', perms: 31 }] })
  expect(findings()).toMatchObject([{ severity: 'warning', problem: expect.stringContaining('may not read /app/closed') }])
  expect(findings()).toMatchObject([{ remedy: expect.stringContaining(`tskeeper shell --server ${server} setAcl / `) }])
})

test("before the upgrade, doctor checks the job's own login, and lists no wide parent", async () => {
  const adminPorts = await Promise.all(MEMBERS.map(() => freePort()))
  await using ensemble = await ProcessEnsemble.start(MEMBERS, {
    config: {
      'admin.enableServer': 'true',
      'admin.serverAddress': '127.0.0.1',
      'DigestAuthenticationProvider.superDigest': generateDigest('super:pw'),
    },
    memberConfig: (id) => ({ 'admin.serverPort': adminPorts[id - 1] ?? 0 }),
    checkout: previousCheckout,
  })
  const server = `127.0.0.1:${ensemble.portsOf(1).client}`
  const problems = async (login: string): Promise<string> => {
    await zk.sync()
    const words = [join(REPOSITORY, 'packages/cli/dist/bundle/main.js'), 'doctor', '--json', server]
    const env = { ...process.env, TSKEEPER_AUTH: `digest ${login}` }
    const { findings } = JSON.parse(spawnSync(process.execPath, words, { encoding: 'utf8', env }).stdout)
    return findings.map(({ severity, problem }: Record<string, string>) => `${severity}: ${problem}`).join('\n')
  }
  const of = (login: string) => ({ scheme: 'digest', id: generateDigest(login), perms: 31 })
  const world = (perms: number) => ({ scheme: 'world', id: 'anyone', perms })
  const refused = /^warning: .* with this login will be refused, because it may not read (\S+)/m
  const deniedTo = async (login: string) => refused.exec(await problems(login))?.[1]
  await using zk = await connect(server)
  await zk.create('/app', '', { acl: [world(1), of('app:pw')] })
  expect(await deniedTo('app:pw')).toBeUndefined()
  expect(await deniedTo('super:wrong')).toBe('/app')
  await zk.create('/kafka', '', { acl: [of('kafka:pw')] })
  expect(await deniedTo('app:pw')).toBe('/kafka')
  expect(await deniedTo('super:pw')).toBeUndefined()
  await zk.setAcl('/', [world(31), of('app:pw')])
  expect(await deniedTo('app:pw')).toBeUndefined()
  expect(await deniedTo('kafka:pw')).toBe('/app')

  // The names take more than 1 MB, so the server would report a listing.
  await zk.create('/wide')
  for (let batch = 0; batch < 10; batch++)
    await Promise.all(Array.from({ length: 510 }, (_, at) => zk.create(`/wide/${batch}-${at}-${'x'.repeat(250)}`)))
  expect(await problems('super:pw')).toContain('note: Only a part of the tree was searched')
  expect(await problems('super:pw')).not.toContain('has listed')
})

test.each([
  ['world:anyone:cdrwa,digest:app:aGFzaA==:cdrwa', []],
  ['world:anyone:r,digest:app:aGFzaA==:cdrwa', ['backup', 'restore']],
  ['world:anyone:ra,digest:app:aGFzaA==:cdrwa', ['restore']],
  ['world:anyone:r,ip:192.0.2.1:cdrwa', ['restore']],
  ['world:anyone:cdwa', ['backup', 'restore']],
])('doctor predicts what the upgraded server refuses with a node of %s: %j', async (text, refused) => {
  const adminPorts = await Promise.all(MEMBERS.map(() => freePort()))
  let checkout = previousCheckout()
  await using ensemble = await ProcessEnsemble.start(MEMBERS, {
    config: {
      'admin.enableServer': 'true',
      'admin.serverAddress': '127.0.0.1',
      'admin.rateLimiterIntervalInMS': 0,
    },
    memberConfig: (id) => ({ 'admin.serverPort': adminPorts[id - 1] ?? 0 }),
    checkout: () => checkout,
  })
  const server = `127.0.0.1:${ensemble.portsOf(1).client}`
  const directory = createServerDirectory('upgrade-backups')
  onTestFinished(() => removeServerDirectory(directory))
  const run = (...words: string[]) =>
    spawnSync(process.execPath, [join(REPOSITORY, 'packages/cli/dist/bundle/main.js'), ...words, '--server', server], {
      encoding: 'utf8',
      cwd: directory,
    })
  expect(run('create', '/node', 'x', text)).toMatchObject({ status: 0 })
  expect(run('backup', 'old.snap')).toMatchObject({ status: 0 })
  const { findings } = JSON.parse(run('doctor', '--json').stdout) as { findings: { check: string; problem: string }[] }
  const problems = findings.flatMap(({ check, problem }) => (check === 'backups after the upgrade' ? problem : [])).join()
  expect(['backup', 'restore'].filter((command) => problems.includes(command))).toEqual(refused)

  await Promise.all(ensemble.ids.map((id) => ensemble.stop(id)))
  checkout = REPOSITORY
  await Promise.all(ensemble.ids.map((id) => ensemble.launch(id)))
  await ensemble.whenServing()
  const results = { backup: run('backup', 'new.snap'), restore: run('restore', 'old.snap', '--yes') }
  for (const [command, result] of Object.entries(results))
    expect(result).toMatchObject(
      refused.includes(command) ? { status: 1, stderr: expect.stringContaining('setAcl / ') } : { status: 0 },
    )
})
