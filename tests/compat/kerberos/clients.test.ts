// Clients log in to a server with Kerberos: Apache's Java client, kazoo, and single tokens.

import { execFile, execFileSync } from 'node:child_process'
import { existsSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { SHORT_LIVED_JAVA_FLAGS } from '../../support/java-flags.ts'
import { KerberosRealm, REALM } from '../../support/kerberos-realm.ts'
import { RawClient } from '../../support/raw-client.ts'
import { launchServer, removeServerDirectory, type ServerProcess } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { helperOf, propertiesOf, SERVICE, sendToken, startKerberosServer, Users, untilLogged } from './site.ts'

const run = promisify(execFile)
const REFUSED = { code: -124 }

let realm: KerberosRealm
let server: ServerProcess
let users: Users

beforeAll(async () => {
  realm = await KerberosRealm.start({ principals: [SERVICE, 'other/127.0.0.1', 'bob', 'admin', 'nn/name.test', 'a/b/c'] })
  users = new Users(realm)
  server = await startKerberosServer(realm, {
    sessionRequireClientSASLAuth: 'true',
    superUser: 'admin',
    'kerberos.removeHostFromPrincipal': 'true',
    'kerberos.removeRealmFromPrincipal': 'true',
    'security.auth_to_local': `RULE:[2:$1@$0](nn@${REALM})s/.*/hdfs/ DEFAULT`,
  })
})

afterAll(async () => {
  users?.[Symbol.dispose]()
  await server?.stop()
  await realm?.[Symbol.asyncDispose]()
  if (server !== undefined) removeServerDirectory(server.directory)
})

test("Apache's Java client logs in from a keytab, and gets the name that a rule gives", async () => {
  const flags = [
    `-Djava.security.auth.login.config=${realm.writeLoginFile('client', { Client: 'nn/name.test' })}`,
    `-Djava.security.krb5.conf=${realm.configFile}`,
    `-Dzookeeper.server.principal=${SERVICE}`,
  ]
  const shell = [
    '-cp',
    '/usr/share/java/zookeeper.jar',
    'org.apache.zookeeper.ZooKeeperMain',
    '-server',
    `127.0.0.1:${server.port}`,
  ]
  const { stdout } = await run('java', [...SHORT_LIVED_JAVA_FLAGS, ...flags, ...shell, 'whoami'])
  expect(stdout).toMatch(/^sasl: hdfs$/m)
})

test('kazoo logs in from a ticket cache, with mutual authentication', async () => {
  realm.kinit('bob')
  const program = `
from kazoo.client import KazooClient
from kazoo.security import make_acl
client = KazooClient('127.0.0.1:${server.port}', sasl_options={'mechanism': 'GSSAPI', 'service': 'zookeeper'})
client.start(60)
client.create('/kazoo', acl=[make_acl('auth', '', all=True)])
print(*client.get_acls('/kazoo')[0][0].id)
client.stop()`
  const { stdout } = await run('/usr/bin/python3', ['-c', program], { env: { ...process.env, ...realm.environment } })
  expect(stdout).toBe('sasl bob\n')
})

test('ACLs and superUser apply to the short name', async () => {
  const bob = await users.logIn(server, 'bob')
  const hdfs = await users.logIn(server, 'nn/name.test')
  const admin = await users.logIn(server, 'admin')
  await bob.create('/bob', 'mine', 0, [{ perms: 31, scheme: 'sasl', id: 'bob' }])
  await expect(hdfs.getText('/bob')).rejects.toMatchObject({ code: -102 })
  expect([await bob.getText('/bob'), await admin.getText('/bob')]).toEqual(['mine', 'mine'])
  for (const client of [bob, hdfs, admin]) await client.close()
})

test('a principal that no rule maps keeps its whole name', async () => {
  expect(await users.idOn(server, 'a/b/c')).toBe(`a/b/c@${REALM}`)
})

test('a request that follows the last token at once waits for the login', async () => {
  const exchange = users.kerberos.initiate(users.credentialsOf('bob'), SERVICE)
  const client = await RawClient.connect(server.host, server.port)
  const choice = await exchange.step(await sendToken(client, await exchange.start()))
  const [last, stat] = await Promise.all([sendToken(client, choice ?? new Uint8Array(0)), client.exists('/')])
  expect([last, stat?.czxid]).toEqual([null, 0])
  await client.close()
})

test('a ticket without the last token gives no access, and cannot be used again', async () => {
  const ticket = await users.kerberos.initiate(users.credentialsOf('bob'), SERVICE).start()
  const first = await RawClient.connect(server.host, server.port)
  await sendToken(first, ticket)
  await expect(first.exists('/')).rejects.toMatchObject(REFUSED)
  await expect(sendToken(await RawClient.connect(server.host, server.port), ticket)).rejects.toMatchObject(REFUSED)
  await untilLogged(server, /Request is a replay; the same token was sent before/)
})

test('a ticket for another service is refused, and the log names both principals', async () => {
  await expect(users.logIn(server, 'bob', 'other/127.0.0.1')).rejects.toMatchObject(REFUSED)
  await untilLogged(
    server,
    /WARN .*for zookeeper\/127.0.0.1@.* other\/127.0.0.1@.*the client must ask for the server's principal/,
  )
})

test.each([
  ['an empty token', new Uint8Array(0), /is not a Kerberos ticket/],
  ['a cut token', Uint8Array.of(0x60, 0x7f, 6), /Invalid token/],
  ['a long token', new Uint8Array(70_000).fill(0x60), /longer than 65536 bytes/],
])('%s is refused', async (_, token, reason) => {
  await expect(sendToken(await RawClient.connect(server.host, server.port), token)).rejects.toMatchObject(REFUSED)
  await untilLogged(server, reason)
})

test("the right key under another version number is accepted, but neither a replay nor another principal's ticket", async () => {
  const service = 'renumbered/127.0.0.1'
  const keytab = realm.keytabOf(service)
  realm.admin(`addprinc -pw scratch -kvno 5 ${service}`)
  const entry = (password: string, version: number) =>
    `addent -password -p ${service}@${REALM} -k ${version} -e aes256-cts-hmac-sha1-96\n${password}\n`
  const input = `${entry('scratch', 1)}${entry('older', 2)}rkt ${realm.keytabOf('other/127.0.0.1')}\nwkt ${keytab}\nquit\n`
  execFileSync('/usr/bin/ktutil', { input, env: { ...process.env, KRB5_CONFIG: realm.configFile } })
  const ticketFor = (target: string) => users.kerberos.initiate(users.credentialsOf('bob'), target).start()
  const accept = (ticket: Uint8Array) => users.kerberos.accept({ principal: service, keytab }).step(ticket)
  const ticket = await ticketFor(service)
  expect(await accept(ticket)).toBeInstanceOf(Uint8Array)
  await expect(accept(ticket)).rejects.toThrow('the same token was sent before')
  await expect(accept(await ticketFor('other/127.0.0.1'))).rejects.toThrow("the client must ask for the server's principal")
  // A key that has left the keytab is forgotten.
  realm.run('kadmin.local', '-q', `ktremove -k ${keytab} ${service} 1`)
  await expect(accept(await ticketFor(service))).rejects.toThrow('kvno 5 in keytab')
})

test('new keys work without a restart, and old tickets work while the keytab has their key', async () => {
  await users.idOn(server, 'bob')
  realm.rotateKey(SERVICE)
  using later = new Users(realm)
  expect([await users.idOn(server, 'bob'), await later.idOn(server, 'bob')]).toEqual(['bob', 'bob'])
  const replacement = join(realm.directory, 'replacement.keytab')
  realm.rotateKey(SERVICE, replacement)
  renameSync(replacement, realm.keytabOf(SERVICE))
  await expect(users.logIn(server, 'bob')).rejects.toMatchObject(REFUSED)
  await untilLogged(server, /kvno 2 in keytab; compare the key versions/)
  expect(await later.idOn(server, 'admin')).toBe('admin')
})

test.each([
  [
    'keyTab="/none.keytab" principal="zookeeper/h"',
    /jaas.conf:1: the section Server cannot be used: cannot read the keytab \/none.keytab/,
  ],
  ['keyTab="KEYTAB" principal="zookeeper/h"', /principal zookeeper\/h@EXAMPLE.TEST, but the keytab .* has keys only for bob@/],
])('a server with %s does not start', async (options, message) => {
  const file = join(realm.directory, 'jaas.conf')
  const module = 'com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true'
  writeFileSync(file, `Server { ${module} ${options.replace('KEYTAB', realm.keytabOf('bob'))}; };`)
  const systemProperties = { ...propertiesOf(realm), 'java.security.auth.login.config': file }
  const failed = await launchServer({ target: 'ours', systemProperties })
  expect((await failed.exited).code).toBe(2)
  expect(failed.log()).toMatch(message)
  removeServerDirectory(failed.directory)
})

test('the helper process is replaced after a crash, and ends with a killed server', async () => {
  using fresh = new Users(realm)
  const crashed = helperOf(server)
  process.kill(crashed, 'SIGKILL')
  await until(async () => (await fresh.idOn(server, 'bob').catch(() => null)) === 'bob')
  const helper = helperOf(server)
  expect(helper).not.toBe(crashed)
  await server.kill()
  // A process that has ended has no executable, even before its new parent has collected it.
  await until(() => !existsSync(`/proc/${helper}/exe`))
})
