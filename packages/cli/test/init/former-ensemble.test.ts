import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { generateDigest } from '@tskeeper/server/internal/tools'
import { expect, onTestFinished, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { readLocalConfig } from '../../src/connect/local-config.ts'
import { runCommand } from '../../src/run-command.ts'

const LOCAL = '127.0.0.1:3181,127.0.0.1:3182,127.0.0.1:3183'
const LINE = 'server.1=old1:2777:3777'
const ARCHIVE = 'archive=true history.retain=90d history.diskShare=0.7 peerType=observer server.4=far:0:3777:observer'
const SUPER = `clientPort=2181 DigestAuthenticationProvider.superDigest=${generateDigest('root:former')}`

/** `lines` are those of the old zoo.cfg, separated by spaces. */
async function init(lines: string, { members = LOCAL, variables = {}, files = {} } = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-init-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  for (const [name, text] of Object.entries({ 'old/zoo.cfg': `dataDir=/lost ${lines}`.replaceAll(' ', '\n'), ...files })) {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), text)
  }
  const environment = new FakeEnvironment(variables, directory)
  const code = await runCommand(['init', 'new', '--members', members, '--from', 'old/zoo.cfg'], environment)
  expect(existsSync(join(directory, 'new'))).toBe(code === 0)
  const read = (name: string): string => readFileSync(join(directory, 'new', name), 'utf8')
  const { config } = readLocalConfig(join(directory, 'new/server-2/zoo.cfg'), new FakeEnvironment({}, directory))
  return { code, out: environment.stdout, error: environment.stderr, read, config }
}

test.each([
  ['clientPort=2181', 3182, null],
  [`${LINE};2181`, 3182, null],
  [`${LINE};2181;2281`, 3182, 3282],
  [`${LINE};2181 secureClientPort=2281`, 3182, 3282],
  [`${LINE} secureClientPort=2281`, null, 3182],
  [`${LINE} clientPort=0 secureClientPort=2281`, null, 3182],
  [`${LINE};2281 secureClientPort=2281`, null, 3182],
  [`${LINE};2281 server.2=old1:2778:3778;2282 secureClientPort=2282`, null, 3182],
  [`${LINE};;2281`, null, 3182],
  [`${LINE};2281 ${ARCHIVE} secureClientPort=2284`, null, 3182],
  [`${LINE};2281 ${ARCHIVE} clientPort=2181 secureClientPort=2281`, null, 3182],
  [`${LINE};2181 ${ARCHIVE} clientPort=2184 secureClientPort=2284`, 3182, 3282],
  ['dynamicConfigFile=/elsewhere/zoo.cfg.dynamic.1', null, 3182],
  ['dynamicConfigFile=/lost/list archive=true secureClientPort=2281', null, 3182],
])('after "%s" a member has the plain port %s and the TLS port %s', async (lines, clientPort, secureClientPort) => {
  const { config } = await init(`${lines} ssl.keyStore.location=/zk.pem`, { files: { 'old/zoo.cfg.dynamic.1': `${LINE};;2281` } })
  expect(config).toMatchObject({ clientPort, secureClientPort, awaitsRestore: true, admin: { address: '127.0.0.1' } })
})

const NEW_PASSWORD = expect.stringMatching(/^\w{40}$/)

test.each([
  ['quorum.auth.password=hush-hush-hush-hush', 'hush-hush-hush-hush'],
  ['quorum.auth.password=hush-hush-hush-hush quorum.auth.learnerRequireSasl=false', 'hush-hush-hush-hush'],
  ['quorum.auth.password=hush', NEW_PASSWORD],
  ['quorum.auth.password=null console.password=undefined', NEW_PASSWORD],
  ['', NEW_PASSWORD],
  ['quorum.auth.enableSasl=false quorum.auth.serverRequireSasl=false', NEW_PASSWORD],
  ['quorum.auth.enableSasl=true quorum.auth.learnerRequireSasl=true quorum.auth.serverRequireSasl=true', null],
])('after "%s" the members require a login, with the old password or JAAS file if there is one', async (lines, password) => {
  const { config, out, read } = await init(`${LINE};2181 ${lines}`)
  expect(config?.sasl.quorum).toMatchObject({ password, learnerRequires: true, serverRequires: true })
  expect(read('server-3/zoo.cfg').includes(`password=${config?.sasl.quorum?.password}\n`)).toBe(password !== null)
  expect(out.includes('a new quorum.auth.password')).toBe(password === NEW_PASSWORD)
  expect(out).not.toContain(`${config?.sasl.quorum?.password}`)
})

test('members on their own machines keep the ports, and listeners stay as closed as they were', async () => {
  const old = `${LINE} secureClientPort=2281 secureClientPortAddress=old1 admin.serverAddress=127.0.0.1 admin.serverPort=9090`
  const { read } = await init(old, { members: 'zk1,zk2,zk3' })
  const lines = [
    'server.3=zk3:2777:3777;zk3:2281',
    'secureClientPortAddress=zk2',
    'admin.serverAddress=127.0.0.1',
    'admin.serverPort=9090',
  ]
  expect(read('server-2/zoo.cfg').split('\n')).toEqual(expect.arrayContaining(lines))
  expect(read('admin.env')).toContain("'zk1:2281,zk2:2281,zk3:2281'")
})

test("settings and flags are kept and printed without secrets, but not the archive's own", async () => {
  const { out, read } = await init(`${LINE};2181 ${ARCHIVE} maxCnxns=7 ssl.keyStore.location=/zk.pem console.password=hush`, {
    variables: { SERVER_JVMFLAGS: '-Djute.maxbuffer=5000000 -Dzookeeper.acceptLoss=0x1-0x2 -Dzookeeper.maxCnxns=9' },
    files: {
      'old/java.env': `# -Dzookeeper.skipACL=yes
        CLI="-Dzookeeper.ssl.trustStore.location=/client.pem"
        CLIENT_JVMFLAGS="$CLI"
        export SERVER_JVMFLAGS="$SERVER_JVMFLAGS -Dzookeeper.sessionRequireClientSASLAuth=true"`,
    },
  })
  const text = read('server-1/zoo.cfg')
  for (const line of ['maxCnxns=7\n', 'jute.maxbuffer=5000000\n', 'sessionRequireClientSASLAuth=true\n'])
    for (const each of [out, text]) expect(each).toContain(line)
  expect(text).not.toMatch(
    /archive|=90d|diskShare|acceptLoss|observer|skipACL|client\.pem|enforceQuota|reconfigEnabled|acl\.inherit/,
  )
  expect(text).toContain('autopurge.purgeInterval=1\n')
  expect(out).toContain('/zk.pem (ssl.keyStore.location)')
  expect([out.includes('hush'), read('console-password')]).toEqual([false, 'hush\n'])
})

test.each([
  { variables: { TSKEEPER_AUTH: 'digest root:former' } },
  { files: { 'old/admin.env': "TSKEEPER_AUTH='digest root:former'" } },
  { files: { 'admin.env': "TSKEEPER_AUTH='digest root:former'" }, variables: { TSKEEPER_AUTH: 'digest root:other' } },
])('the super user keeps the password with %j', async (options) => {
  const { read, config } = await init(SUPER, options)
  expect(read('admin.env')).toContain("TSKEEPER_AUTH='digest root:former'\n")
  expect(config?.superDigest).toBe(generateDigest('root:former'))
})

test('a new password is announced, and hashed with the old algorithm', async () => {
  const { out, read, config } = await init(`${SUPER} DigestAuthenticationProvider.digestAlg=SHA-256`)
  expect(out).toContain('new super password')
  expect(config?.superDigest).toBe(generateDigest(/super:\w+/.exec(read('admin.env'))?.[0] ?? '', 'SHA-256'))
})

test.each([
  ['', { 'old/zoo.cfg': 'a=b' }, 1, 'has no dataDir'],
  [LINE, {}, 1, 'names no client port'],
  ['server.1=old1', {}, 1, 'Cannot read the members'],
  ['dynamicConfigFile=/lost/list', {}, 1, 'Cannot read /lost/list'],
  ['clientPort=2181 secureClientPort=2182', {}, 1, '127.0.0.1:3182 is both'],
  [SUPER, { 'old/java.env': 'JVMFLAGS="-Djute.maxbuffer=$SIZE"' }, 1, 'Only a shell can tell'],
  [SUPER, { 'old/java.env': 'if [ -n "$RESCUE" ]; then\nJVMFLAGS=-Dzookeeper.skipACL=yes\nfi' }, 1, 'Only a shell can tell'],
  [SUPER, { 'old/java.env': 'JAVA_TOOL_OPTIONS="$SECURITY"' }, 1, 'Only a shell can tell'],
  [SUPER, { 'old/java.env': '. /etc/security.env' }, 1, 'Only a shell can tell'],
  [SUPER, { 'old/zookeeper-env.sh': 'JVMFLAGS=-Dzookeeper.maxCnxns=3; export JVMFLAGS' }, 1, 'Only a shell can tell'],
  ['clientPort=2181 admin.enableServer=false', {}, 0, 'admin.enableServer=false is kept, but prevents the restore'],
])('"%s" with %j exits with %i and says why', async (lines, files, code, message) => {
  expect(await init(lines, { files })).toMatchObject({ code, error: expect.stringContaining(message) })
})

test('the flags of the scripts in another directory are not taken for those of the old server', async () => {
  expect(await init(SUPER, { variables: { JVMFLAGS_SOURCE: '/other' } })).toMatchObject({
    code: 1,
    error: expect.stringContaining('ZOOCFGDIR='),
  })
})

test('a password after a missing line break is not printed as a file to supply', async () => {
  const { out } = await init('clientPort=2181 ssl.keyStore.location=/k.jksssl.keyStore.password=hush')
  expect([out.includes('(ssl.keyStore.location)'), out.includes('hush')]).toEqual([true, false])
})

test('exported flags neither outlast a script that overwrites them, nor stand for one that was not sourced', async () => {
  const variables = { SERVER_JVMFLAGS: '-Dzookeeper.skipACL=yes' }
  const { read } = await init(SUPER, { variables, files: { 'old/java.env': 'SERVER_JVMFLAGS=-Xmx1g' } })
  expect(read('server-1/zoo.cfg')).not.toContain('skipACL')
  expect(await init(SUPER, { variables, files: { 'old/java.env': '. /etc/security.env' } })).toMatchObject({ code: 1 })
})

test("groups, weights, observers, unknown flags and those in Debian's environment are named as dropped", async () => {
  const { out, error } = await init('dynamicConfigFile=/lost/list maxCnxns=7', {
    variables: { JVMFLAGS: '-Dzookeeper.novel=hush -Dzookeeper.root.logger=INFO' },
    files: {
      'old/list': `${LINE};2181\nserver.2=old2:2777:3777:observer;2181\ngroup.1=1\nweight.1=2`,
      'old/environment': '# -Dzookeeper.skipACL=yes\nJAVA_OPTS="-Dzookeeper.superUser=hush -Dzookeeper.maxCnxns=7 -Xmx1g"',
    },
  })
  const dropped = ['group.1', 'weight.1', 'the observer role of server.2', '-Dzookeeper.novel', '-Dzookeeper.superUser']
  expect(out).toContain(`Dropped:\n  ${dropped.join('\n  ')}\n\n`)
  expect(error).toMatch(/ignores -Dzookeeper.superUser in .*environment/)
})

const IPV4 = '-Djava.net.preferIPv4Stack=true'

test.each([
  [`JAVA_OPTS="-Xmx1g ${IPV4}"`, true],
  ['JAVA_OPTS=-Djava.net.preferIPv4Stack=false', false],
  [`# JAVA_OPTS=${IPV4}`, false],
])("with %s in Debian's environment, listenOnIPv4Only is kept: %s", async (text, isKept) => {
  const { code, out } = await init('clientPort=2181 dataDir=data', { files: { 'old/environment': text } })
  expect([code, out.includes('listenOnIPv4Only')]).toEqual([0, isKept])
})

test.each([
  ['', true],
  ['listenOnIPv4Only=false', false],
  ['admin.serverAddress=::', false],
])("with the JVM's flag and %j, the members listen only on IPv4: %s", async (line, isIpv4Only) => {
  const { config } = await init(`clientPort=2181 dataDir=data ${line}`, { variables: { SERVER_JVMFLAGS: IPV4 } })
  expect(config?.isIpv4Only).toBe(isIpv4Only)
})

test.each([
  ['clientPort=2181 clientPortAddress=127.0.0.1 secureClientPort=2281', 'zk1:2281'],
  [`${LINE};localhost:2181;2281`, 'zk1:2281'],
  ['clientPort=2181 secureClientPort=2281', 'zk1:2181'],
  ['clientPort=2181 clientPortAddress=127.0.0.1', '127.0.0.1:2181'],
])('after "%s" admin.env names %s, where the member listens', async (lines, address) => {
  expect((await init(lines, { members: 'zk1' })).read('admin.env')).toContain(`TSKEEPER_SERVER='${address}'`)
})

test.each([
  ['secureClientPort=2281', ' --admin http://zk1:8080'],
  ['secureClientPort=2281 admin.portUnification=true', ''],
  ['secureClientPort=2281 admin.serverAddress=127.0.0.1', ''],
  ['clientPort=2181', ''],
])('after "%s" the restore needs the options "%s"', async (lines, options) => {
  expect((await init(lines, { members: 'zk1' })).out).toContain(`tskeeper restore BACKUP --end-sessions${options}\n`)
})

test('of two spellings of a setting, the one that a start uses is kept', async () => {
  const { config } = await init('clientPort=2181 jute.maxbuffer=3000000 zookeeper.jute.maxbuffer=2000000')
  expect(config?.juteMaxBuffer).toBe(3_000_000)
})
