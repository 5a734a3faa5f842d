// Where the commands send a login, and when they use TLS. A relay in front of a port records what a command sends to it.

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, connect as connectSocket, createServer, Socket } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { silentLogger } from '@tskeeper/protocol/basics'
import { nodeRuntime, startServer } from '@tskeeper/server'
import { loadConfig } from '@tskeeper/server/internal/config/index'
import { generateDigest } from '@tskeeper/server/internal/tools'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Connector } from '../../../packages/cli/src/connect/connector.ts'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { createServerDirectory, freePort, freePortPair, removeServerDirectory } from '../../support/server-process.ts'
import { standIn } from '../../support/stand-in.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const file = (name: string): string =>
  fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url)).replaceAll('\\', '/')

const CA = ['--ca', file('authority.pem')]
const LOGIN = { TSKEEPER_AUTH: 'digest super:a-secret' }
const superUser = (password: string) => ({
  'DigestAuthenticationProvider.superDigest': generateDigest(`super:${password}`, 'SHA1'),
})
const HTTPS = { ...ADMIN, ...superUser('a-secret'), 'ssl.quorum.keyStore.location': file('server.pem') }
const STORES = { 'ssl.keyStore.location': file('server.pem'), 'ssl.trustStore.location': file('authority.pem') }
const SETTINGS = [
  'zookeeper.client.secure=true',
  `zookeeper.ssl.keyStore.location=${file('client.pem')}`,
  `zookeeper.ssl.trustStore.location=${file('authority.pem')}`,
]
const FLAGS = SETTINGS.map((setting) => `-D${setting}`).join(' ')

function temporary(): string {
  const directory = createServerDirectory('command-logins')
  onTestFinished(() => removeServerDirectory(directory))
  return directory
}

function writeConfig(directory: string, settings: Record<string, unknown>): string {
  const lines = Object.entries({ ...settings, dataDir: directory.replaceAll('\\', '/') }).map((pair) => pair.join('='))
  writeFileSync(join(directory, 'zoo.cfg'), lines.join('\n'))
  return join(directory, 'zoo.cfg')
}

async function run(port: number | string | null, variables: Record<string, string>, ...words: string[]) {
  const directory = temporary()
  writeFileSync(join(directory, 'tls.properties'), SETTINGS.join('\n'))
  const named = port === null ? {} : { TSKEEPER_SERVER: `127.0.0.1:${port}` }
  const environment = new FakeEnvironment({ ZOOCFGDIR: directory, ...named, ...variables }, directory)
  const code = await runCommand(words, environment)
  return { code, out: environment.stdout, error: environment.stderr }
}

async function relay(port: number | string): Promise<{ port: number; sent: string }> {
  const record = { port: 0, sent: '' }
  const server = createServer((socket) => {
    socket.on('data', (piece) => (record.sent += piece.toString('latin1')))
    pipeline(socket, connectSocket(Number(port), '127.0.0.1'), socket, () => undefined)
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  return Object.assign(record, { port: (server.address() as AddressInfo).port })
}

test('several standalone servers are not taken for one ensemble', async () => {
  await using one = await ServerFixture.start(ADMIN)
  await using other = await ServerFixture.start(ADMIN)
  const both = `${one.port},127.0.0.1:${other.port}`
  const problem = expect.stringContaining('run standalone, and each has its own data')
  // Scripts may wait for several independent servers in one call, so this is only a warning.
  expect(await run(both, {}, 'status', '--wait')).toMatchObject({ code: 0, out: problem })
  expect(JSON.parse((await run(both, {}, 'doctor', '--json')).out).findings).toContainEqual(
    expect.objectContaining({ check: 'leader', severity: 'warning', problem }),
  )
  expect(await run(`${one.port},localhost:${one.port}`, {}, 'status', '--wait')).toMatchObject({ code: 0 })
})

test('after a refused certificate, commands use HTTP only with a warning, and never if TLS is required', async () => {
  await using server = await ServerFixture.start({ ...HTTPS, 'admin.portUnification': true })
  for (const words of [['backup', 'file'], ['why', '/'], ['status']]) {
    const { code, error } = await run(server.port, LOGIN, ...words)
    expect([code, error]).toEqual([
      words[0] === 'why' ? expect.any(Number) : 0,
      expect.stringMatching(/^Warning: .* over HTTP.*certificate.*--ca FILE\n/),
    ])
  }
  const admin = await relay(new URL(server.adminUrl).port)
  const named = `127.0.0.1:${admin.port}`
  for (const words of [
    ['--admin', `https://${named}`],
    ['--admin', named, '--require-tls'],
    ['--admin', named, '--ca', file('stranger.pem')],
    ['--require-tls'],
  ])
    for (const command of [['backup', 'file'], ['history', '/'], ['move-leader'], ['top']])
      expect(await run(server.port, LOGIN, ...command, ...words)).toMatchObject({
        code: 1,
        error: expect.stringContaining('--ca FILE'),
      })
  expect(await run(null, LOGIN, 'backup', 'file', '--admin', named, ...CA)).toMatchObject({ code: 0, error: '' })
  expect(admin.sent).not.toMatch(/a-secret|GET/)
  const configured = ['backup', 'file', '--admin', named, '--client-configuration', 'tls.properties']
  expect(await run(null, LOGIN, ...configured)).toMatchObject({ code: 0, error: '' })
  expect(await run(null, LOGIN, ...configured, '--require-tls')).toMatchObject({ code: 0, error: '' })
})

test("every command takes an authority, and Java's variables supply one without requiring TLS", async () => {
  await using server = await ServerFixture.start({ ...HTTPS, 'admin.forceHttps': true })
  await (await server.connect()).create('/a', 'old')
  const backup = join(temporary(), 'file')
  for (const words of [
    ['backup', backup],
    ['history', '/a'],
    ['why', '/a'],
    ['diff', '/a', '--from', '0x2'],
    ['get', '/a', '--at', '0x2'],
    ['status'],
    ['restore', backup, '--yes'],
  ])
    expect([words, await run(server.port, LOGIN, ...words, ...CA)]).toMatchObject([words, { code: 0, error: '' }])
  expect(JSON.parse((await run(server.port, {}, 'doctor', '--json', ...CA)).out).members).toMatchObject([{ isExamined: true }])
  for (const [variables, words] of [
    [{ CLIENT_JVMFLAGS: FLAGS }, []],
    [{}, ['--client-configuration', 'tls.properties']],
  ] as const)
    expect(await run(server.port, { ...LOGIN, ...variables }, 'backup', 'file', ...words)).toMatchObject({ code: 0, error: '' })
  expect((await run(server.port, LOGIN, 'backup', 'file')).error).toContain('--ca FILE')
  expect((await run(server.port, LOGIN, 'status', '--ca', 'tls.properties')).error).toContain(
    '--ca: tls.properties has no certificate',
  )
})

// Commands do not count 0.0.0.0 as loopback, but it leads there, except on Windows.
const remoteTest = test.runIf(process.platform !== 'win32')

remoteTest(
  'with TLS settings, no login or data goes to a remote admin port over HTTP, unless the user writes http://',
  async () => {
    await using server = await ServerFixture.start({ ...ADMIN, ...superUser('a-secret') })
    const backup = join(temporary(), 'file')
    await run(server.port, LOGIN, 'backup', backup)
    const admin = await relay(new URL(server.adminUrl).port)
    const named = `0.0.0.0:${admin.port}`
    const ways = [
      [{}, CA],
      [{ TSKEEPER_CA: file('authority.pem') }, []],
      [{}, ['--client-configuration', 'tls.properties']],
      [{ CLIENT_JVMFLAGS: `-D${SETTINGS[2]}` }, []],
      [{ JVMFLAGS: FLAGS }, []],
    ] as const
    for (const [variables, options] of ways) {
      for (const login of [LOGIN, {}])
        for (const words of [
          ['backup', backup],
          ['restore', backup, '--yes'],
          ['history', '/'],
        ]) {
          const { code, error } = await run(null, { ...login, ...variables }, ...words, '--admin', named, ...options)
          expect([words, code, error]).toEqual([words, 1, expect.stringContaining(`--admin http://${named}`)])
        }
      expect(await run(null, { ...LOGIN, ...variables }, 'status', '--admin', named, ...options)).toMatchObject({ code: 0 })
    }
    expect(admin.sent).not.toMatch(/a-secret|commands\/(snapshot|restore|history)/)
    const { error } = await run(
      null,
      { TSKEEPER_CA: file('authority.pem') },
      'backup',
      'a b',
      `0.0.0.0:${server.port}`,
      '--auth',
      LOGIN.TSKEEPER_AUTH,
    )
    expect(error).toContain(`tskeeper backup 'a b' --auth LOGIN --admin http://0.0.0.0:${new URL(server.adminUrl).port}\n`)
    for (const [variables, options] of ways)
      expect(
        await run(null, { ...LOGIN, ...variables }, 'backup', backup, '--admin', `http://${named}`, ...options),
      ).toMatchObject({ code: 0, error: '' })
    expect(await run(null, { JVMFLAGS: `-D${SETTINGS[1]}` }, 'backup', backup, '--admin', named)).toMatchObject({
      code: 0,
      error: '',
    })
  },
)

remoteTest('the command that allows plain text lists the verified members, and works while one is down', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN, tellsClientPorts: true })
  await ensemble.whenServing()
  const urlOf = (id: number): URL => new URL(`http://0.0.0.0:${new URL(ensemble.adminUrl(id)).port}/commands/snapshot`)
  const variables = { TSKEEPER_CA: file('authority.pem') }
  const refusal = async (more: Record<string, string>): Promise<string> => {
    const connector = await Connector.open({}, new FakeEnvironment({ ...variables, ...more }), ['backup', 'file'])
    for (const id of ensemble.ids) connector.trust(urlOf(id), true)
    connector.trust(new URL('http://0.0.0.0:1'), false)
    return connector.secure(urlOf(1), new AbortController().signal).then(String, (error: Error) => error.message)
  }
  const admins = ensemble.ids.map((id) => urlOf(id).origin).join()
  expect(await refusal({})).toContain('admin.portUnification=true and ssl.quorum.keyStore.location')
  expect((await refusal({})).split('plain text: ')[1]).toBe(`tskeeper backup file --admin ${admins}`)
  expect(await refusal({ BACKUP_OPTIONS: '' })).toContain(`BACKUP_OPTIONS="--admin ${admins}"`)
  await ensemble.stopServer(1)
  await ensemble.whenServing()
  expect(await run(null, variables, 'backup', 'file', '--admin', admins)).toMatchObject({ code: 0 })
})

test('a refused read names the files of the local server, unless the user named a server', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const owner = `digest:${generateDigest('app:secret', 'SHA1')}:cdrwa`
  await run(server.port, {}, 'create', '/closed', 'x', owner)
  await run(server.port, {}, 'create', '/hashed', 'x', `${owner},world:anyone:r`)
  const ZOOCFGDIR = temporary()
  writeConfig(ZOOCFGDIR, { clientPort: server.port, clientPortAddress: '127.0.0.1', 'admin.enableServer': false })
  for (const words of [
    ['get', '/closed'],
    ['export', '/closed'],
    ['export', '/hashed'],
  ]) {
    expect(await run(null, { ZOOCFGDIR }, ...words)).toMatchObject({
      code: 1,
      error: expect.stringMatching(/add --data \S*command-logins/),
    })
    expect(await run(server.port, { ZOOCFGDIR }, ...words)).toMatchObject({
      code: 1,
      error: expect.not.stringContaining('--data'),
    })
  }
})

test('an admin port on loopback may lack HTTPS, except with --require-tls', async () => {
  await using server = await ServerFixture.start(ADMIN)
  expect(await run(server.port, { CLIENT_JVMFLAGS: FLAGS }, 'backup', 'file')).toMatchObject({ code: 0, error: '' })
  expect(await run(server.port, LOGIN, 'backup', 'file', ...CA)).toMatchObject({ code: 0, error: '' })
  expect(await run(server.port, LOGIN, 'backup', 'file', '--require-tls')).toMatchObject({
    code: 1,
    error: expect.stringContaining('No HTTPS with'),
  })
})

test('an ensemble with only TLS ports is found from one address, and a guessed port gets no login', async () => {
  const ports = [await freePortPair(), await freePortPair(), await freePortPair()]
  const settings: Record<string, unknown> = {
    ...ADMIN,
    ...STORES,
    ...superUser('a-secret'),
    tickTime: 2000,
    initLimit: 10,
    syncLimit: 5,
  }
  for (const [index, port] of ports.entries())
    settings[`server.${index + 1}`] = `127.0.0.1:${await freePort()}:${await freePort()};;127.0.0.1:${port}`
  const start = async (id: number, adminPort: number, dataDir = temporary()) => {
    writeFileSync(join(dataDir, 'myid'), String(id))
    const path = writeConfig(dataDir, { ...settings, 'admin.serverPort': adminPort })
    const runtime = nodeRuntime()
    const logger = silentLogger
    const config = loadConfig(path, { disk: runtime.disk, logger, workingDirectory: dataDir, properties: new Map() })
    const server = await startServer(config, { runtime, logger })
    onTestFinished(() => server.stop())
    return { server, dataDir }
  }
  const [, , third] = await Promise.all(ports.map((port, index) => start(index + 1, port + 1)))
  const [port = 0] = ports
  const admin = ['--admin', `127.0.0.1:${port + 1}`]
  const whole = { code: 0, out: expect.stringContaining('3 of 3 voters are up') }
  expect(await run(null, {}, 'status', '--wait', ...admin)).toMatchObject(whole)
  expect(await run(port, { CLIENT_JVMFLAGS: FLAGS }, 'status', '--wait')).toMatchObject({ ...whole, error: '' })
  const [guessed, proved] = await Promise.all([
    run(null, LOGIN, 'top', '--json', ...admin),
    run(port, LOGIN, 'top', '--json', '--client-configuration', 'tls.properties'),
  ])
  // Members without a plain port show their load only to a caller with a login.
  expect([guessed, proved].map(({ out }) => JSON.parse(out).members.length)).toEqual([1, 3])
  expect([guessed, proved].map(({ error }) => error.match(/without your login/g)?.length)).toEqual([2, undefined])
  expect(proved.error).toBe('')
  const backup = join(temporary(), 'file')
  await run(null, LOGIN, 'backup', backup, ...admin)
  expect((await run(null, LOGIN, 'restore', backup, '--yes', ...admin)).out).toMatch(
    /server 1 at 127\.0\.0\.1 [^]*1 member of 3 has /,
  )

  await third?.server.stop()
  expect((await run(null, {}, 'status', ...admin)).out).toContain('Server 3: Its client port does not answer: connection refused')
  await start(3, 0, third?.dataDir)
  expect((await run(null, {}, 'status', ...admin)).out).toContain('Server 3: It has only a TLS port, and its admin port was not')
}, 30_000)

test('the list of members is read without a login if possible, and with --ca the login needs TLS', async () => {
  const properties = { ...STORES, ...superUser('a-secret'), 'client.portUnification': true, 'ssl.clientAuth': 'none' }
  await using ensemble = await EnsembleFixture.start(2, { properties, tellsClientPorts: true })
  const port = ensemble.clientPort(await ensemble.whenServing())
  const named = await relay(port)
  const ids = async (...words: string[]) =>
    JSON.parse((await run(named.port, LOGIN, 'status', '--json', ...words)).out).members.map(({ id }: { id: number }) => id)
  for (const words of [[], CA, [...CA, '--require-tls']]) expect([words, await ids(...words)]).toEqual([words, [1, 2]])
  expect(await run(port, LOGIN, 'shell', 'setAcl', '/zookeeper/config', 'ip:10.9.9.9:r')).toMatchObject({ code: 0 })
  expect(await ids(...CA)).toEqual([1, 2])
  expect(await ids('--ca', file('stranger.pem'))).toEqual([null])
  expect(named.sent).not.toContain('a-secret')
  expect(await ids()).toEqual([1, 2])
}, 30_000)

const membership = (port: number, peers: number | null, host = '127.0.0.1') =>
  `${peers === null ? '' : `server.1=${host}:${peers}:3881:participant\n`}server.2=127.0.0.1:2882:3882:participant;127.0.0.1:${port}\nversion=0`

test.each([
  ['another list of members', 2, 2999, '127.0.0.1', 'its list of members differs'],
  ['a list of only itself', 2, null, '127.0.0.1', 'its list of members differs'],
  ['another id', 7, 2881, '127.0.0.1', 'it has another id'],
  ['another name for the same host', 2, 2881, 'localhost', null],
])("a server at a member's address with %s", async (_name, id, peers, host, reason) => {
  const state = { phase: 'broadcast', last_zxid: 1, time: 0 }
  await using other = await standIn(
    (port) => ({ ...state, server_id: id, server_state: 'follower', membership: membership(port, peers, host) }),
    undefined,
    { instance: 'other', mode: 'follower' },
  )
  await using named = await standIn(
    () => ({ ...state, server_id: 1, server_state: 'leader', membership: membership(other.clientPort, 2881) }),
    undefined,
    { mode: 'leader' },
  )
  const { members } = JSON.parse((await run(named.clientPort, {}, 'status', '--json')).out)
  const foreign = { isUp: false, problem: expect.stringContaining(`belongs to another ensemble: ${reason}`) }
  expect(members).toMatchObject([{ id: 1, isUp: true }, reason === null ? { isUp: true } : foreign])
  for (const words of [['top'], ['history', '/'], ['backup', 'file']]) await run(named.clientPort, LOGIN, ...words)
  expect([named, other].map(({ requests }) => requests.join().includes('a-secret'))).toEqual([true, reason === null])
})

test.each(['a-secret', 'grün', 'Ã©', 'пароль€à'])(
  'the password %s works from a file with Windows line ends',
  async (password) => {
    await using server = await ServerFixture.start({ ...ADMIN, ...superUser(password) })
    const variables = { TSKEEPER_AUTH: `digest super:${password}\r` }
    const port = `${server.port}\r`
    expect(await run(port, {}, 'shell', 'setAcl', '/', 'ip:10.9.9.9:r')).toMatchObject({ code: 0 })
    expect(await run(port, { TSKEEPER_AUTH: 'ip\r' }, 'ls', '/')).toMatchObject({
      code: 1,
      error: expect.stringContaining('permission'),
    })
    for (const words of [
      ['backup', 'file'],
      ['ls', '/'],
      ['history', '/'],
      ['shell', '-server', `127.0.0.1:${port}`, 'ls', '/'],
    ])
      expect([words, await run(port, variables, ...words)]).toMatchObject([words, { code: 0 }])
    expect(await run(port, {}, 'backup', 'file', '--auth', variables.TSKEEPER_AUTH)).toMatchObject({ code: 0 })
  },
)

test.each([
  ['two\nlines', 'has a line break'],
  ['gr\uFFFDn', 'is not UTF-8'],
  ['two words', 'has a space'],
])('the password %j cannot work at the admin port, and the message says why', async (password, cause) => {
  await using server = await ServerFixture.start(ADMIN)
  const { code, error } = await run(server.port, { TSKEEPER_AUTH: `digest super:${password}` }, 'backup', 'file')
  expect([code, error]).toEqual([1, expect.stringContaining(`TSKEEPER_AUTH ${cause}`)])
  expect(error).not.toContain(password)
})

test('no session goes on without the TLS that its settings ask for', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await (await server.connect()).create('/a', 'old')
  const revert = ['revert', '/a', '--to', '0x2', '--yes']
  const plain = await relay(server.port)
  for (const [variables, words] of [
    [{ CLIENT_JVMFLAGS: FLAGS }, ['shell', 'get', '/a']],
    [{ JAVA_TOOL_OPTIONS: FLAGS }, ['shell', 'get', '/a']],
    [{ CLIENT_JVMFLAGS: FLAGS }, revert],
    [{}, [...revert, '--admin', 'https://127.0.0.1:1']],
    [{ JAVA_TOOL_OPTIONS: FLAGS }, ['get', '/a']],
    [{}, [...revert, '--client-configuration', 'tls.properties']],
    [{}, [...revert, '--require-tls']],
  ] as const)
    expect([words, await run(plain.port, { ...LOGIN, ...variables }, ...words)]).toMatchObject([words, { code: 1 }])
  for (const words of [
    ...[CA, [`-ca=${CA[1]}`], ['-require-tls'], ['--require-tls=true']].map((option) => ['shell', ...option, 'get', '/a']),
    [...revert, ...CA],
    ...(process.platform === 'win32' ? [] : [['lock', '/a', ...CA, '--', 'true']]),
  ]) {
    const { code, error } = await run(plain.port, LOGIN, ...words)
    expect([words, code > 0, error]).toEqual([
      words,
      true,
      expect.stringContaining('it has no TLS, but your settings ask for it'),
    ])
  }
  expect(plain.sent).not.toContain('a-secret')
})

test('revert and the shell fail with the cause after a refused certificate', async () => {
  await using server = await ServerFixture.start({ ...STORES, 'client.portUnification': true })
  for (const words of [
    ['revert', '/a', '--to', '0x1'],
    ['shell', 'ls', '/'],
  ])
    for (const [port, flags, cause] of [
      [server.port, FLAGS.replace('authority.pem', 'stranger.pem'), 'its certificate is refused'],
      [server.port, FLAGS.replace('client.pem', 'unknown.pem'), 'It may not trust your certificate'],
    ] as const)
      expect(await run(port, { JAVA_TOOL_OPTIONS: flags }, ...words)).toMatchObject({
        code: 1,
        error: expect.stringContaining(cause),
      })
  const unreadable = { JAVA_TOOL_OPTIONS: FLAGS.replace('authority.pem', 'absent.pem') }
  expect(await run(server.port, unreadable, 'shell', 'ls', '/')).toMatchObject({
    code: 2,
    error: expect.stringContaining('absent.pem cannot be read'),
  })
  expect(await run(server.port, { JAVA_TOOL_OPTIONS: FLAGS }, 'shell', 'whoami')).toMatchObject({
    code: 0,
    out: expect.stringContaining('x509'),
  })
})

test('doctor --config reports the warnings that a start would log', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const directory = temporary().replaceAll('\\', '/')
  const findings = async (keyStore: string) => {
    const settings = {
      ...STORES,
      secureClientPort: 2281,
      'ssl.keyStore.location': keyStore,
      'ssl.ciphersuites': 'TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384',
      skipACL: 'yes',
    }
    const path = writeConfig(directory, settings)
    const variables = { SERVER_JVMFLAGS: '-javaagent:jmx.jar', ZOO_LOG_LEVEL: 'LOUD' }
    const { out } = await run(null, variables, 'doctor', '--json', '--config', path, `127.0.0.1:${server.port}`)
    const all: { check: string; severity: string; problem: string }[] = JSON.parse(out).findings
    return all.filter(({ check }) => check === 'next start').map(({ severity, problem }) => `${severity}: ${problem}`)
  }
  expect(await findings(file('server.pem'))).toEqual(
    [
      /^warning: ssl.ciphersuites has no suite of TLS 1.3/,
      /^note: There is no log level LOUD/,
      /^note: -javaagent:jmx.jar in SERVER_JVMFLAGS has no effect/,
      /^note: skipACL=yes/,
      /^note: .* standalone mode/,
    ].map((pattern) => expect.stringMatching(pattern)),
  )
  expect((await findings(`${directory}/absent.pem`)).join('\n')).toMatch(
    /^error: ssl.keyStore.location=.*absent.pem[^]*warning: ssl.ciphersuites/,
  )
  writeConfig(directory, { clientPort: server.port, 'admin.serverPort': new URL(server.adminUrl).port })
  const { out } = await run(null, { ZOOCFGDIR: directory, JMXPORT: '9999' }, 'doctor', '--json')
  expect([JSON.parse(out).members.length, out.includes('"next start"')]).toEqual([1, false])
})

test('move-leader sends no login to an unnamed port that does not answer as a member', async () => {
  await using server = await standIn((port) => ({ client_port: port }))
  expect(await run(server.clientPort, LOGIN, 'move-leader')).toMatchObject({ code: 1 })
  expect(server.requests).toContain('GET /commands/leader ip')
  expect(server.requests.join()).not.toContain('a-secret')
})

/** Leads this process's connections to the default ports to others, because a test cannot own the default ones. */
function divertDefaultPorts(adminPort: number | string, clientPort?: number): void {
  const connect = Reflect.get(Socket.prototype, 'connect')
  const spy = vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket, ...args: unknown[]) {
    const options = args.flat()[0] as { port?: number }
    const port = { 8080: adminPort, 2181: clientPort }[Number(options.port)]
    if (port !== undefined) Object.assign(options, { host: '127.0.0.1', port: Number(port) })
    return Reflect.apply(connect, this, args)
  })
  onTestFinished(() => spy.mockRestore())
}

test('doctor without arguments finds what status finds', async () => {
  await using server = await ServerFixture.start(ADMIN)
  divertDefaultPorts(new URL(server.adminUrl).port, server.port)
  for (const name of ['status', 'doctor'])
    expect(JSON.parse((await run(null, {}, name, '--json')).out).members).toMatchObject([{ address: 'localhost:2181' }])
})

test('doctor without arguments exits with 3 if no server is at the default ports', async () => {
  divertDefaultPorts(await freePort(), await freePort())
  expect(await run(null, {}, 'doctor')).toMatchObject({ code: 3, error: expect.stringMatching(/^No ensemble was given/) })
})

test('restore without a named server sends no login to another program on port 8080', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, ...superUser('a-secret') })
  const backup = join(temporary(), 'backup')
  await run(server.port, LOGIN, 'backup', backup)
  const logins: unknown[] = []
  const program = createHttpServer(({ headers }, response) => response.end(String(logins.push(headers.authorization))))
  onTestFinished(() => void program.close())
  await once(program.listen(0, '127.0.0.1'), 'listening')
  divertDefaultPorts((program.address() as AddressInfo).port, await freePort())
  const { code, error } = await run(null, LOGIN, 'restore', backup, '--yes')
  expect([code, logins]).toEqual([1, ['ip']])
  expect(error).toContain('localhost:2181 is unreachable')
})

test('restore takes a client port with --server, and names --admin for an admin port', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const backup = join(temporary(), 'backup')
  await run(server.port, {}, 'backup', backup)
  const { host } = new URL(server.adminUrl)
  expect(await run(server.port, {}, 'restore', backup, '--yes', '--server', host)).toMatchObject({
    code: 1,
    error: expect.stringContaining(`write --admin ${host}`),
  })
  expect(await run(null, {}, 'restore', backup, '--yes', '--server', `127.0.0.1:${server.port}`)).toMatchObject({ code: 0 })
})

test('without zoo.cfg, commands go to localhost, and zkCli.sh does so even with one', async () => {
  await using server = await ServerFixture.start(ADMIN)
  divertDefaultPorts(new URL(server.adminUrl).port, server.port)
  const directory = temporary()
  const backup = join(directory, 'backup')
  for (const words of [
    ['create', '/a', 'x'],
    ['shell', 'get', '/a'],
    ['backup', backup],
    ['restore', backup, '--yes'],
  ])
    expect([words, await run(null, {}, ...words)]).toMatchObject([words, { code: 0 }])
  writeConfig(directory, { clientPort: await freePort() })
  expect(await run(null, { ZOOCFGDIR: directory }, 'zkCli', 'get', '/a')).toMatchObject({ code: 0 })
})

test("another ensemble that has taken the admin port of this machine's stopped server is not taken for it", async () => {
  const [own = 0, ...ports] = await Promise.all(Array.from({ length: 6 }, () => freePort()))
  const lines = (client: number, at: number) => `127.0.0.1:${ports[at]}:${ports[at + 1]};127.0.0.1:${client}`
  const member = { 'server.1': lines(own, 0), 'server.2': lines(ports[2] ?? 0, 3) }
  const tlsOnly = { secureClientPort: own, ...STORES }
  await using other = await ServerFixture.start(ADMIN)
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN, tellsClientPorts: true })
  await ensemble.whenServing()
  for (const [settings, adminUrl] of [
    [member, ensemble.adminUrl(1)],
    [tlsOnly, other.adminUrl],
  ] as const) {
    const admin = await relay(new URL(adminUrl).port)
    const directory = temporary()
    writeFileSync(join(directory, 'myid'), '1')
    writeConfig(directory, { ...settings, initLimit: 5, syncLimit: 2, 'admin.serverPort': admin.port })
    for (const words of [['status'], ['backup', 'file']]) {
      const { code, out, error } = await run(null, { ...LOGIN, ZOOCFGDIR: directory }, ...words)
      expect.soft([words, code, out + error]).toEqual([words, 1, expect.stringMatching(/connection refused|another server/)])
    }
    expect.soft(admin.sent.includes('a-secret')).toBe(false)
  }
})
