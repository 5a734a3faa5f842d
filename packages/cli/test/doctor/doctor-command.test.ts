import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readOwnFile } from '../../src/doctor/own-file.ts'
import { runCommand } from '../../src/run-command.ts'
import { FakeEnvironment } from '../fake-environment.ts'

async function doctor(...args: string[]): Promise<readonly [number, string]> {
  const environment = new FakeEnvironment({ ZOOCFGDIR: '/nowhere' })
  const exitCode = await runCommand(['doctor', ...args], environment)
  return [exitCode, environment.stdout + environment.stderr]
}

test.each([
  [['zk1:99999'], 'A server must be a host and its client port, as in zk1.example.org:2181, not zk1:99999'],
  [['http://zk1:2181'], 'A server must be a host and its client port, as in zk1.example.org:2181, not http://zk1:2181'],
  [['--admin', 'zk1'], '--admin must be the host and the admin port of a member, as in zk1.example.org:8080, not zk1'],
  [['zk1', '--admin', 'zk1:8080'], 'Name the members by their client ports or by their admin ports, not by both'],
  [[], 'No ensemble was given. Name a member, as in tskeeper doctor zk1.example.org:2181, or a file with --config'],
])('%j is refused with exit code 3', async (args, message) => {
  expect(await doctor(...args)).toEqual([3, `${message}\n`])
})

test('an invalid configuration file is reported with the reason', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'tskeeper-doctor-'))
  try {
    const path = join(folder, 'zoo.cfg')
    writeFileSync(path, 'clientPort=2181\n')
    const message = `A server cannot start with ${path}: dataDir is not set: name the directory`
    expect(await doctor('--config', path)).toEqual([3, expect.stringContaining(message)])
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

test('the configuration file is checked together with the flags of the environment', () => {
  const workingDirectory = mkdtempSync(join(tmpdir(), 'tskeeper-doctor-'))
  try {
    const path = join(workingDirectory, 'zoo.cfg')
    const line = 'zookeeper.sessionRequireClientSASLAuth=true'
    writeFileSync(path, `dataDir=data\nclientPort=2181\n${line}\n`)
    const errorWith = (flags: string) =>
      readOwnFile(path, { variables: { SERVER_JVMFLAGS: flags }, workingDirectory }).facts.error
    expect(errorWith('')).toContain('would have no effect')
    expect(errorWith(`-D${line}`)).toBeNull()
    expect(errorWith(`-D${line} -Dzookeeper.enforce.auth.enabled=yes`)).toContain('would count as false')
  } finally {
    rmSync(workingDirectory, { recursive: true, force: true })
  }
})

test('--help prints the usage and succeeds', async () => {
  const [exitCode, text] = await doctor('--help')
  expect([exitCode, text.split('\n', 1)[0]]).toEqual([
    0,
    'Usage: tskeeper doctor [HOST:PORT,...] [--admin HOST:ADMINPORT,...] [--config FILE] [--security] [--json]',
  ])
})
