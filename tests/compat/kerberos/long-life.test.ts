// Events of a long life: tickets expire, keys and members change, the KDC is away, and many clients log in. These tests wait for
// real tickets to expire, so they run only at night.

import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../packages/client/src/index.ts'
import { Kerberos, kerberos } from '../../../packages/kerberos/src/index.ts'
import { KerberosRealm, REALM } from '../../support/kerberos-realm.ts'
import { ProcessEnsemble, SUPER_IDENTITY } from '../../support/process-ensemble.ts'
import { RawClient } from '../../support/raw-client.ts'
import { removeServerDirectory, type ServerProcess } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { ensembleOptions, helperOf, propertiesOf, SERVICE, sendToken, startKerberosServer, Users, untilLogged } from './site.ts'

const THREE = [{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }] as const

async function serverIn(realm: KerberosRealm): Promise<ServerProcess> {
  const server = await startKerberosServer(realm)
  onTestFinished(async () => {
    await server.stop()
    removeServerDirectory(server.directory)
  })
  return server
}

function pass(durationMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, durationMs))
}

test('members renew their tickets, and recover when the KDC returns after all tickets have expired', async () => {
  await using realm = await KerberosRealm.start({ principals: [], clockSkewSeconds: 2 })
  realm.addPrincipal(SERVICE, '-maxlife 16s')
  await using ensemble = await ProcessEnsemble.start(THREE, ensembleOptions(realm))
  await pass(20_000)
  await realm.stopKdc()
  const first = await ensemble.whenServing()
  await ensemble.kill(first)
  const second = await ensemble.whenServing()

  await untilLogged(ensemble.process(second), /WARN .*No new Kerberos ticket .*Cannot contact any KDC.*check that the KDC runs/)
  await pass(20_000)
  await (await ensemble.connect(second)).create('/links-outlive-tickets', '')
  await ensemble.launch(first)
  await ensemble.kill(second)
  await untilLogged(ensemble.process(first), /SASL with the other server failed: .*Cannot contact any KDC/)
  await realm.startKdc()
  await ensemble.whenServing()
  expect(await (await ensemble.connect(first)).exists('/links-outlive-tickets')).not.toBeNull()
})

test('a KDC that does not answer delays neither writes nor a stop', async () => {
  await using realm = await KerberosRealm.start({ principals: [SERVICE] })
  await using ensemble = await ProcessEnsemble.start(THREE, ensembleOptions(realm))
  const leader = await ensemble.whenServing()
  const follower = leader === 1 ? 2 : 1
  realm.pauseKdc()
  await ensemble.stop(follower)
  const restarted = await ensemble.launch(follower)
  await untilLogged(restarted, /waited for a ticket: check that the KDC answers/)
  await (await ensemble.connect(leader)).create('/written', '')
  expect((await restarted.stop(5000)).signal).not.toBe('SIGKILL')
})

test('members get new tickets when the old key has left the keytab', async () => {
  await using realm = await KerberosRealm.start({ principals: [SERVICE] })
  await using ensemble = await ProcessEnsemble.start(THREE, ensembleOptions(realm))
  const replacement = join(realm.directory, 'replacement.keytab')
  realm.rotateKey(SERVICE, replacement)
  renameSync(replacement, realm.keytabOf(SERVICE))
  await ensemble.kill(await ensemble.whenServing())
  expect(ensemble.process(await ensemble.whenServing()).log()).toMatch(/kvno 2 in keytab; compare the key versions/)
})

test('a server on another host is admitted when a reconfiguration adds it', async () => {
  await using realm = await KerberosRealm.start({ principals: [SERVICE, 'zookeeper/localhost'] })
  const usual = propertiesOf(realm)
  const other = propertiesOf(realm, 'zookeeper/localhost')
  let line = ''
  await using ensemble = await ProcessEnsemble.start(THREE, {
    ...ensembleOptions(realm, { reconfigEnabled: 'true' }),
    systemProperties: (id) => (id === 4 ? other : usual),
    memberConfig: (id) => (id === 4 ? { 'server.4': line } : {}),
  })
  line = ensemble.memberText(await ensemble.add({ target: 'ours', role: 'observer' })).replace('127.0.0.1', 'localhost')
  await ensemble.launch(4)
  await untilLogged(ensemble.process(1), /zookeeper\/localhost@EXAMPLE.TEST is not a member/)
  expect(await ensemble.mode(4)).toBeNull()
  const admin = await connect(`127.0.0.1:${ensemble.portsOf(1).client}`)
  await admin.addAuth('digest', SUPER_IDENTITY)
  await admin.reconfig({ joining: [`server.4=${line}`] })
  await admin.close()
  await until(async () => (await ensemble.mode(4)) === 'observer', 'server 4 joins', 120_000)
})

test('kerberos.canonicalizeHostNames puts the name of an address into the principals', async () => {
  await using realm = await KerberosRealm.start({ principals: ['zookeeper/localhost'] })
  const properties = propertiesOf(realm, 'zookeeper/localhost')
  const options = { ...ensembleOptions(realm, { 'kerberos.canonicalizeHostNames': 'true' }), systemProperties: () => properties }
  await using ensemble = await ProcessEnsemble.start(THREE, options)
  expect(ensemble.process(1).log()).not.toMatch(/WARN .*(Kerberos ticket|not a member)/)
})

test('a connection outlives its ticket, and a new login with that ticket is refused', async () => {
  await using realm = await KerberosRealm.start({ principals: [SERVICE], clockSkewSeconds: 2 })
  realm.addPrincipal('bob', '-maxlife 6s')
  const server = await serverIn(realm)
  using users = new Users(realm)
  const client = await users.logIn(server, 'bob')
  const old = await users.kerberos.initiate(users.credentialsOf('bob'), SERVICE).start()
  for (let second = 0; second < 10; second++) await Promise.all([client.ping(), pass(1000)])
  await expect(sendToken(await RawClient.connect(server.host, server.port), old)).rejects.toMatchObject({ code: -115 })
  await untilLogged(server, /(Clock skew too great|Ticket expired); .*synchronize the clocks/)
  expect(await client.whoAmI()).toContainEqual({ scheme: 'sasl', user: 'bob@EXAMPLE.TEST' })
  expect(await users.idOn(server, 'bob')).toBe('bob@EXAMPLE.TEST')
  await client.close()
})

test('complete, abandoned and failed logins leave no native memory behind, and few lines in the log', async () => {
  await using realm = await KerberosRealm.start({ principals: [SERVICE, 'bob'] })
  const server = await serverIn(realm)
  using users = new Users(realm)
  const visit = async (): Promise<void> => {
    await users.idOn(server, 'bob')
    const client = await RawClient.connect(server.host, server.port)
    await sendToken(client, await users.kerberos.initiate(users.credentialsOf('bob'), SERVICE).start())
    await client.close()
    const refused = await RawClient.connect(server.host, server.port)
    await expect(sendToken(refused, new Uint8Array(2000).fill(0x60))).rejects.toMatchObject({ code: -115 })
  }
  // `[heap]` is the memory of `malloc`. V8 maps its own heap elsewhere.
  const heapKiBAfter = async (rounds: number): Promise<number> => {
    for (let round = 0; round < rounds; round++) await Promise.all(Array.from({ length: 40 }, visit))
    return Number(/\[heap\]\nSize: +(\d+)/.exec(readFileSync(`/proc/${helperOf(server)}/smaps`, 'utf8'))?.[1])
  }
  // The heap first grows by some 25 MiB, and only then levels off.
  const before = await heapKiBAfter(200)
  const after = await heapKiBAfter(80)
  expect(after - before).toBeLessThan(8 * 1024)
  expect(server.log().match(/Authentication failed/g)?.length).toBeLessThan(20)
})

test('600 concurrent logins succeed with one ticket while the KDC is down', async () => {
  await using realm = await KerberosRealm.start({ principals: [SERVICE, 'bob'] })
  using users = new Users(realm)
  const logIn = () => users.kerberos.initiate(users.credentialsOf('bob'), SERVICE).start()
  await logIn()
  await realm.stopKdc()
  expect(await Promise.all(Array.from({ length: 600 }, logIn))).toHaveLength(600)
})

test('a new client replaces a kept ticket whose key has left the keytab, and gives up if the new ticket is refused', async () => {
  await using realm = await KerberosRealm.start({ principals: [SERVICE, 'bob'] })
  const { port } = await serverIn(realm)
  const sasl = kerberos({
    configFile: realm.configFile,
    principal: 'bob',
    keytab: realm.keytabOf('bob'),
    serverPrincipal: SERVICE,
  })
  const logIn = async () => (await connect(`127.0.0.1:${port}`, { sasl })).close()
  await logIn()
  const replacement = join(realm.directory, 'replacement.keytab')
  realm.rotateKey(SERVICE, replacement)
  renameSync(replacement, realm.keytabOf(SERVICE))
  await logIn()
  realm.rotateKey(SERVICE, replacement)
  renameSync(replacement, realm.keytabOf(SERVICE))
  realm.rotateKey(SERVICE, replacement)
  await expect(logIn()).rejects.toMatchObject({ code: 'AUTH_FAILED' })
})

test("an indented krb5.conf is read, and a service without a realm is in its default realm, not in the client's", async () => {
  await using realm = await KerberosRealm.start({ principals: [SERVICE, 'bob'] })
  const configFile = join(realm.directory, 'indented.conf')
  writeFileSync(configFile, readFileSync(realm.configFile, 'utf8').replace(REALM, 'OTHER.TEST').replace(/^/gm, '  '))
  const library = new Kerberos({ configFile })
  onTestFinished(() => library.close())
  expect(await library.defaults()).toMatchObject({ realm: 'OTHER.TEST' })
  const bob = { principal: `bob@${REALM}`, keytab: realm.keytabOf('bob') }
  await expect(library.prepare(bob, SERVICE)).rejects.toThrow(`a ticket for ${SERVICE}@OTHER.TEST as bob@${REALM}`)
})

test('a helper process that hangs is replaced after 10 s', async () => {
  await using realm = await KerberosRealm.start({ principals: [SERVICE, 'bob'] })
  const server = await serverIn(realm)
  using users = new Users(realm)
  process.kill(helperOf(server), 'SIGSTOP')
  await expect(users.logIn(server, 'bob')).rejects.toThrow()
  await untilLogged(server, /the Kerberos helper process did not answer within 10 s/)
  expect(await users.idOn(server, 'bob')).toBe(`bob@${REALM}`)
})
