// A server that has lost its data refuses its former clients without a word. They must find out why, also where logins are required.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { digestMd5, ZooKeeper } from '@tskeeper/client'
import { silentLogger } from '@tskeeper/server'
import { expect, onTestFinished, test } from 'vitest'
import { freePort } from '../../support/server-process.ts'
import { ServerFixture } from '../server-fixture.ts'

async function startServer(scheme: string) {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-wiped-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const port = await freePort()
  const dataDir = join(directory, 'data')
  const loginFile = join(directory, 'jaas.conf')
  const properties = {
    'java.security.auth.login.config': loginFile,
    'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
    'enforce.auth.enabled': true,
    'enforce.auth.schemes': scheme,
  }
  const server = ServerFixture.member(properties, { id: 1, port, directory, ownProperties: { dataDir, clientPort: port } })
  onTestFinished(() => server[Symbol.asyncDispose]())
  const startEmpty = (password: string) => {
    rmSync(dataDir, { recursive: true, force: true })
    writeFileSync(loginFile, `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="${password}"; };`)
    return server.start()
  }
  await startEmpty('secret')
  return { server, wipe: (password: string) => server.stop().then(() => startEmpty(password)) }
}

test.each(['digest', 'sasl'])('a session expires after a wipe of a server that requires the scheme %s', async (scheme) => {
  const { server, wipe } = await startServer(scheme)
  const login = scheme === 'sasl' ? { sasl: digestMd5('bob', 'secret') } : { auth: [{ scheme, auth: 'bob:secret' }] }
  await using client = new ZooKeeper(`127.0.0.1:${server.port}`, login)
  // Each probe takes two zxids, so the server must not catch up that way.
  await Promise.all(Array.from({ length: 1000 }, () => client.set('/', '')))
  const expiry = new Promise((resolve) =>
    client.on('state', ({ state, cause }) => state === 'expired' && resolve(cause?.message)),
  )

  await wipe('secret')

  expect(await expiry).toMatch(/the data of the servers are older/)
})

test('a login that a wiped server refuses is logged, and is tried again after growing pauses', async () => {
  const { server, wipe } = await startServer('sasl')
  const errors: { text: string; atMs: number }[] = []
  const logger = { ...silentLogger, error: (text: string) => void errors.push({ text, atMs: performance.now() }) }
  await using client = new ZooKeeper(`127.0.0.1:${server.port}`, {
    sasl: digestMd5('bob', 'secret'),
    sessionTimeoutMs: 4000,
    logger,
  })
  await Promise.all(Array.from({ length: 1000 }, () => client.set('/', '')))
  const expiry = new Promise((resolve) => client.on('state', ({ state }) => state === 'expired' && resolve(performance.now())))

  await wipe('another')
  await expect
    .poll(() => errors[2]?.text, { timeout: 20_000 })
    .toMatch(/127.0.0.1:\d+ refuses the session, and the login.* failed/)
  await wipe('secret')

  expect(await expiry).toBeGreaterThanOrEqual((errors[2]?.atMs ?? Number.NaN) + 4000)
})
