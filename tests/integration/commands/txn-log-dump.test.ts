// Tests the tool that prints logs, with a log that has every kind of transaction.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { hexText } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { runTxnLogDump } from '../../../packages/cli/src/files/txn-log-dump.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

/** The tool's output for each log of a directory, line by line. */
async function dumpLogs(folder: string, ...flags: string[]): Promise<string[]> {
  const files = readdirSync(folder)
    .filter((name) => /^log\.[0-9a-f]+$/.test(name))
    .toSorted((left, right) => Number.parseInt(left.slice(4), 16) - Number.parseInt(right.slice(4), 16))
  const lines: string[] = []
  for (const file of files) {
    const environment = new FakeEnvironment({}, folder)
    expect(await runTxnLogDump([file, ...flags], environment)).toBe(0)
    expect(environment.stderr).toBe('')
    lines.push(...environment.stdout.split('\n'))
  }
  return lines
}

const zxidsOf = (lines: readonly string[]): number[] =>
  lines.flatMap((line) => (/ zxid 0x([0-9a-f]+) /.exec(line) ?? []).slice(1)).map((text) => Number.parseInt(text, 16))

test('the log tool lists each kind of transaction with its zxid', async () => {
  await using server = await ServerFixture.start({ extendedTypesEnabled: true })
  const client = await server.connect({ timeoutMs: 10_000 })
  await client.create('/my_test', 'testData')
  await client.create('/my_test').catch(() => undefined)
  await client.setData('/my_test', 'testDataV2')
  await client.createContainer('/box', '')
  await client.createTtl('/brief', 50_000, 'd')
  await client.setAcl('/brief', [{ perms: 31, scheme: 'world', id: 'anyone' }])
  await client.create('/e', null, RawCreateMode.ephemeral)
  await client.multi([
    { op: 'delete', path: '/brief' },
    { op: 'create', path: '/m' },
  ])
  await client.delete('/box')
  const session = hexText(client.sessionId)
  await client.close()
  await server.stop()
  const text = (await dumpLogs(server.dataFolder)).join('\n')
  const objects = (await dumpLogs(server.dataFolder, '--json')).filter((line) => line !== '').map((line) => JSON.parse(line))
  expect(objects).toHaveLength(11)
  expect(objects[3]).toMatchObject({ session, zxid: '0x4', type: 'setData', path: '/my_test', data: 'testDataV2', version: 1 })
  expect(objects[5]).toMatchObject({ ttl: 50_000, acl: [{ scheme: 'world', id: 'anyone', perms: 'cdrwa' }] })
  expect(objects[8]).toMatchObject({ type: 'multi', parts: [{ path: '/brief' }, { path: '/m' }] })
  const what = [
    ...text.matchAll(
      /^\d+\/\d+\/\d\d, \d+:\d\d:\d\d [AP]M \S+ session (0x[0-9a-f]+) cxid 0x[0-9a-f]+ zxid 0x([0-9a-f]+) ([^]*?)(?=\n\d+\/|\nEOF)/gm,
    ),
  ]
  expect(what.map(([, , zxid, payload]) => `${zxid} ${payload}`)).toEqual([
    '1 createSession 10000',
    "2 create /my_test,testData,[31,s{'world,'anyone}\n],false,1",
    '3 error -110',
    '4 setData /my_test,testDataV2,1',
    "5 createContainer /box,,[31,s{'world,'anyone}\n],2",
    "6 createTTL /brief,d,[31,s{'world,'anyone}\n],3,50000",
    "7 setACL '/brief,v{s{31,s{'world,'anyone}}},1",
    "8 create /e,,[31,s{'world,'anyone}\n],true,4",
    '9 multi delete:   /brief;create:   /m',
    "a delete '/box",
    "b closeSession v{'/e}",
  ])
  expect(new Set(what.map(([, owner]) => owner))).toEqual(new Set([session]))
  expect(text).toMatch(/^ZooKeeper Transactional Log File with dbid 0 txnlog format version 2\n/)
  expect(text).toMatch(/\nEOF reached after 11 txns\.\n$/)
})

test('zxids rise through the whole log, and their upper half with each new leader', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const first = await ensemble.whenServing()
  await (await ensemble.connect(first)).create('/one')
  await ensemble.stopServer(first)
  const second = await ensemble.whenServing()
  await (await ensemble.connect(second)).create('/two')
  await ensemble.stopServer(second)
  const lines = await dumpLogs(join(ensemble.dataDirectory(second), 'version-2'))
  const zxids = zxidsOf(lines)
  expect(zxids).toEqual([...new Set(zxids)].toSorted((left, right) => left - right))
  const epochOf = (path: string): number =>
    Math.floor((zxidsOf(lines.filter((line) => line.includes(` create ${path},`)))[0] ?? 0) / 2 ** 32)
  expect(epochOf('/one')).toBeGreaterThan(0)
  expect(epochOf('/two')).toBeGreaterThan(epochOf('/one'))
})

test('a missing file and a corrupted one each get their own error', async () => {
  const missing = new FakeEnvironment({}, '/')
  expect(await runTxnLogDump(['nowhere'], missing)).toBe(1)
  expect(missing.stderr).toBe("File doesn't exist or not readable: nowhere\n")
  const other = new FakeEnvironment({}, import.meta.dirname)
  expect(await runTxnLogDump(['txn-log-dump.test.ts'], other)).toBe(1)
  expect(other.stderr).toContain('the file does not begin with "ZKLG"')
})

test.each([['-v'], ['-dv'], ['--verbose', '-y'], ['-dump'], ['--']])(
  "Apache's flags %s lead to a dump, and -r does not",
  async (...flags) => {
    const dumping = new FakeEnvironment({}, '/')
    const repairing = new FakeEnvironment({}, '/')
    await runTxnLogDump([...flags, 'nowhere'], dumping)
    expect(dumping.stderr).toBe("File doesn't exist or not readable: nowhere\n")
    expect(await runTxnLogDump(['-r', ...flags, 'nowhere'], repairing)).toBe(1)
    expect(repairing.stdout).toContain('There is no repair mode')
  },
)
