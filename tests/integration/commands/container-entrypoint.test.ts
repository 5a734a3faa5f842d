// Runs the container's entrypoint like docker, with variables. Compares the written configuration line by line, and starts three
// servers with it.

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest'
import { containerFindings } from '../../../packages/cli/src/doctor/startup-checks.ts'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { makeInstallation } from '../../support/installation.ts'
import { RawClient } from '../../support/raw-client.ts'
import { freePort } from '../../support/server-process.ts'
import { until, untilServing } from '../../support/waiting.ts'

const INSTALLATION = makeInstallation()
const ENTRYPOINT = join(INSTALLATION, 'docker', 'entrypoint.sh')
cpSync(fileURLToPath(new URL('../../../docker/entrypoint.sh', import.meta.url)), ENTRYPOINT)
/** The shell of the image, if this machine has it: it supports only POSIX. */
const SHELL = existsSync('/bin/dash') ? '/bin/dash' : '/bin/sh'

let directory = ''
const children: ChildProcess[] = []

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'tskeeper-entrypoint-'))
})

afterEach(async () => {
  for (const child of children.splice(0)) {
    child.kill('SIGKILL')
    if (child.exitCode === null && child.signalCode === null) await new Promise((resolve) => child.once('exit', resolve))
  }
  rmSync(directory, { recursive: true, force: true })
})

afterAll(() => rmSync(INSTALLATION, { recursive: true, force: true }))

type Variables = Readonly<Record<string, string>>

/** The variables that docker would set, with directories of this test instead of the image's. */
function environment(home: string, variables: Variables): Record<string, string> {
  return {
    PATH: process.env['PATH'] ?? '',
    ZOO_CONF_DIR: join(home, 'conf'),
    ZOO_DATA_DIR: join(home, 'data'),
    ZOO_DATA_LOG_DIR: join(home, 'datalog'),
    ZOO_LOG_DIR: join(home, 'logs'),
    ...variables,
  }
}

/** Runs the script to its end. Its last command only prints its environment. */
function enter(variables: Variables = {}, command: readonly string[] = ['env']): string {
  return execFileSync(SHELL, [ENTRYPOINT, ...command], {
    env: environment(directory, variables),
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  })
}

const config = (): string => readFileSync(join(directory, 'conf', 'zoo.cfg'), 'utf8')
const myId = (): string => readFileSync(join(directory, 'data', 'myid'), 'utf8')

/** The first lines of each configuration, in their order. */
function firstLines(changed: Variables = {}): string[] {
  const values = {
    dataDir: join(directory, 'data'),
    dataLogDir: join(directory, 'datalog'),
    tickTime: '2000',
    initLimit: '5',
    syncLimit: '2',
    'autopurge.snapRetainCount': '3',
    'autopurge.purgeInterval': null,
    maxClientCnxns: '60',
    standaloneEnabled: 'true',
    'admin.enableServer': 'true',
    ...changed,
  }
  return Object.entries(values).flatMap(([key, value]) => (value === null ? [] : `${key}=${value}`))
}

const ALONE = 'server.1=localhost:2888:3888;2181'
const THREE = ['server.1=zoo1:2888:3888;2181', 'server.2=zoo2:2888:3888;2181', 'server.3=zoo3:2888:3888;2181']

interface Row {
  readonly what: string
  readonly variables: Variables
  readonly changed?: Variables
  /** The lines after the first ones. */
  readonly lines: readonly string[]
  readonly id?: string
}

const OFFICIAL: readonly Row[] = [
  { what: 'nothing', variables: {}, lines: [ALONE] },
  {
    what: 'an id and three servers',
    variables: { ZOO_MY_ID: '2', ZOO_SERVERS: THREE.join(' ') },
    lines: THREE,
    id: '2',
  },
  {
    what: 'servers with blanks and line ends between them',
    variables: { ZOO_SERVERS: `  ${THREE[0]} \n\t${THREE[1]}  ${THREE[2]}\n` },
    lines: THREE,
  },
  {
    what: 'every single value',
    variables: {
      ZOO_TICK_TIME: '500',
      ZOO_INIT_LIMIT: '20',
      ZOO_SYNC_LIMIT: '7',
      ZOO_AUTOPURGE_SNAPRETAINCOUNT: '5',
      ZOO_AUTOPURGE_PURGEINTERVAL: '24',
      ZOO_MAX_CLIENT_CNXNS: '0',
      ZOO_STANDALONE_ENABLED: 'false',
      ZOO_ADMINSERVER_ENABLED: 'false',
    },
    changed: {
      tickTime: '500',
      initLimit: '20',
      syncLimit: '7',
      'autopurge.snapRetainCount': '5',
      'autopurge.purgeInterval': '24',
      maxClientCnxns: '0',
      standaloneEnabled: 'false',
      'admin.enableServer': 'false',
    },
    lines: [ALONE],
  },
  {
    what: 'a whitelist and further keys, which come last',
    variables: {
      ZOO_CFG_EXTRA: 'metricsProvider.className=a.b.C metricsProvider.httpPort=7070',
      ZOO_4LW_COMMANDS_WHITELIST: 'srvr, mntr, ruok',
    },
    lines: [ALONE, '4lw.commands.whitelist=srvr, mntr, ruok', 'metricsProvider.className=a.b.C', 'metricsProvider.httpPort=7070'],
  },
  {
    what: 'a star, which is a value and no pattern for files',
    variables: { ZOO_4LW_COMMANDS_WHITELIST: '*', ZOO_CFG_EXTRA: 'a=* /*' },
    lines: [ALONE, '4lw.commands.whitelist=*', 'a=*', '/*'],
  },
  { what: 'a client port of its own', variables: { ZOO_CFG_EXTRA: 'clientPort=2182' }, lines: ['clientPort=2182'] },
  {
    what: 'a further port for TLS',
    variables: { ZOO_CFG_EXTRA: 'secureClientPort=2281' },
    lines: [ALONE, 'secureClientPort=2281'],
  },
  {
    what: 'servers without client ports, as up to 3.4',
    variables: { ZOO_SERVERS: 'server.1=0.0.0.0:2888:3888 server.2=zoo2:2888:3888' },
    lines: ['clientPort=2181', 'server.1=0.0.0.0:2888:3888', 'server.2=zoo2:2888:3888'],
  },
  {
    what: 'empty variables, which are like none',
    variables: { ZOO_SERVERS: '', ZOO_MY_ID: '', ZOO_TICK_TIME: '' },
    lines: [ALONE],
  },
]

const OLDER: readonly Row[] = [
  {
    what: 'three servers and a port, as in the guides',
    variables: {
      SERVER_ID: '3',
      ADDITIONAL_ZOOKEEPER_1: 'server.1=localhost:2888:3888',
      ADDITIONAL_ZOOKEEPER_2: 'server.2=localhost:2889:3889',
      ADDITIONAL_ZOOKEEPER_3: 'server.3=localhost:2890:3890',
      ADDITIONAL_ZOOKEEPER_4: 'clientPort=2183',
    },
    lines: ['server.1=localhost:2888:3888', 'server.2=localhost:2889:3889', 'server.3=localhost:2890:3890', 'clientPort=2183'],
    id: '3',
  },
  {
    what: 'more than nine lines, in the order of their numbers',
    variables: Object.fromEntries([11, 2, 10, 1, 100].map((number) => [`ADDITIONAL_ZOOKEEPER_${number}`, `key${number}=x`])),
    lines: [ALONE, 'key1=x', 'key2=x', 'key10=x', 'key11=x', 'key100=x'],
  },
  {
    what: 'servers without a word about ports: that image had 2181',
    variables: { SERVER_ID: '1', ADDITIONAL_ZOOKEEPER_1: 'server.1=a:2888:3888', ADDITIONAL_ZOOKEEPER_2: 'server.2=b:2888:3888' },
    lines: ['clientPort=2181', 'server.1=a:2888:3888', 'server.2=b:2888:3888'],
  },
  {
    what: 'servers with their client ports',
    variables: { ADDITIONAL_ZOOKEEPER_1: 'server.1=a:2888:3888;2182' },
    lines: ['server.1=a:2888:3888;2182'],
  },
  { what: 'a port alone', variables: { ADDITIONAL_ZOOKEEPER_1: 'clientPort=2182' }, lines: ['clientPort=2182'] },
  {
    what: 'values with blanks, quotes and everything that a shell could take for its own',
    variables: { ADDITIONAL_ZOOKEEPER_1: `a=  "b  c" 'd' \\n %s $HOME $(id) \`id\` * ; # &` },
    lines: [ALONE, `a=  "b  c" 'd' \\n %s $HOME $(id) \`id\` * ; # &`],
  },
  {
    what: 'what only looks like such a variable',
    variables: {
      OTHER: 'text\nADDITIONAL_ZOOKEEPER_5=not=set',
      ADDITIONAL_ZOOKEEPER_x: 'a=b',
      ADDITIONAL_ZOOKEEPER_: 'a=b',
      MY_ADDITIONAL_ZOOKEEPER_1: 'a=b',
    },
    lines: [ALONE],
  },
  {
    what: 'both families: the newer id, and the older lines last',
    variables: {
      ZOO_MY_ID: '2',
      SERVER_ID: '3',
      ZOO_SERVERS: THREE.join(' '),
      ZOO_CFG_EXTRA: 'a=1',
      ADDITIONAL_ZOOKEEPER_1: 'a=2',
    },
    lines: [...THREE, 'a=1', 'a=2'],
    id: '2',
  },
]

function checkFiles({ variables, changed, lines, id = '1' }: Row): void {
  enter(variables)
  expect(config()).toBe([...firstLines(changed), ...lines, ''].join('\n'))
  expect(myId()).toBe(`${id}\n`)
}

test.each(OFFICIAL)("the official image's variables make zoo.cfg and myid: $what", checkFiles)

test.each(OLDER)('SERVER_ID and ADDITIONAL_ZOOKEEPER_n make zoo.cfg and myid: $what', checkFiles)

test('an existing configuration and id are not changed', () => {
  mkdirSync(join(directory, 'conf'))
  writeFileSync(join(directory, 'conf', 'zoo.cfg'), 'mine=1')
  enter({ ZOO_MY_ID: '7' })
  expect([config(), myId()]).toEqual(['mine=1', '7\n'])
  enter({ ZOO_MY_ID: '8', ZOO_TICK_TIME: '1' })
  expect([config(), myId()]).toEqual(['mine=1', '7\n'])
})

test.each<Variables>([
  { ZOO_SERVERS: THREE.join(' ') },
  { ZOO_CFG_EXTRA: THREE.join(' ') },
  { ADDITIONAL_ZOOKEEPER_1: 'server.1=a:1:2', ADDITIONAL_ZOOKEEPER_2: 'server.2=b:1:2' },
  { ZOO_SERVER_ID: '1', ZOO_SERVERS: 'a:1:2,b:1:2' },
])('with the members %j, a mounted zoo.cfg must name an ensemble, which may be another one', (variables) => {
  const path = join(directory, 'conf', 'zoo.cfg')
  mkdirSync(join(directory, 'conf'))
  writeFileSync(path, 'clientPort=2181\n')
  expect(() => enter(variables)).toThrow(/zoo\.cfg exists and lacks .* server\.2=/)
  for (const members of ['server.1=c:1:2\nserver.4=d:1:2\n', 'dynamicConfigFile=/conf/zoo.cfg.dynamic\n']) {
    writeFileSync(path, members)
    enter(variables)
    expect(config()).toBe(members)
  }
})

const ARCHIVE = 'server.4=d:0:3888:observer'

test.each<[Variables, string[], boolean]>([
  [{ ZOO_SERVERS: THREE.join(' ') }, [ALONE], true],
  [{ ZOO_SERVERS: THREE.join(' ') }, [ALONE, ARCHIVE], true],
  [{ ZOO_SERVER_ID: '1', ZOO_SERVERS: 'a:1:2,b:1:2' }, [ALONE], true],
  [{ ZOO_SERVERS: THREE.join(' ') }, [ALONE, 'server.5=e:2888:3888;2181'], false],
  [{ ZOO_SERVERS: `${ALONE} ${ARCHIVE}` }, [ALONE, ARCHIVE], false],
  [{ ZOO_SERVERS: ALONE }, [ALONE], false],
])('the members %j with a dynamic file of %j are refused, which doctor predicts: %s', async (variables, lines, isRefused) => {
  const path = join(directory, 'conf', 'zoo.cfg')
  const dynamicPath = `${path}.dynamic.100000000`
  mkdirSync(join(directory, 'conf'))
  writeFileSync(dynamicPath, `${lines.join('\n')}\n`)
  const settings = `dataDir=${directory}/data\ninitLimit=5\nsyncLimit=2\nstandaloneEnabled=false\n`
  writeFileSync(path, `${settings}dynamicConfigFile=${dynamicPath}\n`)
  const env = environment(directory, variables)
  const findings = containerFindings(path, new FakeEnvironment(env, directory))
  const entry = spawnSync(SHELL, [ENTRYPOINT, 'true', 'zkServer.sh'], { env, encoding: 'utf8' })
  expect(entry.status).toBe(isRefused ? 1 : 0)
  for (const output of [entry.stderr, JSON.stringify(findings)])
    expect(output.includes(`${dynamicPath}, which lists at most one voter`)).toBe(isRefused)
})

test.each<Variables>([
  { ZOO_CFG_acl_inherit: '/' },
  { ZOO_CFG_EXTRA: 'snapCount=7 acl.inherit=/' },
  { TSKEEPER_IMAGE_STYLE: 'bitnami', ZOO_CFG_EXTRA: 'acl.inherit=/' },
  { TSKEEPER_IMAGE_STYLE: 'confluent', ADDITIONAL_ZOOKEEPER_1: 'acl.inherit = /' },
])('a mounted zoo.cfg must have the protection that %j asks for', (variables) => {
  const path = join(directory, 'conf', 'zoo.cfg')
  mkdirSync(join(directory, 'conf'))
  writeFileSync(path, 'clientPort=2181\n')
  expect(() => enter(variables)).toThrow(/Remove the file or the variables, or set: acl\.inherit=\/$/m)
  writeFileSync(path, 'clientPort=2181\nacl.inherit=/\n')
  enter(variables)
  expect(config()).toContain('acl.inherit=/')
})

test('SERVER_ID is written at every start', () => {
  enter({ SERVER_ID: '1' })
  enter({ SERVER_ID: '2' })
  expect(myId()).toBe('2\n')
})

test('only its owner can read a zoo.cfg with added lines, which may hold passwords', () => {
  enter({ ZOO_CFG_EXTRA: 'console.password=x' })
  expect(statSync(join(directory, 'conf', 'zoo.cfg')).mode & 0o777).toBe(0o600)
})

test('directories may have blanks and quotes in their names only if they exist', () => {
  const data = join(directory, 'my "data"  $x')
  expect(() => enter({ ZOO_DATA_DIR: data })).toThrow('names no directory')
  mkdirSync(data)
  enter({ ZOO_DATA_DIR: data, ZOO_MY_ID: '4' })
  expect(config().split('\n')[0]).toBe(`dataDir=${data}`)
  expect(readFileSync(join(data, 'myid'), 'utf8')).toBe('4\n')
})

test('the command gets its arguments as they are, and finds the configuration', () => {
  expect(enter({}, ['printf', '%s|', 'a  b', '', '*', '"'])).toBe('a  b||*|"|')
  expect(enter().split('\n')).toContain(`ZOOCFGDIR=${join(directory, 'conf')}`)
})

test('a directory that cannot be written ends the start, and the message says what to do', () => {
  writeFileSync(join(directory, 'conf'), 'a file where a directory should be')
  expect(() => enter()).toThrow(/conf\/zoo\.cfg cannot be written by user \d+\. Make that user the owner/)
  expect(existsSync(join(directory, 'data'))).toBe(false)
})

test("a server started as root gives the directories to the image's user and continues as that user", () => {
  // Replacements for these programs, which print their arguments. The test may run without root and must not change owners.
  const programs = join(directory, 'programs')
  mkdirSync(programs)
  const calls = join(directory, 'calls')
  for (const [name, answer] of [
    ['id', 'echo 0'],
    ['chown', `echo "chown $*" >> ${calls}`],
    ['setpriv', `echo "setpriv $*" >> ${calls}`],
  ] as const)
    writeFileSync(join(programs, name), `#!/bin/sh\n${answer}\n`, { mode: 0o755 })
  const home = (name: string): string => join(directory, name)
  enter({ PATH: `${programs}:${process.env['PATH']}` }, ['zkServer.sh', 'start-foreground'])
  expect(readFileSync(calls, 'utf8').split('\n')).toEqual([
    `chown -R 1000:1000 ${home('data')} ${home('datalog')} ${home('logs')}`,
    `chown 1000:1000 ${home('conf')}`,
    `setpriv --reuid=1000 --regid=1000 --clear-groups ${ENTRYPOINT} zkServer.sh start-foreground`,
    '',
  ])
})

test("Bitnami's logins from a file: a client with the password writes, and an anonymous one does not", async () => {
  const port = await freePort()
  writeFileSync(join(directory, 'password'), '\uFEFFa"b\\c\r\n')
  const env = environment(directory, {
    ZOO_PORT_NUMBER: String(port),
    ZOO_CFG_clientPortAddress: '127.0.0.1',
    ZOO_ENABLE_ADMIN_SERVER: 'no',
    ZOO_ENABLE_AUTH: 'yes',
    ZOO_SERVER_USERS: 'app',
    ZOO_SERVER_PASSWORDS_FILE: join(directory, 'password'),
    ZOO_CLIENT_USER: 'app',
    ZOO_CLIENT_PASSWORD: 'a"b\\c',
  })
  children.push(
    spawn(SHELL, [ENTRYPOINT, join(INSTALLATION, 'bin', 'zkServer.sh'), 'start-foreground'], { env, stdio: 'ignore' }),
  )
  await untilServing(port)
  const create = (configuration: string, path: string) =>
    spawnSync(join(INSTALLATION, 'bin', 'zkCli.sh'), ['-server', `127.0.0.1:${port}`, 'create', path], {
      env: { PATH: env['PATH'], ZOOCFGDIR: configuration },
      encoding: 'utf8',
    })
  expect(create(directory, '/node').status).not.toBe(0)
  const { stdout, stderr } = create(join(directory, 'conf'), '/node')
  expect(stdout + stderr).toContain('Created /node')
})

test("a zoo.cfg generated for another image's variables is rewritten at each start until the user removes its marker", () => {
  enter({ ZOO_SERVER_ID: '2', ZOO_SNAPCOUNT: '7' })
  enter({ ZOO_SERVER_ID: '3', ZOO_SNAPCOUNT: '8' })
  expect([config().match(/snapCount.*/g), myId()]).toEqual([['snapCount=8'], '3\n'])
  writeFileSync(join(directory, 'conf', 'zoo.cfg'), config().replace(/^#.*\n/, ''))
  enter({ ZOO_SNAPCOUNT: '9' })
  expect(config()).toContain('snapCount=8\n')
  expect(() =>
    enter({ ZOO_SERVERS: 'a:1:2,b:1:2', ZOO_ENABLE_AUTH: 'yes', ZOO_SERVER_USERS: 'u', ZOO_SERVER_PASSWORDS: 'p' }),
  ).toThrow(/zoo\.cfg exists and lacks .* server\.2=b:1:2;2181 sessionRequireClientSASLAuth=true java\.security/)
})

async function enterWithMountedFile(lines: string, extra: string) {
  const path = join(directory, 'conf', 'zoo.cfg')
  const ports = await Promise.all(Array.from({ length: 10 }, () => freePort()))
  const text = `dataDir=${directory}/data clientPort=% clientPortAddress=127.0.0.1 admin.serverPort=% ${lines}`
  mkdirSync(join(directory, 'conf'))
  writeFileSync(
    path,
    text.replaceAll(' ', '\n').replaceAll('%', () => String(ports.pop())),
  )
  const env = environment(directory, { ZOO_CFG_EXTRA: extra })
  const entry = spawnSync(SHELL, [ENTRYPOINT, 'true', 'zkServer.sh'], { env, encoding: 'utf8' })
  return { entry, path, doctor: new FakeEnvironment(env, directory) }
}

const TWO_MEMBERS = 'initLimit=5 syncLimit=2 server.1=127.0.0.1:%:% server.2=127.0.0.1:%:%'
const QUORUM_SASL = ['enable', 'learnerRequire', 'serverRequire'].map((name) => `quorum.auth.${name}Sasl=true`).join(' ')
const METRICS = 'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider'

test.each([
  ['', 'acl.inherit=/', true],
  ['', 'sslQuorum=true', true],
  ['', 'ssl.protocol=TLSv1.3', false],
  ['secureClientPort=% ssl.keyStore.location=/k.pem', 'ssl.protocol=TLSv1.3', true],
  ['', 'metricsProvider.httpHost=127.0.0.1', false],
  [`${METRICS} metricsProvider.httpPort=%`, 'metricsProvider.httpHost=127.0.0.1', true],
  [`${TWO_MEMBERS} quorum.auth.password=hush-hush-hush-hush`, QUORUM_SASL, false],
  [TWO_MEMBERS, QUORUM_SASL, true],
])('a mounted file with "%s" lacks the protection %s: %s', async (lines, extra, isLacking) => {
  const { entry, path, doctor } = await enterWithMountedFile(lines, extra)
  expect(entry.status).toBe(isLacking ? 1 : 0)
  for (const output of [entry.stderr, JSON.stringify(containerFindings(path, doctor))])
    expect(output.includes(`or set: ${extra}`)).toBe(isLacking)
})

test('a superuser that a mounted file drops is named in a warning, without its hash', async () => {
  const { entry, path, doctor } = await enterWithMountedFile('', 'DigestAuthenticationProvider.superDigest=super:hush')
  expect(entry.status).toBe(0)
  await runCommand(['doctor', '--config', path, '--admin', `127.0.0.1:${/serverPort=(\d+)/.exec(config())?.[1]}`], doctor)
  for (const output of [entry.stderr, doctor.stdout]) expect(output).toMatch(/^(?!.*hush).*warning.*no effect: \S+superDigest/is)
})

test('added lines cannot disable a protection that another variable enables', () => {
  const logins = { ZOO_ENABLE_AUTH: 'yes', ZOO_SERVER_USERS: 'u', ZOO_SERVER_PASSWORDS: 'p' }
  enter({ ...logins, ZOO_CFG_EXTRA: 'snapCount=7' })
  expect(config()).toMatch(/sessionRequireClientSASLAuth=true\n.*snapCount=7\n/s)
  expect(() => enter({ ...logins, ZOO_CFG_EXTRA: 'sessionRequireClientSASLAuth=false' })).toThrow(
    'overrides what other variables',
  )
})

test('an unknown variable that asks for logins stops the start, unless a line has the same effect', () => {
  const unknown = { ZOOKEEPER_ENFORCE_AUTH_ENABLED: 'true' }
  expect(() => enter(unknown)).toThrow('than you intend: ZOOKEEPER_ENFORCE_AUTH_ENABLED.')
  enter({ ...unknown, ZOO_CFG_EXTRA: 'enforce.auth.enabled=true' })
  expect(config()).toContain('enforce.auth.enabled=true')
})

/** Without data of its own, Confluent's style looks into /var/lib/zookeeper, which an installed ZooKeeper may have or hide. */
function giveOwnData(): void {
  mkdirSync(join(directory, 'data', 'version-2'), { recursive: true })
  writeFileSync(join(directory, 'data', 'version-2', 'snapshot.0'), '')
}

test('incomplete variables stop a server, and a wrapper script runs without a zoo.cfg', () => {
  giveOwnData()
  const servers = { ZOOKEEPER_SERVERS: 'a:1:2;b:1:2' }
  enter({ ZOOKEEPER_CLIENT_PORT: '2181' })
  expect(enter(servers, ['echo', 'wrapper'])).toBe('wrapper\n')
  expect(existsSync(join(directory, 'conf', 'zoo.cfg'))).toBe(false)
  expect(() => enter(servers, ['echo', 'zkServer.sh'])).toThrow('needs ZOOKEEPER_SERVER_ID')
  writeFileSync(join(directory, 'conf', 'zoo.cfg'), 'mine=1')
  expect(() => enter(servers, ['echo', 'wrapper'])).toThrow('needs ZOOKEEPER_SERVER_ID')
})

test("a former standalone server's data cannot join under another id, even with a custom zoo.cfg", () => {
  const files = join(directory, 'data', 'version-2')
  giveOwnData()
  writeFileSync(join(directory, 'data', 'myid'), '1\n')
  const member = { ZOOKEEPER_SERVER_ID: '2', ZOOKEEPER_SERVERS: 'a:1:2;b:1:2' }
  for (const variables of [member, { ZOO_SERVER_ID: '2', ZOO_SERVERS: 'a:1:2,b:1:2' }])
    expect(() => enter(variables)).toThrow('the tree of server 1, which ran alone')
  writeFileSync(join(files, 'currentEpoch'), '1')
  enter(member)
  expect(myId()).toBe('2\n')
  writeFileSync(join(directory, 'conf', 'zoo.cfg'), `dataDir=${join(directory, 'other')}`)
  expect(() => enter({ ZOO_SERVER_ID: '2' })).toThrow('points to the empty directory')
})

test("Confluent's flags reach the command as they are", () => {
  giveOwnData()
  const flags = `-Da='b c' -Dd=$(id)`
  expect(enter({ ZOOKEEPER_CLIENT_PORT: '2181', KAFKA_OPTS: flags }, ['printenv', 'SERVER_JVMFLAGS'])).toBe(`${flags}\n`)
})

/** The three commands of older guides, with one container each on the host's network. */
async function hostNetworkExample(): Promise<{ readonly ports: readonly number[]; readonly variables: readonly Variables[] }> {
  const members: string[] = []
  for (let id = 1; id <= 3; id++) members.push(`server.${id}=127.0.0.1:${await freePort()}:${await freePort()}`)
  const [first = '', second = '', third = ''] = members
  const ports = [await freePort(), await freePort(), await freePort()]
  const variables = ports.map((port, index) => ({
    SERVER_ID: String(index + 1),
    ADDITIONAL_ZOOKEEPER_1: first,
    ADDITIONAL_ZOOKEEPER_2: second,
    ADDITIONAL_ZOOKEEPER_3: third,
    ADDITIONAL_ZOOKEEPER_4: `clientPort=${port}`,
    // Unlike in the guides, test servers listen on loopback only. As in the guides, all three use the same admin port.
    ADDITIONAL_ZOOKEEPER_5: 'clientPortAddress=127.0.0.1',
    ADDITIONAL_ZOOKEEPER_6: 'admin.serverAddress=127.0.0.1',
  }))
  return { ports, variables }
}

test('three containers on the network of one host are one ensemble', async () => {
  const { ports, variables } = await hostNetworkExample()
  for (const [index, own] of variables.entries()) {
    const command = [ENTRYPOINT, join(INSTALLATION, 'bin', 'zkServer.sh'), 'start-foreground']
    const child = spawn(SHELL, command, { env: environment(join(directory, `zk${index + 1}`), own), stdio: 'ignore' })
    children.push(child)
  }
  const modes = await Promise.all(ports.map(untilServing))
  expect(modes.toSorted()).toEqual(['follower', 'follower', 'leader'])
  // Reads through the other servers what one of them wrote.
  const clients = await Promise.all(ports.map((port) => RawClient.connect('127.0.0.1', port)))
  const [writer, ...readers] = clients
  await writer?.create('/shared', 'by all')
  for (const reader of readers) {
    await reader.sync('/')
    expect(await reader.getText('/shared')).toBe('by all')
  }
  await Promise.all(clients.map((client) => client.close()))
  // Docker stops a container with a signal to its first process, so this must be the server.
  for (const child of children) child.kill('SIGTERM')
  expect(await Promise.all(children.map(exitCode))).toEqual([0, 0, 0])
})

test("an archive passes the image's health check only while it follows a leader", async () => {
  const [, check = ''] =
    /^HEALTHCHECK .*? CMD (.*)/m.exec(readFileSync(new URL('../../../docker/Dockerfile', import.meta.url), 'utf8')) ?? []
  const shared = {
    PATH: `${join(INSTALLATION, 'bin')}:${process.env['PATH']}`,
    ZOO_SERVERS: `server.1=127.0.0.1:${await freePort()}:${await freePort()} server.2=127.0.0.1:0:${await freePort()}:observer`,
    ZOO_STANDALONE_ENABLED: 'false',
    ZOO_ADMINSERVER_ENABLED: 'false',
    ADDITIONAL_ZOOKEEPER_1: 'clientPortAddress=127.0.0.1',
  }
  const start = async (id: string, more: Variables = {}): Promise<() => boolean> => {
    const env = environment(join(directory, id), { ...shared, ...more, ZOO_MY_ID: id, ZOO_PORT: `${await freePort()}` })
    children.push(
      spawn(SHELL, [ENTRYPOINT, join(INSTALLATION, 'bin', 'zkServer.sh'), 'start-foreground'], { env, stdio: 'ignore' }),
    )
    return () => spawnSync(SHELL, ['-c', check], { env }).status === 0
  }
  const isVoterHealthy = await start('1')
  const isArchiveHealthy = await start('2', {
    ZOO_AUTOPURGE_PURGEINTERVAL: '10m',
    ZOO_CFG_EXTRA: 'peerType=observer archive=true history.retain=7d history.diskShare=0.7',
  })
  await until(() => isVoterHealthy() && isArchiveHealthy(), 'both are healthy')
  children[0]?.kill('SIGKILL')
  await until(() => !isVoterHealthy() && !isArchiveHealthy(), 'neither is healthy')
})

function exitCode(child: ChildProcess): Promise<number | null> {
  return child.exitCode === null ? new Promise((resolve) => child.once('exit', resolve)) : Promise.resolve(child.exitCode)
}
