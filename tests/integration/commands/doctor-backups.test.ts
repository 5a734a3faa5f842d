// Tests doctor's prediction of the backups that a server refuses.

import { connect } from '@tskeeper/client'
import { generateDigest } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import { Connector } from '../../../packages/cli/src/connect/connector.ts'
import { fetchBackupChecks } from '../../../packages/cli/src/doctor/checks/backups.ts'
import type { Finding } from '../../../packages/cli/src/doctor/finding.ts'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { exampleEnsembleInfo, exampleMember } from '../../../packages/cli/test/doctor/example-info.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { ADMIN } from '../admin-properties.ts'
import { HOST, ServerFixture } from '../server-fixture.ts'

const OPEN = 'world:anyone:cdrwa'
const HERE = 'ip:127.0.0.0/8:cdrwa'
const [APP, JOB] = ['app:pw', 'job:pw'].map((login) => `digest:${generateDigest(login)}:cdrwa`) as [string, string]

async function start(root: string, node: string, properties = {}) {
  const server = await ServerFixture.start({
    ...ADMIN,
    'admin.rateLimiterIntervalInMS': 0,
    'DigestAuthenticationProvider.superDigest': generateDigest('super:pw'),
    ...properties,
  })
  const address = `${HOST}:${server.port}`
  const variablesOf = (login: string | null) => (login === null ? {} : { TSKEEPER_AUTH: `digest ${login}` })
  const run = async (login: string | null, ...words: string[]): Promise<{ status: number; stdout: string }> => {
    const environment = new FakeEnvironment({ TSKEEPER_SERVER: address, ...variablesOf(login) }, server.directory)
    return { status: await runCommand(words, environment), stdout: environment.stdout }
  }
  expect(await run('super:pw', 'create', '-p', '/app/node', 'x')).toMatchObject({ status: 0 })
  for (const [path, acl] of Object.entries({ '/app/node': node, '/': root }))
    expect(await run('super:pw', 'shell', 'setAcl', path, acl)).toMatchObject({ status: 0 })
  return {
    server,
    address,
    run,
    async findings(login: string | null): Promise<Finding[]> {
      const { findings } = JSON.parse((await run(login, 'doctor', '--json')).stdout)
      return findings.filter(({ check }: { check: string }) => check === 'backups')
    },
    /** The findings if the survey takes the server for another release, which gives no forecast. */
    async findingsAs(version: string, login: string | null, hasAdmin = true): Promise<readonly Finding[]> {
      const admin = hasAdmin ? new URL(`${server.adminUrl}/commands`) : null
      const endpoint = { id: 1, client: { host: HOST, port: server.port }, admin }
      const info = exampleEnsembleInfo([exampleMember(1, { address, endpoint }, { version })])
      const checks = await fetchBackupChecks(info, await Connector.open({}, new FakeEnvironment(variablesOf(login))))
      return checks.flatMap((check) => check.run(info))
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  }
}

test.each<[string, string, string | null, Finding['severity'] | null]>([
  [OPEN, OPEN, null, null],
  [OPEN, `${OPEN},${APP}`, null, null],
  [OPEN, `world:anyone:ra,${APP}`, null, null],
  [OPEN, 'world:anyone:r,ip:192.0.2.1:cdrwa', null, null],
  [OPEN, `world:anyone:r,${APP}`, null, 'note'],
  [OPEN, 'world:anyone:cdwa', null, 'note'],
  [`${OPEN},${HERE}`, APP, null, 'warning'],
  [HERE, APP, null, 'warning'],
  [HERE, `${APP},${HERE}`, null, null],
  [OPEN, APP, 'app:pw', null],
  [OPEN, APP, 'job:pw', 'note'],
  [`${OPEN},${JOB}`, APP, 'job:pw', 'warning'],
  [`${OPEN},${JOB}`, APP, 'monitor:pw', 'note'],
  [`${OPEN},ip:192.0.2.1:cdrwa`, APP, null, 'note'],
  [OPEN, APP, 'super:wrong', 'warning'],
  [JOB, OPEN, 'job:pw', null],
  [JOB, APP, 'job:pw', 'warning'],
  [JOB, `world:anyone:r,${APP}`, 'job:pw', 'warning'],
  [JOB, `${APP},${JOB}`, 'job:pw', null],
  [JOB, APP, 'super:pw', null],
  [`world:anyone:r,${JOB}`, OPEN, 'job:wrong', 'warning'],
  ['world:anyone:r', APP, 'super:wrong', 'warning'],
  ['world:anyone:r', APP, 'app:pw', 'note'],
])('doctor reports exactly the refused backups: root %s, node %s, login %s', async (root, node, login, severity) => {
  await using stage = await start(root, node)
  const expected = severity === null ? [] : [{ severity, problem: expect.stringContaining('will be refused') }]
  expect(await stage.findings(login)).toMatchObject(expected)
  expect(await stage.findingsAs('3.9.5-tskeeper.0.10.0', login)).toMatchObject(expected)
  expect(await stage.run(login, 'backup', 'new.snap')).toMatchObject({ status: severity === null ? 0 : 1 })
})

test.each([
  ['3.9.4', 'job:pw', true, 'warning'],
  ['3.10.0', 'job:pw', true, 'warning'],
  ['3.9.4', 'job:pw', false, 'note'],
  ['3.9.4', null, true, 'note'],
  ['3.8.4', 'job:pw', true, 'note'],
  ['3.8.4', null, true, 'note'],
])("with Apache's %s, the login %s and an admin port (%s), a refusal is a %s", async (version, login, hasAdmin, severity) => {
  await using stage = await start(OPEN, APP)
  expect(await stage.findingsAs(`${version}-7246445ec281f3dbf53dc54e970c914f39713903`, login, hasAdmin)).toMatchObject([
    {
      severity,
      problem: expect.stringMatching(/^After a switch to tskeeper, .* may not read \/app\/node/),
      remedy: expect.stringContaining('superDigest'),
    },
  ])
})

test("without credentials, doctor says nothing of a closed root, except before an upgrade if it names a job's user", async () => {
  for (const root of ['world:anyone:r', `world:anyone:r,${JOB}`, JOB]) {
    await using stage = await start(root, APP)
    expect(await stage.findings(null)).toEqual([])
    const expected = root.includes(JOB) ? [{ severity: 'note', isUnchecked: true }] : []
    expect(await stage.findingsAs('3.9.5-tskeeper.0.10.0', null)).toMatchObject(expected)
  }
})

test('with skipACL no node stops a backup, even if the server does not report the setting', async () => {
  await using stage = await start(OPEN, APP, { skipACL: 'yes' })
  expect([await stage.findings('job:pw'), await stage.findingsAs('3.9.4-0', 'job:pw')]).toEqual([[], []])
})

test('without snapshots, doctor neither warns of a backup nor approves its credentials', async () => {
  await using stage = await start(JOB, APP, { 'admin.snapshot.enabled': 'false' })
  for (const login of ['job:pw', 'super:pw']) {
    expect((await stage.run(login, 'doctor')).stdout).not.toMatch(/backup (credentials|with)/)
    expect(await stage.findingsAs('3.9.5-tskeeper.0.10.0', login)).toEqual([])
  }
  await using enabled = await start(JOB, APP)
  expect(await enabled.findingsAs('3.9.5-tskeeper.0.10.0', 'job:pw', false)).toEqual([])
})

test('doctor lists no wide parent, and asks the server about the nodes below it', async () => {
  await using stage = await start(`${OPEN},${JOB}`, OPEN)
  await using zk = await connect(stage.address)
  // The names take more than 1 MB, so the server would report a listing.
  for (let batch = 0; batch < 10; batch++)
    await Promise.all(Array.from({ length: 510 }, (_, at) => zk.create(`/app/${batch}-${at}-${'x'.repeat(250)}`)))
  expect(await stage.findings('job:pw')).toEqual([])
  await stage.run('super:pw', 'shell', 'setAcl', '/app/node', APP)
  const refused = [{ severity: 'warning', problem: expect.stringContaining('refused') }]
  expect(await stage.findings('job:pw')).toMatchObject(refused)
  expect(await stage.findingsAs('3.9.5-tskeeper.0.11.0', 'job:pw')).toMatchObject(refused)
  for (const [login, severity] of Object.entries({ 'job:pw': 'warning', 'monitor:pw': 'note' }))
    expect(await stage.findingsAs('3.9.5-tskeeper.0.10.0', login)).toMatchObject([
      { severity, problem: expect.stringContaining('Only a part'), remedy: expect.stringContaining('superDigest') },
    ])
  expect(await (await fetch(`${stage.server.adminUrl}/commands/diagnosis`)).json()).toMatchObject({ oversized_lists: [] })
})
