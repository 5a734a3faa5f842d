// Logs in with our client, shell and `doctor`, against MIT's KDC.

import { execFile } from 'node:child_process'
import { chmodSync, copyFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect, ZooKeeper } from '@tskeeper/client'
import { type KerberosLoginOptions, kerberos } from '@tskeeper/kerberos'
import { silentLogger } from '@tskeeper/protocol/basics'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { KerberosRealm, REALM } from '../../support/kerberos-realm.ts'
import { removeServerDirectory, type ServerProcess, type ServerTarget, startServer } from '../../support/server-process.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { until } from '../../support/waiting.ts'

const SERVICE = 'zookeeper/localhost'
const PROGRAM = join(import.meta.dirname, '../../../dist/bundle/main.js')

let realm: KerberosRealm
const servers = {} as Record<ServerTarget, ServerProcess>

beforeAll(async () => {
  realm = await KerberosRealm.start({ principals: [SERVICE, 'app', 'bob'] })
  const systemProperties = {
    'java.security.auth.login.config': realm.writeLoginFile('server', { Server: SERVICE }),
    'java.security.krb5.conf': realm.configFile,
  }
  const config = {
    'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
    sessionRequireClientSASLAuth: 'true',
    // A token must be ready within a quarter of the session timeout, and the helper process starts slowly on a busy machine.
    maxSessionTimeout: '120000',
  }
  for (const target of ['ours', 'apache'] as const) servers[target] = await startServer({ target, systemProperties, config })
})

afterAll(async () => {
  for (const server of Object.values(servers)) {
    await server.stop()
    removeServerDirectory(server.directory)
  }
  await realm[Symbol.asyncDispose]()
})

function login(options: KerberosLoginOptions) {
  // The name of 127.0.0.1 differs between machines.
  const sasl = kerberos({ configFile: realm.configFile, canonicalizeHostName: false, ...options })
  return { sasl, logger: silentLogger }
}

const fromKeytab = (principal: string) => ({ principal, keytab: realm.keytabOf(principal) })
const identity = (name: string) => ({ scheme: 'sasl', id: `${name}@${REALM}` })

function tskeeper(variables: Record<string, string>, ...words: string[]): Promise<{ exitCode: unknown; output: string }> {
  const env = { PATH: process.env['PATH'], ...variables }
  return new Promise((resolve) => {
    execFile(process.execPath, [PROGRAM, ...words], { env }, (error, out, errors) =>
      resolve({ exitCode: error?.code ?? 0, output: out + errors }),
    )
  })
}

function whoAmI(target: ServerTarget, options: string, flags = `-Dzookeeper.server.principal=${SERVICE}`) {
  const path = join(realm.directory, 'client.jaas')
  writeFileSync(path, `Client { com.sun.security.auth.module.Krb5LoginModule required ${options}; };`)
  const variables = {
    CLIENT_JVMFLAGS: `-Djava.security.auth.login.config=${path} -Djava.security.krb5.conf=${realm.configFile} ${flags}`,
    KRB5CCNAME: `FILE:${realm.ticketCache}`,
  }
  return tskeeper(variables, 'shell', '-timeout', '120000', '-server', `localhost:${servers[target].port}`, 'whoami')
}

describe.each(['ours', 'apache'] as const)('with the server %s', (target) => {
  test('the client logs in from a keytab and from a ticket cache', async () => {
    const address = `localhost:${servers[target].port}`
    await using app = await connect(address, login(fromKeytab('app')))
    expect(await app.whoAmI()).toContainEqual(identity('app'))
    realm.kinit('bob')
    await using bob = await connect(address, login({ ticketCache: realm.ticketCache }))
    expect(await bob.whoAmI()).toContainEqual(identity('bob'))
  })

  test('the shell logs in from the section Client', async () => {
    const keytab = `useKeyTab=true keyTab="${realm.keytabOf('app')}" storeKey=true principal="app@${REALM}"`
    expect(await whoAmI(target, keytab)).toMatchObject({ exitCode: 0, output: expect.stringContaining(`sasl: app@${REALM}`) })
    realm.kinit('bob')
    expect((await whoAmI(target, 'useTicketCache=true')).output).toContain(`sasl: bob@${REALM}`)
  })
})

test("the shell builds the server's principal from Java's properties, and says why a login failed", async () => {
  realm.kinit('bob')
  const flags = `-Dzookeeper.sasl.client.username=zk -Dzookeeper.sasl.client.canonicalize.hostname=false -Dzookeeper.server.realm=${REALM}`
  const { exitCode, output } = await whoAmI('ours', 'useTicketCache=true', flags)
  expect(exitCode).toBe(1)
  expect(output).toMatch(/The Kerberos login failed: .*zk\/localhost@EXAMPLE\.TEST.*create the service's principal/)
})

test('the first login waits for a KDC that is down', async () => {
  realm.addPrincipal('late')
  await realm.stopKdc()
  await using zk = new ZooKeeper(`localhost:${servers.ours.port}`, login(fromKeytab('late')))
  const connected = zk.connect()
  try {
    await expect(zk.connect({ deadlineMs: 1000 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  } finally {
    await realm.startKdc()
  }
  await connected
  expect(await zk.whoAmI()).toContainEqual(identity('late'))
})

test('a session and its nodes survive a reconnect without a ticket, until kinit has run again', async () => {
  realm.kinit('bob')
  await using proxy = await TcpProxy.start(servers.ours.port)
  const errors: string[] = []
  const logger = { ...silentLogger, error: (message: string) => void errors.push(message) }
  await using zk = await connect(`localhost:${proxy.port}`, { ...login({ ticketCache: realm.ticketCache }), logger })
  await zk.create('/alive', '', { mode: 'ephemeral' })
  rmSync(realm.ticketCache)
  proxy.cut()
  await until(() => errors.length > 0, 'the login fails')
  expect(errors).toEqual([expect.stringContaining('run kinit')])
  realm.kinit('bob')
  await until(() => zk.state === 'connected', 'the client logs in again')
  expect((await zk.exists('/alive'))?.ephemeralOwner).toBe(zk.sessionId)
})

test('doctor reports an exposed keytab, a missing principal and an outdated key', async () => {
  const principal = 'zookeeper/other.example.test'
  realm.addPrincipal(principal)
  const keytab = realm.keytabOf(principal)
  const loginFile = realm.writeLoginFile('doctor', { Server: principal })
  const examine = async () => {
    const SERVER_JVMFLAGS = `-Djava.security.auth.login.config=${loginFile} -Djava.security.krb5.conf=${realm.configFile}`
    const { directory, port } = servers.ours
    const words = ['doctor', '--json', '--config', join(directory, 'zoo.cfg'), '--admin', `127.0.0.1:${port}`]
    const { findings, passed } = JSON.parse((await tskeeper({ SERVER_JVMFLAGS }, ...words)).output)
    const own = (findings as Record<string, string>[]).filter(({ check }) => check === 'keytabs')
    expect(passed.includes('keytabs')).toBe(own.length === 0)
    return own.map(({ severity, problem }) => `${severity}: ${problem}`)
  }
  expect(await examine()).toEqual([])
  chmodSync(keytab, 0o644)
  realm.rotateKey(principal, join(realm.directory, 'elsewhere.keytab'))
  expect(await examine()).toEqual([
    expect.stringMatching(/^error: .* \(version 2\) does not work: /),
    `warning: Every user of this machine can read the keytab ${keytab}.`,
  ])
  copyFileSync(realm.keytabOf('app'), keytab)
  expect(await examine()).toEqual([
    `error: The keytab ${keytab} has no key for ${principal}@${REALM}. It has keys for app@${REALM}.`,
  ])
})
