// Tests the files that the launchers leave for their next start: process ids, which may be outdated, and the log of the last run.

import { spawn } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, expect, test } from 'vitest'
import { makeInstallation } from '../../support/installation.ts'
import { freePort } from '../../support/server-process.ts'
import { LauncherStage, PATIENCE_MS } from './launcher-stage.ts'

const INSTALLATION = makeInstallation()

afterAll(() => rmSync(INSTALLATION, { recursive: true, force: true }))

test('a process id that now belongs to another program is not taken for the server', { timeout: PATIENCE_MS }, async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  const other = stage.keep(spawn('sleep', ['60']))
  mkdirSync(stage.dataDir)
  writeFileSync(stage.pidFile, String(other.pid))
  expect(await stage.run('zkServer.sh', ['stop', stage.config])).toMatchObject({
    exitCode: 0,
    stdout: expect.stringContaining(`process ${other.pid} in ${stage.pidFile} is another program now`),
  })
  writeFileSync(stage.pidFile, String(other.pid))
  expect(await stage.run('zkServer.sh', ['start', stage.config])).toMatchObject({ exitCode: 0 })
  await stage.untilStatus(/Mode: standalone/)
  expect(Number(readFileSync(stage.pidFile, 'utf8'))).not.toBe(other.pid)
  expect(await stage.run('zkServer.sh', ['start', stage.config])).toMatchObject({
    exitCode: 1,
    stdout: expect.stringContaining('already running'),
  })
  expect(other.exitCode ?? other.signalCode).toBeNull()
})

test('a process id that now belongs to another server on this machine is not taken for this one', {
  timeout: PATIENCE_MS,
}, async () => {
  await using one = await LauncherStage.open(INSTALLATION)
  await using two = await LauncherStage.open(INSTALLATION)
  await one.run('zkServer.sh', ['start', one.config])
  mkdirSync(two.dataDir)
  writeFileSync(two.pidFile, readFileSync(one.pidFile))
  await two.run('zkServer.sh', ['stop', two.config])
  await one.untilStatus(/Mode: standalone/)
})

test('the log is appended to that of the last run, even after another program has truncated it', {
  timeout: PATIENCE_MS,
}, async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  await stage.run('zkServer.sh', ['start', stage.config])
  await stage.untilStatus(/Mode: standalone/)
  const [name = ''] = readdirSync(stage.logDirectory)
  expect(stage.log(name)).toMatch(
    /Server environment:zookeeper\.version=3\.9\.5-tskeeper\.[\s\S]*binding to port \/127\.0\.0\.1:\d+\n/,
  )
  truncateSync(join(stage.logDirectory, name), 0)
  await stage.run('zkServer.sh', ['restart', stage.config])
  await stage.untilStatus(/Mode: standalone/)
  expect(stage.log(name)).toMatch(/^\d{4}-[^\0]* - Stopped\n[^\0]*PrepRequestProcessor \(sid:0\) started/)

  // Without other software for logs, the log must not grow without limit.
  await stage.run('zkServer.sh', ['stop', stage.config])
  truncateSync(join(stage.logDirectory, name), 2 ** 27)
  await stage.run('zkServer.sh', ['start', stage.config])
  expect(readdirSync(stage.logDirectory).toSorted()).toEqual([name, `${name}.old`])
  expect(statSync(join(stage.logDirectory, name)).size).toBeLessThan(2 ** 20)
})

test('asking for help starts nothing', async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  expect(await stage.run('tskeeper', ['serve', '--help'])).toMatchObject({
    exitCode: 0,
    stdout: expect.stringMatching(/^Usage: tskeeper serve CONFIG\n/),
    stderr: '',
  })
  expect(await stage.run('tskeeper', ['server', 'start', '--help'])).toMatchObject({
    exitCode: 0,
    stdout: expect.stringMatching(/^Usage: tskeeper server /),
  })
  expect((await stage.run('zkServer.sh', ['start', '-h'], { ZOOCFGDIR: stage.directory })).stderr).toContain('Usage: ')
  expect(readdirSync(stage.directory)).toEqual(['zoo.cfg'])
})

test('a port that the configuration uses twice is not blamed on another process', async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  const port = await freePort()
  stage.writeConfig({
    clientPort: port,
    clientPortAddress: '127.0.0.1',
    'admin.enableServer': 'true',
    'admin.serverAddress': '127.0.0.1',
    'admin.serverPort': port,
  })
  const { exitCode, stdout } = await stage.run('zkServer.sh', ['start-foreground', stage.config])
  expect(exitCode).toBe(1)
  expect(stdout).toContain(`The configuration gives port ${port} to clientPort and admin.serverPort`)
})

/** Parses output that must consist of JSON lines. */
function objectsIn(output: string): unknown[] {
  return output
    .trimEnd()
    .split('\n')
    .map((line): unknown => JSON.parse(line))
}

function lineWith(level: string, message: string, more: object = {}): unknown {
  return expect.objectContaining({ level, message: expect.stringContaining(message), ...more })
}

test('with log.format=json both streams have only objects, from the launcher to a crash', { timeout: PATIENCE_MS }, async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  stage.writeConfig({ clientPort: stage.port, clientPortAddress: '127.0.0.1', tickTim: 1, 'log.format': 'json' })
  const preloaded = join(stage.directory, 'preloaded.cjs')
  writeFileSync(
    preloaded,
    `process.on('SIGUSR2', () => {
      process.emitWarning('from Node')
      const thread = new (require('node:worker_threads').Worker)('console.log("from a\\\\nthread")', { eval: true, execArgv: [] })
      thread.stdout.on('end', () => { throw new Error('a bug') })
    })`,
  )
  const variables = { NODE_FLAGS: `--require ${preloaded}`, ZOO_LOG4J_PROP: 'INFO,ROLLINGFILE' }
  const server = stage.launch('zkServer.sh', ['start-foreground', stage.config], variables)
  const outputs = Promise.all([server.stdout, server.stderr].map(async (stream) => (stream === null ? '' : text(stream))))
  await stage.untilStatus(/Mode: standalone/)
  server.kill('SIGUSR2')
  expect(objectsIn((await outputs).join(''))).toEqual(
    expect.arrayContaining([
      lineWith('INFO', 'Using config: ', { component: 'launcher' }),
      lineWith('WARN', 'Unknown key tickTim'),
      lineWith('WARN', 'ZOO_LOG4J_PROP has no effect'),
      lineWith('WARN', 'from Node'),
      lineWith('INFO', 'from a\nthread'),
      lineWith('ERROR', 'Unexpected exception', { error: expect.stringMatching(/^Error: a bug\n +at /) }),
    ]),
  )
})

test('a configuration that cannot be parsed is reported as JSON, too', async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  stage.writeConfig({ dataLogDir: 'C:\\users', 'log.format': 'JSON' })
  const { exitCode, stdout, stderr } = await stage.run('tskeeper', ['serve', stage.config])
  expect(exitCode).toBe(2)
  expect(objectsIn(stdout)).toContainEqual(lineWith('ERROR', 'Invalid config', { error: expect.stringContaining('Malformed') }))
  expect(objectsIn(stderr)).toEqual([lineWith('ERROR', 'Invalid config, exiting abnormally')])
})

test.each([
  [{ ZOO_CFG_EXTRA: 'log.format=json', ZOO_UNKNOWN: '1' }, 'INFO', 'ZOO_UNKNOWN'],
  [{ ZOOKEEPER_LOG_FORMAT: 'json', ZOOKEEPER_CLIENT_PORT: '2181' }, 'INFO', 'style confluent'],
  [{ ZOO_CFG_log_format: 'json', ZOO_SERVER_ID: 'one' }, 'ERROR', 'ZOO_SERVER_ID'],
])("the container's messages are JSON with %j", async (variables, level, message) => {
  await using stage = await LauncherStage.open(INSTALLATION)
  // Without data of its own, Confluent's style looks into /var/lib/zookeeper, which an installed ZooKeeper may have or hide.
  mkdirSync(join(stage.dataDir, 'version-2'), { recursive: true })
  writeFileSync(join(stage.dataDir, 'version-2', 'snapshot.0'), '')
  const places = { ZOO_CONF_DIR: join(stage.directory, 'conf'), ZOO_DATA_DIR: stage.dataDir, ZOO_DATA_LOG_DIR: stage.dataDir }
  const { stderr } = await stage.run('tskeeper', ['container'], { ...places, ...variables })
  expect(objectsIn(stderr)).toContainEqual(lineWith(level, message))
})
