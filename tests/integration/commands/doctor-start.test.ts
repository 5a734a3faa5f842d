// `doctor --config` must predict the real start, for configurations with ordinary mistakes.

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import fs, { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { loadConfig, nodeRuntime, silentLogger, startServer } from '@tskeeper/server'
import { parseLaunchArguments } from '@tskeeper/server/internal/config/index'
import * as fc from 'fast-check'
import { assert, expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { createServerDirectory, freePort, removeServerDirectory } from '../../support/server-process.ts'

const KEYS = join(import.meta.dirname, '../../support/golden/tls')
const JAAS = 'java.security.auth.login.config'
const SASL = 'authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider'
const MEMBER = 'initLimit=5 syncLimit=5 standaloneEnabled=false'
const TLS = 'secureClientPort=@2 secureClientPortAddress=127.0.0.1'
const METRICS =
  'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider metricsProvider.httpHost=127.0.0.1'
const stores = (prefix: string, key = 'server.pem'): string =>
  `-${prefix}.keyStore.location=KEYS/${key} -${prefix}.trustStore.location=KEYS/authority.pem`
const section = (name: string): string => `${name} { DigestLoginModule required user_a="b" username="a" password="b"; };`
const FILES = {
  'data/myid': '1',
  'all.conf': ['Server', 'QuorumServer', 'QuorumLearner'].map(section).join('\n'),
  'client.conf': section('Client'),
  'broken.conf': 'Server {',
}

/** `@N` is a free port, and a setting that begins with `-` can also be a flag. */
const FEATURES = [
  `${MEMBER} server.1=127.0.0.1:@3:@4`,
  `${TLS} ${stores('ssl')}`,
  `sslQuorum=true ${stores('ssl.quorum')}`,
  `-${SASL} -sessionRequireClientSASLAuth=true -${JAAS}=all.conf`,
  `quorum.auth.enableSasl=true -${JAAS}=all.conf`,
  `${METRICS} metricsProvider.httpPort=@5`,
  '-quorum.auth.password=hush-hush-hush-hush',
  'dataLogDir=./logs',
]
const MISTAKES = [
  ...['', 'gone.conf', 'client.conf', 'broken.conf', 'data'].map((name) => `-${JAAS}=${name}`),
  ...['gone.pem', 'authority.pem'].flatMap((name) => [stores('ssl', name), stores('ssl.quorum', name)]),
  ...['ssl', 'ssl.quorum'].flatMap((prefix) => [`-${prefix}.ciphersuites=NONE`, `-${prefix}.enabledProtocols=TLS1.2`]),
  `${MEMBER} server.2=127.0.0.1:@6:@7`,
  `${METRICS} metricsProvider.httpPort=@0`,
  TLS,
  '-sessionRequireClientSASLAuth=true',
  '-sasl.serverconfig=Other',
  '-enforce.auth.enabled=true',
  '-enforce.auth.enabled=yes',
  '-authProvider.2=com.example.Provider',
  '-DigestAuthenticationProvider.digestAlg=SHA-7',
  '-admin.serverPort=@0',
  '-admin.forceHttps=true -admin.bindFailure=exit',
  '-datadir.autocreate=false',
  '-db.autocreate=false',
  '-quorum.auth.password=short',
  '-console.password=None',
  'dataDir=./all.conf',
  'dataLogDir=./all.conf/logs',
  '-awaitRestore=yes',
  'tickTime=2s',
  'dynamicConfigFile=gone',
]

async function compare(features: string[], mistakes: string[], place: string): Promise<void> {
  const directory = createServerDirectory()
  onTestFinished(() => removeServerDirectory(directory))
  const ports = await Promise.all(Array.from({ length: 8 }, freePort))
  const base = 'dataDir=./data clientPort=@0 clientPortAddress=127.0.0.1 admin.serverAddress=127.0.0.1 -admin.serverPort=@1'
  const words = [base, ...features, ...mistakes]
    .flatMap((text) => text.split(' '))
    .map((word) => word.replace(/@(\d)/g, (_, index) => `${ports[index]}`).replace('KEYS', KEYS))
  const flags = words.filter((word) => place !== 'zoo.cfg' && word.startsWith('-'))
  const lines = words.filter((word) => !flags.includes(word)).map((word) => word.replace(/^-/, ''))
  const script = `JVMFLAGS="${flags.map((word) => word.replace('-', word.includes(JAAS) ? '-D' : '-Dzookeeper.')).join(' ')}"`
  mkdirSync(join(directory, 'data'), { recursive: true })
  for (const [name, text] of Object.entries({ ...FILES, [place]: script, 'zoo.cfg': lines.join('\n') }))
    writeFileSync(join(directory, name), text)

  const before = readdirSync(directory, { recursive: true })
  const environment = new FakeEnvironment({}, directory)
  await runCommand(['doctor', '--json', '--config', 'zoo.cfg', '--admin', `127.0.0.1:${ports[1]}`], environment)
  const findings: { check: string; severity: string }[] = JSON.parse(environment.stdout).findings
  const errors = findings.filter(({ check, severity }) => severity === 'error' && /configuration|start|keytabs/.test(check))
  expect(readdirSync(directory, { recursive: true })).toEqual(before)

  const JVMFLAGS = execFileSync('sh', ['-c', `${script}; echo "$JVMFLAGS"`], { encoding: 'utf8' })
  const { properties } = parseLaunchArguments([], { JVMFLAGS })
  const failures: unknown[] = []
  const logger = { ...silentLogger, warn: (text: string) => void (text.includes('all are rejected') && failures.push(text)) }
  try {
    const runtime = nodeRuntime()
    const config = loadConfig('zoo.cfg', { disk: runtime.disk, logger, workingDirectory: directory, properties })
    await (await startServer(config, { runtime, logger })).stop()
  } catch (error) {
    failures.push(error)
  }
  if (mistakes.length === 0 || errors.length === 0) expect(failures).toEqual([])
  if (failures.length === 0) expect(errors).toEqual([])
}

test.skipIf(process.platform === 'win32')(
  'doctor --config reports an error exactly if the start fails or admits nobody',
  async () => {
    const places = fc.constantFrom('zoo.cfg', 'java.env', 'zookeeper-env.sh')
    // Without the first feature, the server is standalone, and ignores the settings for the quorum.
    const examples = MISTAKES.flatMap((mistake) =>
      [[], FEATURES, FEATURES.slice(1)].map((features): Parameters<typeof compare> => [features, [mistake], 'java.env']),
    )
    const property = fc.property(fc.subarray(FEATURES), fc.subarray(MISTAKES, { maxLength: 2 }), places, compare)
    await fc.assert(property, { examples, numRuns: examples.length + 40 })
  },
  300_000,
)

/** Whatever the configuration says, the admin port stays on loopback. */
function loopbackRuntime(): ReturnType<typeof nodeRuntime> {
  const runtime = nodeRuntime()
  const { http } = runtime
  assert(http)
  const listen: typeof http.listen = (options, ...rest) => http.listen({ ...options, host: '127.0.0.1' }, ...rest)
  return { ...runtime, http: { ...http, listen } }
}

test.each([
  ['', 1],
  ['admin.restore.enabled=false', 1],
  ['admin.restore.enabled=false\nadmin.snapshot.enabled=false', 0],
  ['admin.serverAddress=127.0.0.1', 0],
  ['admin.enableServer=false', 0],
])('with an open root and %j, the start and doctor each mention the admin commands %i times', async (lines, count) => {
  const directory = createServerDirectory()
  onTestFinished(() => removeServerDirectory(directory))
  const ports = `clientPort=${await freePort()}\nclientPortAddress=127.0.0.1\nadmin.serverPort=${await freePort()}`
  writeFileSync(join(directory, 'zoo.cfg'), `dataDir=./data\n${ports}\n${lines}`)
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text) }
  const runtime = loopbackRuntime()
  const config = loadConfig('zoo.cfg', { disk: runtime.disk, logger, workingDirectory: directory, properties: new Map() })
  const server = await startServer(config, { runtime, logger })
  const environment = new FakeEnvironment({}, directory)
  try {
    await runCommand(['doctor', '--config', 'zoo.cfg'], environment)
  } finally {
    await server.stop()
  }
  expect(warnings.filter((text) => text.startsWith('The root is open'))).toHaveLength(count)
  expect(environment.stdout.match(/^note +The admin port offers/gm) ?? []).toHaveLength(count)
})

test('doctor --config blames a running server only for changed settings, and nobody for unread flags', async () => {
  const directory = createServerDirectory()
  onTestFinished(() => removeServerDirectory(directory))
  const adminPort = await freePort()
  const ports = `clientPort=${await freePort()} admin.serverPort=${adminPort}`
  const base = `dataDir=./data ${ports} clientPortAddress=127.0.0.1 admin.serverAddress=203.0.113.7 ${SASL} sessionRequireClientSASLAuth=true`
  const severityOf = async (text: string, line = '', script = ''): Promise<string | undefined> => {
    writeFileSync(join(directory, 'zoo.cfg'), `${base} ${line}`.replaceAll(' ', '\n'))
    writeFileSync(join(directory, 'java.env'), script)
    const environment = new FakeEnvironment({}, join(directory, 'elsewhere'))
    await runCommand(['doctor', '--json', '--config', '../zoo.cfg', '--admin', `127.0.0.1:${adminPort}`], environment)
    const findings: { problem: string; severity: string }[] = JSON.parse(environment.stdout).findings
    return findings.find(({ problem }) => problem.includes(text))?.severity
  }
  // Only the command sees a read-only mount.
  const { accessSync } = fs
  const spy = vi.spyOn(fs, 'accessSync').mockImplementation((path, mode) => {
    if (mode === fs.constants.W_OK && String(path).includes('elsewhere')) throw new Error('EROFS: read-only file system')
    accessSync(path, mode)
  })
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
  mkdirSync(join(directory, 'elsewhere'))
  const problems = ['all are rejected', 'cannot listen', 'read-only file system']
  for (const text of problems) expect(await severityOf(text), text).toBe('error')
  expect(await severityOf('all are rejected', '', '. ./other')).toBe('note')
  expect(await severityOf('Unknown property', '', 'JVMFLAGS=-Dzookeeper.other=1')).toBe('note')

  writeFileSync(join(directory, 'all.conf'), FILES['all.conf'])
  const options = { runtime: loopbackRuntime(), logger: silentLogger }
  const sources = { ...options, disk: options.runtime.disk, workingDirectory: directory }
  const server = await startServer(loadConfig('zoo.cfg', { ...sources, properties: new Map([[JAAS, 'all.conf']]) }), options)
  onTestFinished(() => server.stop())
  for (const text of problems) expect(await severityOf(text), text).toBe('note')
  expect(await severityOf('no such file', `${JAAS}=all.conf`)).toBe('note')
  expect(await severityOf('no such file', `${JAAS}=mistyped.conf`)).toBe('error')
  expect(await severityOf('no such file', `${JAAS}=/gone.conf`)).toBe('error')
  expect(await severityOf('read-only file system', 'dataLogDir=./logs')).toBe('error')
  expect(await severityOf('cannot listen', `secureClientPort=${await freePort()} ssl.keyStore.location=${KEYS}/server.pem`)).toBe(
    'error',
  )

  await server.stop()
  writeFileSync(join(directory, 'zoo.cfg'), `${base} ${JAAS}=all.conf`.replaceAll(' ', '\n'))
  const withLine = await startServer(loadConfig('zoo.cfg', { ...sources, properties: new Map() }), options)
  onTestFinished(() => withLine.stop())
  expect(await severityOf('all are rejected')).toBe('error')
})

test("doctor --config only notes a file that Apache's running server may have in its container", async () => {
  const directory = createServerDirectory()
  const port = await freePort()
  onTestFinished(() => removeServerDirectory(directory))
  const report = 'Zookeeper version: 3.9.5-0, built on 2026-01-01 00:00 UTC\nZxid: 0x1\nMode: standalone\nNode count: 5\n'
  const apache = createServer((socket) => socket.on('error', () => {}).once('data', () => socket.end(report)))
  await once(apache.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => void apache.close())
  const lines = `dataDir=./data clientPort=${port} clientPortAddress=127.0.0.1 admin.enableServer=false ${SASL} ${JAAS}=gone.conf`
  writeFileSync(join(directory, 'zoo.cfg'), lines.replaceAll(' ', '\n'))
  const environment = new FakeEnvironment({}, directory)
  await runCommand(['doctor', '--json', '--config', 'zoo.cfg'], environment)
  const findings: { problem: string }[] = JSON.parse(environment.stdout).findings
  expect(findings.filter(({ problem }) => problem.includes('gone.conf'))).toMatchObject([{ severity: 'note' }])
})

test.each([
  ['dataDir=./data', 'dataDir is a relative path', ['note']],
  ['dataDir=/data', 'relative path', []],
  ['dataDir=/data', 'preferIPv4Stack=true closes IPv6', ['note']],
  ['dataDir=/data\nclientPortAddress=localhost', 'preferIPv4Stack=true closes IPv6', ['note']],
  ['dataDir=/data\nclientPortAddress=127.0.0.1', 'preferIPv4Stack', []],
  ['dataDir=/data\nlistenOnIPv4Only=false', 'preferIPv4Stack', []],
  ['dataDir=/data\nlistenOnIPv4Only=true', 'preferIPv4Stack', []],
])('with %j and the flag for IPv4, doctor --config reports "%s" as %j', async (lines, text, severities) => {
  const directory = createServerDirectory()
  onTestFinished(() => removeServerDirectory(directory))
  writeFileSync(join(directory, 'zoo.cfg'), `${lines}\nclientPort=${await freePort()}\nadmin.enableServer=false`)
  const environment = new FakeEnvironment({ JVMFLAGS: '-Djava.net.preferIPv4Stack=true' }, directory)
  await runCommand(['doctor', '--json', '--config', 'zoo.cfg'], environment)
  const findings: { problem: string; severity: string }[] = JSON.parse(environment.stdout).findings
  expect(findings.filter(({ problem }) => problem.includes(text)).map(({ severity }) => severity)).toEqual(severities)
})
