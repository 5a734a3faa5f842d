// Runs every command that reaches a server against each way of giving it servers, a login, TLS and limits.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connect } from '@tskeeper/client'
import { Lock } from '@tskeeper/recipes'
import { generateDigest } from '@tskeeper/server/internal/tools'
import { afterAll, expect, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { createServerDirectory, freePort, removeServerDirectory } from '../../support/server-process.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

vi.setConfig({ testTimeout: 120_000 })

const directory = createServerDirectory('command-connections')
afterAll(() => removeServerDirectory(directory))

const slashed = (path: string) => path.replaceAll('\\', '/')
const golden = (name: string) => slashed(fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url)))
function write(name: string, ...lines: string[]): string {
  writeFileSync(join(directory, name), lines.join('\n'))
  return slashed(join(directory, name))
}
const flags = (...lines: string[]) => lines.map((line) => `-D${line}`).join(' ')
const pemPart = (name: string, label: string) =>
  new RegExp(`-----BEGIN ${label}-----[^]*-----END ${label}-----`).exec(readFileSync(golden(name), 'utf8'))?.[0] ?? ''

const LOGIN = 'digest super:a-secret'
const CA = golden('authority.pem')
const CERT = write('cert.pem', pemPart('client.pem', 'CERTIFICATE'))
const KEY_TEXT = pemPart('client.pem', '[A-Z ]*PRIVATE KEY')
const KEY = write('key.pem', KEY_TEXT)
const TLS = [
  'zookeeper.client.secure=true',
  `zookeeper.ssl.keyStore.location=${golden('client.pem')}`,
  `zookeeper.ssl.trustStore.location=${CA}`,
]
const jaas = (name: string, sections: Record<string, string>) =>
  `java.security.auth.login.config=${write(
    name,
    ...Object.entries(sections).map(
      ([section, options]) => `${section} { org.apache.zookeeper.server.auth.DigestLoginModule required ${options}; };`,
    ),
  )}`
const JAAS = jaas('jaas.conf', { Server: 'user_bob="a-secret"', Client: 'username="bob" password="a-secret"' })
const LIMIT = 'jute.maxbuffer=1200000'
const LARGE = 'x'.repeat(1_100_000)

interface Way {
  readonly options?: readonly string[]
  readonly variables?: Readonly<Record<string, string>>
}

interface Row {
  readonly words: readonly string[]
  /** The exit code and the output that show that the command has got through. */
  readonly result?: readonly [number, RegExp]
  /** The command needs no admin port. */
  readonly isSession?: true
}

const COMMANDS: Record<string, Row> = {
  create: { words: ['/new', 'x'], isSession: true },
  set: { words: ['/new', 'y'], isSession: true },
  delete: { words: ['/new'], isSession: true },
  watch: { words: ['-n', '0', '/a'], isSession: true },
  shell: { words: ['get', '/a'], result: [0, /^old$/m], isSession: true },
  ...Object.fromEntries(
    ['get', 'ls', 'stat', 'tree', 'find', 'du', 'getAcl', 'export', 'queue', 'locks'].map((name) => [
      name,
      { words: ['/a'], isSession: true },
    ]),
  ),
  lock: { words: ['/lock', '--wait', '0', '--', 'true'], result: [75, /it is held by/], isSession: true },
  history: { words: ['/a'], result: [0, /created/] },
  why: { words: ['/a'], result: [0, /created/] },
  diff: { words: ['/a', '--from', '0x2'] },
  revert: { words: ['/a', '--to', '0x2', '--yes'] },
  status: { words: [], result: [0, /standalone/] },
  doctor: { words: ['--json'], result: [expect.any(Number), /"isExamined": true/] },
  top: { words: ['--json'], result: [0, /"members"/] },
  member: { words: ['remove', '2'], result: [1, /The server is standalone/] },
  'move-leader': { words: [], result: [1, /standalone/] },
  backup: { words: ['BACKUP'] },
  restore: { words: ['BACKUP', '--yes'] },
}

async function run(name: string, words: readonly string[], { options = [], variables = {} }: Way = {}) {
  const environment = new FakeEnvironment({ ZOOCFGDIR: directory, ...variables }, directory)
  const code = await runCommand([name, ...options, ...words], environment)
  return { name, code, out: environment.stdout, error: environment.stderr }
}

/** The names of the commands whose help has `--server`, in the order of the table. */
const names = await (async () => {
  const listed = [...(await run('--help', [])).out.matchAll(/^ {2}tskeeper (\S+)/gm)].flatMap(([, each = '']) => each.split('|'))
  const found: string[] = []
  for (const name of listed.filter((each) => !/^(serve|server|cleanup|log|snapshot)$/.test(each)))
    if ((await run(name, ['--help'])).out.match(/--server\b/)) found.push(name)
  const order = Object.keys(COMMANDS)
  return found
    .filter((name) => name !== 'lock' || process.platform !== 'win32')
    .toSorted((one, other) => order.indexOf(one) - order.indexOf(other))
})()
const sessionNames = names.filter((name) => COMMANDS[name]?.isSession)

/** Only the super user and bob may use the tree, and the TLS port and the admin port demand a certificate. */
async function start() {
  const server = await ServerFixture.start({
    ...ADMIN,
    secureClientPort: await freePort(),
    'ssl.keyStore.location': golden('server.pem'),
    'ssl.trustStore.location': CA,
    'ssl.quorum.keyStore.location': golden('server.pem'),
    'ssl.quorum.trustStore.location': CA,
    'admin.forceHttps': true,
    'admin.needClientAuth': true,
    'DigestAuthenticationProvider.superDigest': generateDigest('super:a-secret', 'SHA1'),
    'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
    ...Object.fromEntries([JAAS, LIMIT].map((line) => line.split('='))),
  })
  const plain = `127.0.0.1:${server.port}`
  const zk = await connect(plain, { auth: [{ scheme: 'digest', auth: 'super:a-secret' }], maxPacketBytes: 1_200_000 })
  const acl = [{ scheme: 'sasl', id: 'bob', perms: 31 }]
  await zk.create('/a', 'old', { acl })
  await zk.create('/lock', '', { acl })
  await zk.setAcl('/', acl)
  await new Lock(zk, '/lock').acquire()
  const stop = async () => {
    await zk.close()
    await server[Symbol.asyncDispose]()
  }
  return {
    zk,
    plain,
    adminPort: new URL(server.adminUrl).port,
    secure: `127.0.0.1:${server.securePort}`,
    data: join(server.directory, 'data'),
    [Symbol.asyncDispose]: stop,
  }
}

async function expectSuccess(commands: readonly string[], way: Way, warning = /^(?![^]*Warning)/): Promise<void> {
  const backup = `${crypto.randomUUID()}.snap`
  for (const name of commands) {
    const { words = [], result: [code, text] = [0, /^/] } = COMMANDS[name] ?? {}
    const { out, error, ...ran } = await run(
      name,
      words.map((word) => (word === 'BACKUP' ? backup : word)),
      way,
    )
    expect({ ...ran, text: out + error, error }).toEqual({
      name,
      code,
      text: expect.stringMatching(text),
      error: expect.stringMatching(warning),
    })
  }
}

test('the table has every command that takes --server', () => {
  expect(names.length).toBeGreaterThan(20)
  expect(Object.keys(COMMANDS)).toEqual(expect.arrayContaining(names))
})

/** The variable that leads to a zoo.cfg with these ports. */
function configOf(securePort: string, adminPort: string): { ZOOCFGDIR: string } {
  const name = crypto.randomUUID()
  mkdirSync(join(directory, name))
  const stores = ['ssl', 'ssl.quorum'].flatMap((key) => [
    `${key}.keyStore.location=${golden('server.pem')}`,
    `${key}.trustStore.location=${CA}`,
  ])
  const ports = [`secureClientPort=${securePort}`, `admin.serverPort=${adminPort}`, 'admin.forceHttps=true']
  const addresses = ['secureClientPortAddress=127.0.0.1', 'admin.serverAddress=127.0.0.1']
  write(`${name}/zoo.cfg`, `dataDir=${slashed(join(directory, name, 'absent'))}`, ...stores, ...ports, ...addresses)
  return { ZOOCFGDIR: join(directory, name) }
}

// Each way also sets the sources that it overrides, to values that fail.
const WAYS: Record<string, (address: string, adminPort: string) => Way> = {
  'zoo.cfg and variables': (address, adminPort) => ({
    variables: {
      ...configOf(address.split(':')[1] ?? '', adminPort),
      TSKEEPER_AUTH: LOGIN,
      TSKEEPER_CA: CA,
      TSKEEPER_CERT: CERT,
      TSKEEPER_KEY: KEY,
    },
  }),
  options: (address) => ({
    options: ['--server', address, '--auth', LOGIN, '--ca', CA, '--cert', CERT, '--key', KEY],
    variables: { TSKEEPER_SERVER: '/', TSKEEPER_AUTH: 'digest a:b', TSKEEPER_CA: 'no', TSKEEPER_CERT: 'no', TSKEEPER_KEY: 'no' },
  }),
  variables: (address) => ({
    variables: {
      ...configOf('1', '2'),
      TSKEEPER_SERVER: address,
      TSKEEPER_AUTH: LOGIN,
      TSKEEPER_CA: CA,
      TSKEEPER_CERT: CERT,
      TSKEEPER_KEY: KEY,
    },
  }),
  'a file': (address) => ({
    options: [`--client-configuration=${write('tls.properties', ...TLS)}`, '--auth=digest:super:a-secret'],
    variables: { TSKEEPER_SERVER: address },
  }),
  "Java's flags": (address) => ({
    variables: { TSKEEPER_SERVER: address, TSKEEPER_AUTH: LOGIN, CLIENT_JVMFLAGS: flags(...TLS) },
  }),
}

// `top` measures for two seconds, so the ways run side by side.
test.concurrent.each(Object.keys(WAYS))('every command takes its server, login and TLS from %s', async (way) => {
  await using server = await start()
  await expectSuccess(names, WAYS[way]?.(server.secure, server.adminPort) ?? {})
})

test('every session takes its login from a JAAS file, and fails without a login', async () => {
  await using server = await start()
  const variables = { TSKEEPER_SERVER: server.plain }
  await expectSuccess(sessionNames, { variables: { ...variables, CLIENT_JVMFLAGS: flags(JAAS) } })
  await expectSuccess(sessionNames, { variables, options: ['--client-configuration', write('jaas.properties', JAAS)] })
  for (const name of ['create', 'get', 'shell'])
    expect(await run(name, COMMANDS[name]?.words ?? [], { variables })).toMatchObject({
      name,
      error: expect.stringContaining('permission'),
    })
})

test.each(['CLIENT_JVMFLAGS', 'JVMFLAGS', 'JAVA_TOOL_OPTIONS', 'a file'])(
  'every command that writes takes jute.maxbuffer from %s',
  async (source) => {
    await using server = await start()
    const given = { TSKEEPER_SERVER: server.plain, TSKEEPER_AUTH: LOGIN }
    const way: Way =
      source === 'a file'
        ? { variables: given, options: ['--client-configuration', write('limit.properties', LIMIT)] }
        : { variables: { ...given, [source]: flags(LIMIT) } }
    expect(await run('create', ['/large', LARGE], { variables: given })).toMatchObject({ code: 1 })
    expect(await run('create', ['/large', LARGE], way)).toMatchObject({ code: 0, error: '' })
    expect(await run('set', ['/large', LARGE], way)).toMatchObject({ code: 0, error: '' })
    expect(await run('shell', ['set', '/large', LARGE], way)).toMatchObject({ code: 0, error: '' })
    const moment = `0x${(await server.zk.exists('/large'))?.mzxid.toString(16)}`
    await server.zk.delete('/large')
    const data = ['--data', server.data]
    expect(await run('revert', ['/large', '--to', moment, '--yes', ...data], way)).toMatchObject({ code: 0 })
    expect((await server.zk.exists('/large'))?.dataLength).toBe(LARGE.length)
  },
)

test('every command names TLS as the cause at a TLS port', async () => {
  await using server = await start()
  const results = names.map((name) => run(name, COMMANDS[name]?.words ?? [], { variables: { TSKEEPER_SERVER: server.secure } }))
  for (const { name, code, out, error } of await Promise.all(results))
    expect([name, code > 0, out + error]).toEqual([name, true, expect.stringMatching(/TLS.*--ca FILE/)])
})

test('the variables may hold PEM text, for the client port and the admin port', async () => {
  await using server = await start()
  const variables = {
    TSKEEPER_SERVER: server.secure,
    TSKEEPER_AUTH: LOGIN,
    TSKEEPER_CA: readFileSync(CA, 'utf8'),
    TSKEEPER_CERT: readFileSync(CERT, 'utf8').replaceAll('\n', '\r\n'),
    TSKEEPER_KEY: KEY_TEXT.replaceAll('\n', '\\n'),
  }
  await expectSuccess(['get', 'backup'], { variables })
})

test('no command advises a certificate to a user whose certificate is refused', async () => {
  await using server = await start()
  const variables = { TSKEEPER_CA: CA, TSKEEPER_CERT: golden('unknown.pem') }
  // From the plain port, commands get as far as the admin port.
  for (const address of [server.secure, server.plain]) {
    for (const name of address === server.secure ? ['get', 'shell', 'status', 'restore'] : ['history', 'backup']) {
      const way = { variables: { ...variables, TSKEEPER_SERVER: address } }
      const { out, error } = await run(name, name === 'restore' ? [server.data, '--yes'] : (COMMANDS[name]?.words ?? []), way)
      expect([name, out + error]).toEqual([name, expect.stringMatching(/^(?![^]*--cert)[^]*may not trust your certificate/)])
    }
  }
})

test('no command shows a key or a password that is malformed or misplaced', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const lines = KEY_TEXT.split('\n').slice(1, -1)
  const secrets = ['hunter2', ...lines.map((line) => line.slice(0, 16)), btoa(KEY_TEXT).slice(40, 60)]
  const keys = [KEY_TEXT, KEY_TEXT.slice(0, -40), btoa(KEY_TEXT), lines.join(''), lines.join('\n'), 'hunter2']
  const logins = ['bob:hunter2', 'hunter2', 'digest hunter2', 'digets bob:hunter2', 'digest bob hunter2']
  const ways: Way[] = [
    ...keys.map((key) => ({ variables: { TSKEEPER_CERT: golden('server.pem'), TSKEEPER_KEY: key } })),
    ...keys.map((key) => ({ options: ['--cert', CERT, `--key=${key}`] })),
    ...keys.slice(0, -1).flatMap((key) => [{ variables: { TSKEEPER_CA: key } }, { variables: { TSKEEPER_CERT: key } }]),
    ...logins.map((login) => ({ variables: { TSKEEPER_AUTH: login } })),
    { options: ['--cert', CERT, '--key', KEY_TEXT] },
    { options: [`--client-configuration=${KEY_TEXT}`] },
    { options: [KEY_TEXT] },
    { options: ['--auth', 'digest', 'bob:hunter2'] },
    { options: ['--auth digest bob:hunter2'] },
    { options: ['--server', 'digest bob:hunter2'] },
    { options: ['--server', 'zk://bob:hunter2@127.0.0.1:1'] },
  ]
  const shown: string[] = []
  for (const { options = [], variables } of ways) {
    const way = { options, variables: { TSKEEPER_SERVER: `127.0.0.1:${server.port}`, ...variables } }
    // All commands read the variables in one place, but parse their arguments in several ways.
    const some = variables === undefined && options.length < 3 ? names : ['set', 'shell', 'lock', 'doctor', 'backup']
    const results = some.map((name) => run(name, name === 'lock' ? ['/lock', '--', 'true'] : (COMMANDS[name]?.words ?? []), way))
    for (const { name, out, error } of await Promise.all(results))
      if (secrets.some((secret) => (out + error).includes(secret)))
        shown.push(`${name} ${JSON.stringify(way).slice(0, 130)}: ${(out + error).slice(0, 300)}`)
  }
  expect(shown).toEqual([])
})

test('names that only resemble a secret are shown, and the options of a child command are its own', async () => {
  await using server = await ServerFixture.start()
  const variables = { TSKEEPER_SERVER: `127.0.0.1:${server.port}` }
  const unmounted = { options: ['--cert', CERT, '--key', '/run/no-secrets/tls_key'], variables }

  expect((await run('get', ['/daily digest 08:00/x'], { variables })).error).toContain('/daily digest 08:00/x')
  expect((await run('get', ['/'], unmounted)).error).toContain('/run/no-secrets/tls_key')
  // The invalid path ends the command, which is checked after the options.
  const { error } = await run('watch', ['/a//b', '--', 'tool', '--auth', 'digest', 'a:b'], { variables })
  expect(error).toContain('/a//b')
})

test("every session takes TLS from Kafka's file, and from stores without the switch", async () => {
  await using server = await start()
  const variables = { TSKEEPER_SERVER: server.secure, TSKEEPER_AUTH: LOGIN }
  const stores = TLS.slice(1)
  const kafkas = ['zookeeper.ssl.client.enable=true', ...stores.map((line) => line.replace('Store', 'store'))]
  for (const lines of [stores, kafkas])
    await expectSuccess(sessionNames, { variables, options: ['--client-configuration', write('other.properties', ...lines)] })
})

test.each([
  [flags(`zookeeper.ssl.trustStore.location=${CA}`), /it has no TLS, but your settings ask for it/],
  [flags('zookeeper.ssl.client.enable=true'), /it has no TLS, but your settings ask for it/],
  [flags('zookeeper.client.secrue=true'), /secrue has no effect/],
  [flags('jute.maxbuffer=4M'), /jute\.maxbuffer must be a whole number, not 4M/],
  [flags('java.security.auth.login.config=absent'), /absent cannot be read/],
  [flags(jaas('wrong.conf', { Client: 'username="bob" password="wrong"' })), /auth/i],
])('with %s, no command goes on without the setting', async (CLIENT_JVMFLAGS, cause) => {
  await using server = await ServerFixture.start(Object.fromEntries([JAAS.split('=')]))
  const variables = { TSKEEPER_SERVER: `127.0.0.1:${server.port}`, CLIENT_JVMFLAGS }
  for (const name of ['create', 'shell', 'revert']) {
    const { code, error } = await run(name, COMMANDS[name]?.words ?? [], { variables })
    expect([name, code > 0, error]).toEqual([name, true, expect.stringMatching(cause)])
  }
})

test("a server's own flags in JVMFLAGS stop no command", async () => {
  await using server = await ServerFixture.start(ADMIN)
  const JVMFLAGS = flags('zookeeper.ssl.keyStore.location=absent', jaas('server.conf', { Server: 'user_a="b"' }))
  const variables = { TSKEEPER_SERVER: `127.0.0.1:${server.port}`, JVMFLAGS }
  await expectSuccess(['create', 'set', 'delete', 'status', 'backup', 'restore'], { variables }, /^/)
})

test.each([
  [['--key', KEY], '--key needs a certificate'],
  [['--cert', CERT], 'cert.pem has no private key in PEM. Name one with --key'],
  [['--cert', KEY], 'key.pem has no certificate in PEM'],
  [['--cert', 'absent'], '--cert: absent cannot be read'],
  [['--cert', CERT, '--key', golden('server.pem')], 'the key belongs to another certificate'],
  [['--cert', golden('server-encrypted.pem')], 'the key needs its zookeeper.ssl.keyStore.password'],
])('%j is refused with its cause', async (options, cause) => {
  await using server = await ServerFixture.start()
  for (const name of ['set', 'shell', 'status']) {
    const way = { options, variables: { TSKEEPER_SERVER: `127.0.0.1:${server.port}` } }
    const { code, error } = await run(name, COMMANDS[name]?.words ?? [], way)
    expect([name, code > 0, error]).toEqual([name, true, expect.stringContaining(cause)])
  }
})
