// `tskeeper doctor` against ensembles in this process, with faults that were planted.

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@tskeeper/client'
import { CREATOR_ALL_ACL, READ_ACL } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { fourLetterWord } from '../../support/server-process.ts'
import { ADMIN as WITH_ADMIN_PORT } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const ADMIN = { ...WITH_ADMIN_PORT, 'autopurge.purgeInterval': 1 }

interface Report {
  readonly leaderId: number | null
  readonly members: readonly { readonly id: number; readonly isExamined: boolean }[]
  readonly findings: readonly { readonly check: string; readonly severity: string; readonly problem: string }[]
}

async function examine(...args: string[]): Promise<{ readonly exitCode: number; readonly report: Report }> {
  const environment = new FakeEnvironment()
  const exitCode = await runCommand(['doctor', ...args, '--json'], environment)
  return { exitCode, report: JSON.parse(environment.stdout) }
}

/** The findings that depend on the test machine's disks and memory. */
const OF_THE_MACHINE = ['room on disks', 'speed of disks', 'memory and open files']

function found({ findings }: Report): readonly string[] {
  return findings.filter(({ check }) => !OF_THE_MACHINE.includes(check)).map(({ check, severity }) => `${severity}: ${check}`)
}

test('a healthy ensemble has no findings, however its members are specified', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN, tellsClientPorts: true })
  const { report } = await examine('--admin', ensemble.ids.map((id) => ensemble.adminUrl(id)).join(','))
  expect(found(report)).toEqual([])
  expect(report.members).toMatchObject([1, 2, 3].map((id) => ({ id, isExamined: true })))
  // One member lists the others, and each announces its admin port, which is random in this test.
  for (const named of [['--admin', ensemble.adminUrl(2)], [`127.0.0.1:${ensemble.clientPort(3)}`]]) {
    const { report: fromOne } = await examine(...named)
    expect(fromOne.members).toMatchObject([1, 2, 3].map((id) => ({ id, isExamined: true })))
    expect(found(fromOne)).toEqual([])
  }
})

test('the report names the leader, and a note about autopurge leaves the exit code alone', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: WITH_ADMIN_PORT, tellsClientPorts: true })
  const leader = await ensemble.whenServing()
  const environment = new FakeEnvironment({ TSKEEPER_SERVER: `127.0.0.1:${ensemble.clientPort(1)}/app` })
  await runCommand(['doctor'], environment)
  expect(environment.stdout).toContain(`Asked: servers 1, 2 and 3\nLeader: server ${leader}\n`)
  expect(environment.stdout).toContain('note     autopurge is off on servers 1, 2 and 3.')
  const { report } = await examine('-server', `127.0.0.1:${ensemble.clientPort(2)}`)
  expect([report.leaderId, found(report)]).toEqual([leader, ['note: purging']])
})

test('the text shows the title of a check, and JSON its name', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const environment = new FakeEnvironment()
  await runCommand(['doctor', '--admin', server.adminUrl], environment)
  expect(environment.stdout).toMatch(/^ok .*background tasks.*corrupt files/m)
  const { report } = await examine('--admin', server.adminUrl)
  expect(report).toMatchObject({ passed: expect.arrayContaining(['side jobs', 'damaged files']) })
})

test('a member at maxCnxns is an error that names the limit', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, maxCnxns: 2 })
  await server.connect()
  await server.connect()
  const { exitCode, report } = await examine('--admin', server.adminUrl)
  expect(exitCode).toBe(2)
  expect(report.findings).toContainEqual(
    expect.objectContaining({
      severity: 'error',
      problem: expect.stringContaining('has 2 of the 2 connections that maxCnxns allows'),
    }),
  )
})

test('planted faults are found: a different limit, a different member list, and data that was quarantined', async () => {
  await using ensemble = await EnsembleFixture.prepare(3, { properties: ADMIN, tellsClientPorts: true })
  const folder = join(ensemble.dataDirectory(2), 'set-aside', '20261222-122501-refused', 'version-2')
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'snapshot.0'), '')
  await Promise.all([
    ensemble.startServer(1),
    ensemble.startServer(2, { 'jute.maxbuffer': 2_000_000 }),
    ensemble.startServer(3, { 'server.4': '127.0.0.1:1:2:observer' }),
  ])
  await ensemble.whenServing()
  const { exitCode, report } = await examine('--admin', ensemble.ids.map((id) => ensemble.adminUrl(id)).join(','))
  expect(exitCode).toBe(2)
  expect(found(report)).toEqual(['error: members', 'warning: limits', 'note: history set aside'])
})

test('without a quorum the remaining member says which members it waits for, and the report lists those that are down', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN, tellsClientPorts: true })
  await ensemble.stopServer(2)
  const oneLess = await examine('--admin', `${ensemble.adminUrl(1)},${ensemble.adminUrl(3)}`)
  expect(found(oneLess.report)).toEqual(['warning: quorum'])
  await ensemble.stopServer(3)
  await ensemble.eventually('server 1 has no leader', async () =>
    (await fetch(`${ensemble.adminUrl(1)}/health/ready`)).status === 503 ? true : null,
  )
  const { exitCode, report } = await examine('--admin', ensemble.adminUrl(1))
  expect(exitCode).toBe(2)
  expect(report.findings[0]?.problem).toMatch(
    /^The ensemble has no quorum: it misses servers 1, 2 and 3 of 3 voters\.\nServer 1 .*\nServer 2 .*connection refused\.\nServer 3 .*connection refused\.$/,
  )
})

test('--security lists the open items of the checklist until they are closed, and writes nothing', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN, tellsClientPorts: true })
  const leader = await ensemble.whenServing()
  const openNodes = async (): Promise<readonly string[]> => {
    const { report } = await examine('--admin', ensemble.adminUrl(leader), '--security')
    return found(report).filter((finding) => /root|quotas$/.test(finding) && finding.startsWith('warning'))
  }
  const zxid = async (): Promise<unknown> => /Zxid: \S+/.exec(await fourLetterWord(ensemble.clientPort(leader), 'srvr'))?.[0]
  const before = await zxid()
  expect(await openNodes()).toEqual(['warning: security: root', 'warning: security: quotas'])
  expect(before).toMatch(/^Zxid: 0x/)
  expect(await zxid()).toBe(before)
  await using admin = await connect(`127.0.0.1:${ensemble.clientPort(leader)}`, {
    auth: [{ scheme: 'digest', auth: 'admin:pw' }],
  })
  await admin.create('/zookeeper/quota/app', null)
  for (const path of ['/', '/zookeeper', '/zookeeper/quota']) await admin.setAcl(path, CREATOR_ALL_ACL)
  expect(await openNodes()).toEqual(['warning: security: quotas'])
  await admin.setAcl('/zookeeper/quota/app', [...CREATOR_ALL_ACL, ...READ_ACL])
  expect(await openNodes()).toEqual(['warning: security: quotas'])
  await admin.setAcl('/zookeeper/quota/app', CREATOR_ALL_ACL)
  expect(await openNodes()).toEqual([])
})

test('the log and the report name a list that is too long for the Java client, until it is shorter', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using client = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: 'admin:pw' }] })
  const problems = async (): Promise<string[]> => {
    const { report } = await examine('--admin', server.adminUrl)
    return report.findings.filter(({ check }) => check === 'long lists').map(({ problem }) => problem)
  }
  const child = (index: number): string => `/wide/${String(index).padEnd(60_000, 'x')}`
  await client.create('/wide', null)
  await Promise.all(Array.from({ length: 17 }, (_, index) => client.create(child(index), null)))
  await client.children('/wide')
  expect(await problems()).toEqual([])
  await client.create(child(17), null)
  await client.children('/wide')
  await client.children('/wide')
  expect(server.logger.lines.filter((line) => line.includes('/wide'))).toEqual([expect.stringContaining('A list of 18 children')])
  expect(await problems()).toEqual([expect.stringContaining('listed /wide, whose 18 children')])
  await client.setAcl('/wide', CREATOR_ALL_ACL)
  expect(await problems()).toEqual([expect.stringContaining('listed a closed node')])
  await client.delete(child(0))
  expect(await problems()).toEqual([])
})

test('the report names a backlog of TTL nodes, and the limit that causes it', async () => {
  const slow = { extendedTypesEnabled: true, 'znode.container.checkIntervalMs': 50, 'znode.container.maxPerMinute': 1 }
  await using server = await ServerFixture.start({ ...ADMIN, ...slow })
  await using client = await connect(`127.0.0.1:${server.port}`)
  const findings = async (): Promise<unknown> =>
    (await examine('--admin', server.adminUrl)).report.findings.filter(({ check }) => check === 'containers and TTL nodes')
  expect(await findings()).toEqual([])
  const transaction = client.transaction()
  for (let index = 0; index < 5; index++) transaction.create(`/brief-${index}`, '', { mode: 'ttl', ttlMs: 1 })
  await transaction.commit()
  await expect
    .poll(findings, { timeout: 10_000 })
    .toMatchObject([{ problem: expect.stringMatching(/^5 empty/), remedy: expect.stringContaining('maxPerMinute, which is 1,') }])
})
