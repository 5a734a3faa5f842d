// Tests `zkServer.sh status`, the health check of the container image, with unusual states of servers.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connect } from '@tskeeper/client'
import { afterAll, expect, test } from 'vitest'
import { makeInstallation } from '../../support/installation.ts'
import { freePort } from '../../support/server-process.ts'
import { LauncherStage, PATIENCE_MS } from './launcher-stage.ts'

const INSTALLATION = makeInstallation()

afterAll(() => rmSync(INSTALLATION, { recursive: true, force: true }))

const tlsFile = (name: string): string => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url))

test('a member without a quorum is reported as running, with the members that it is missing', {
  timeout: PATIENCE_MS,
}, async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  const members = await Promise.all(
    [1, 2, 3].map(async (id) => [`server.${id}`, `127.0.0.1:${await freePort()}:${await freePort()}`]),
  )
  stage.writeConfig({
    clientPort: stage.port,
    clientPortAddress: '127.0.0.1',
    initLimit: 10,
    syncLimit: 5,
    ...Object.fromEntries(members),
  })
  mkdirSync(stage.dataDir)
  writeFileSync(join(stage.dataDir, 'myid'), '2\n')
  stage.launch('zkServer.sh', ['start-foreground', stage.config])
  const { exitCode, stdout } = await stage.untilStatus(/The server runs/)
  expect(exitCode).toBe(1)
  expect(stdout).toMatch(/Error contacting service\. The server runs, but serves no clients at the moment\. .*servers 1 and 3/)
  expect(stdout).not.toContain('probably not running')
})

test("status connects to a TLS-only server with the server's own certificate", { timeout: PATIENCE_MS }, async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  stage.writeConfig({
    secureClientPort: stage.port,
    secureClientPortAddress: '127.0.0.1',
    'ssl.keyStore.location': tlsFile('server.pem'),
    'ssl.trustStore.location': tlsFile('authority.pem'),
  })
  stage.launch('zkServer.sh', ['start-foreground', stage.config])
  expect(await stage.untilStatus(/Mode: standalone\n$/)).toMatchObject({ exitCode: 0 })
})

test('status uses the certificate of ssl.client.keyStore', { timeout: PATIENCE_MS }, async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  stage.writeConfig({
    secureClientPort: stage.port,
    secureClientPortAddress: '127.0.0.1',
    'ssl.keyStore.location': tlsFile('unknown.pem'),
    'ssl.client.keyStore.location': tlsFile('client.pem'),
    'ssl.server.trustStore.location': tlsFile('authority.pem'),
  })
  stage.launch('zkServer.sh', ['start-foreground', stage.config])
  expect(await stage.untilStatus(/Mode: standalone\n$/)).toMatchObject({ exitCode: 0 })
})

test('status uses the certificate in CLIENT_JVMFLAGS if the server does not trust its own', {
  timeout: PATIENCE_MS,
}, async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  stage.writeConfig({
    secureClientPort: stage.port,
    secureClientPortAddress: '127.0.0.1',
    'ssl.keyStore.location': tlsFile('unknown.pem'),
    'ssl.trustStore.location': tlsFile('authority.pem'),
  })
  stage.launch('zkServer.sh', ['start-foreground', stage.config])
  const refused = await stage.untilStatus(/A process listens on the TLS port/)
  expect(refused.exitCode).toBe(1)
  expect(refused.stdout).toContain('-Dzookeeper.ssl.keyStore.location=client.pem')
  expect(refused.stdout).not.toContain('clientPort=')
  const flags = `-Dzookeeper.client.secure=true -Dzookeeper.ssl.keyStore.location=${tlsFile('client.pem')}`
  expect(await stage.untilStatus(/Mode: standalone\n$/, { CLIENT_JVMFLAGS: flags })).toMatchObject({ exitCode: 0 })
})

test('status does not report "not running" for a server that hides its mode, or for another program on the port', async () => {
  await using stage = await LauncherStage.open(INSTALLATION)
  const answers = ['srvr is not executed because it is not in the whitelist.\n', '']
  const other = createServer((socket) => socket.end(answers.shift() ?? ''))
  const port = await new Promise<number>((resolve) =>
    other.listen(0, '127.0.0.1', () => resolve((other.address() as AddressInfo).port)),
  )
  stage.writeConfig({ clientPort: port, clientPortAddress: '127.0.0.1' })
  try {
    expect((await stage.run('zkServer.sh', ['status', stage.config])).stdout).toContain('add srvr to 4lw.commands.whitelist')
    expect((await stage.run('zkServer.sh', ['status', stage.config])).stdout).toContain(`A process listens on port ${port}, but`)
  } finally {
    other.close()
  }
})

test.each([
  ['clientPort', 'maxCnxns', 'maxCnxns=1 in total'],
  ['secureClientPort', 'maxClientCnxns', 'maxClientCnxns=1 from one address'],
])('on the %s, status names the limit %s', { timeout: PATIENCE_MS }, async (port, limit, text) => {
  await using stage = await LauncherStage.open(INSTALLATION)
  const keys = { 'ssl.keyStore.location': tlsFile('server.pem'), 'ssl.clientAuth': 'none' }
  const isSecure = port === 'secureClientPort'
  stage.writeConfig({ [port]: stage.port, [`${port}Address`]: '127.0.0.1', [limit]: 1, ...(isSecure ? keys : {}) })
  stage.launch('zkServer.sh', ['start-foreground', stage.config])
  await using _ = await connect(
    `127.0.0.1:${stage.port}`,
    isSecure ? { tls: { ca: readFileSync(tlsFile('authority.pem')) } } : {},
  )
  const { exitCode, stdout } = await stage.run('zkServer.sh', ['status', stage.config])
  expect(exitCode).toBe(1)
  expect(stdout).toMatch(new RegExp(`^Error contacting service\\. .* limit of connections: ${text}\\. `, 'm'))
})
