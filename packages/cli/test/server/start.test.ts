import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { readLaunchSettings } from '../../src/command/launch-settings.ts'
import { start } from '../../src/server/start.ts'

let directory = ''

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'tskeeper-start-'))
  writeFileSync(join(directory, 'zoo.cfg'), `dataDir=${join(directory, 'data').replaceAll('\\', '/')}\n`)
})

afterEach(() => {
  rmSync(directory, { recursive: true, force: true })
})

/** The grace period never ends here, so a failing server is never mistaken for a started one. */
class PatientEnvironment extends FakeEnvironment {
  override async sleep(): Promise<void> {
    await new Promise<void>(() => {})
  }
}

test('a server that exits immediately is reported, and its PID file and output are kept', async () => {
  // An unknown Node option makes every start fail.
  const variables = {
    ZOOCFGDIR: directory,
    ZOO_LOG_DIR: join(directory, 'logs'),
    USER: 'u',
    HOSTNAME: 'h',
    NODE_FLAGS: '--no-such-option',
  }
  const environment = new PatientEnvironment(variables, directory)
  const settings = readLaunchSettings({ configDirectory: null, configFile: null }, environment)
  expect(await start(settings, environment)).toBe(1)
  const logFile = `${join(directory, 'logs')}/zookeeper-u-server-h.out`
  expect(environment.stdout).toBe('Starting zookeeper ... FAILED TO START\n')
  expect(environment.stderr).toBe(`The reason is in ${logFile}.\n`)
  expect(readFileSync(logFile, 'utf8')).toContain('--no-such-option')
  expect(existsSync(join(directory, 'data', 'zookeeper_server.pid'))).toBe(true)
})

test('a server that cannot be run at all is reported', async () => {
  writeFileSync(join(directory, 'file'), '')
  const environment = new PatientEnvironment({ ZOOCFGDIR: directory, ZOO_LOG_DIR: join(directory, 'file', 'logs') }, directory)
  const settings = readLaunchSettings({ configDirectory: null, configFile: null }, environment)
  expect(await start(settings, environment)).toBe(1)
  expect(environment.stdout).toBe('Starting zookeeper ... SERVER DID NOT START\n')
  expect(environment.stderr).toContain(`cannot create the directory ${join(directory, 'file', 'logs')}`)
})

test.runIf(process.platform !== 'win32').each([
  ['', 0o600],
  ['console.password=x', 0o640],
])("with %j in zoo.cfg, the log's mode becomes %d, so that only its owner can read a console token", async (line, mode) => {
  writeFileSync(join(directory, 'zoo.cfg'), `${line}\n`, { flag: 'a' })
  const logFile = join(directory, 'zookeeper-u-server-h.out')
  writeFileSync(logFile, '')
  chmodSync(logFile, 0o640)
  const variables = { ZOOCFGDIR: directory, ZOO_LOG_DIR: directory, USER: 'u', HOSTNAME: 'h', NODE_FLAGS: '--no-such-option' }
  const environment = new PatientEnvironment(variables, directory)
  await start(readLaunchSettings({ configDirectory: null, configFile: null }, environment), environment)
  expect(statSync(logFile).mode & 0o777).toBe(mode)
})

test.runIf(process.platform !== 'win32').each([
  ['new', 0],
  ['rotated', 65 * 1024 * 1024],
])('a %s log for a console token is private from its creation', async (_what, lengthBefore) => {
  const logFile = join(directory, 'zookeeper-u-server-h.out')
  if (lengthBefore > 0) {
    writeFileSync(logFile, '')
    chmodSync(logFile, 0o644)
    truncateSync(logFile, lengthBefore)
  }
  const umask = process.umask(0)
  onTestFinished(() => void process.umask(umask))
  const variables = { ZOOCFGDIR: directory, ZOO_LOG_DIR: directory, USER: 'u', HOSTNAME: 'h', NODE_FLAGS: '--no-such-option' }
  const environment = new PatientEnvironment(variables, directory)
  await start(readLaunchSettings({ configDirectory: null, configFile: null }, environment), environment)
  expect([statSync(logFile).mode & 0o777, existsSync(`${logFile}.old`)]).toEqual([0o600, lengthBefore > 0])
})
