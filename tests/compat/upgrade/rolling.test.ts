// Replaces the members of an ensemble one by one while clients write: from the previous release to today's, and back.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { connect } from '@tskeeper/client'
import { programOf } from '@tskeeper/harness/server-setup'
import { generateDigest, SERVER_VERSION } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import { judgeHistory } from '../../support/ensemble-history.ts'
import { EnsembleLoad, LOAD_ROOT } from '../../support/ensemble-load.ts'
import { JAAS_LOGIN, PASSWORD_LOGIN, writeMemberLoginFile } from '../../support/member-login.ts'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { fourLetterWord, freePort } from '../../support/server-process.ts'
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
    const program = programOf(checkout)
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

test("members with quorum.auth.password are downgraded one by one, each with the manual's JAAS file", async () => {
  const downgraded = new Map<number, Record<string, string>>()
  await using ensemble = await ProcessEnsemble.start(MEMBERS, {
    checkout: (id) => (downgraded.has(id) ? previousCheckout() : REPOSITORY),
    memberConfig: (id) => (downgraded.has(id) ? JAAS_LOGIN : PASSWORD_LOGIN),
    systemProperties: (id) => downgraded.get(id) ?? {},
  })
  for (const id of ensemble.ids) {
    await ensemble.stop(id)
    await ensemble.whenServing()
    downgraded.set(id, writeMemberLoginFile(ensemble.directory))
    ensemble.renewConfig(id)
    await ensemble.launch(id)
    await ensemble.whenServing()
    expect(await fourLetterWord(ensemble.portsOf(id).client, 'srvr')).toContain(`tskeeper.${PREVIOUS.version},`)
    await expect.poll(() => write(ensemble, id, Uint8Array.of(id)), patiently).toBe('written')
  }
})

test('before the upgrade, doctor warns of a backup job that will be refused', async () => {
  const adminPorts = await Promise.all(MEMBERS.map(() => freePort()))
  await using ensemble = await ProcessEnsemble.start(MEMBERS, {
    config: {
      'DigestAuthenticationProvider.superDigest': generateDigest('super:pw'),
      'admin.enableServer': 'true',
      'admin.serverAddress': '127.0.0.1',
    },
    memberConfig: (id) => ({ 'admin.serverPort': adminPorts[id - 1] ?? 0 }),
    checkout: previousCheckout,
  })
  const server = `127.0.0.1:${ensemble.portsOf(1).client}`
  await using zk = await connect(server)
  const only = (login: string) => [{ scheme: 'digest', id: generateDigest(login), perms: 31 }]
  await zk.create('/app', '', { acl: only('app:pw') })
  await zk.setAcl('/', only('job:pw'))
  const findingsOf = (login: string): unknown => {
    const words = [programOf(REPOSITORY), 'doctor', '--json', '--auth', `digest ${login}`, server]
    const { findings } = JSON.parse(spawnSync(process.execPath, words, { encoding: 'utf8' }).stdout)
    return findings.filter(({ check }: { check: string }) => check === 'backups')
  }
  expect(findingsOf('job:pw')).toMatchObject([{ severity: 'warning', problem: expect.stringContaining('may not read /app') }])
  expect(findingsOf('super:pw')).toEqual([])
})
