// A server that has lost its data refuses its former clients without a word. They must find out why, also where logins are required.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { digestMd5, ZooKeeper } from '@tskeeper/client'
import { expect, onTestFinished, test } from 'vitest'
import { freePort } from '../support/server-process.ts'
import { ServerFixture } from './server-fixture.ts'

test.each(['digest', 'sasl'])('a session expires after a wipe of a server that requires the scheme %s', async (scheme) => {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-wiped-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const [port, dataDir] = [await freePort(), join(directory, 'data')]
  const loginFile = join(directory, 'jaas.conf')
  writeFileSync(loginFile, 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="secret"; };')
  const properties = {
    'java.security.auth.login.config': loginFile,
    'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
    'enforce.auth.enabled': true,
    'enforce.auth.schemes': scheme,
  }
  await using server = ServerFixture.member(properties, { id: 1, port, directory, ownProperties: { dataDir, clientPort: port } })
  await server.start()
  const login = scheme === 'sasl' ? { sasl: digestMd5('bob', 'secret') } : { auth: [{ scheme, auth: 'bob:secret' }] }
  await using client = new ZooKeeper(`127.0.0.1:${server.port}`, login)
  // Each probe takes two zxids, so the server must not catch up that way.
  await Promise.all(Array.from({ length: 1000 }, () => client.set('/', '')))
  const expiry = new Promise((resolve) =>
    client.on('state', ({ state, cause }) => state === 'expired' && resolve(cause?.message)),
  )

  await server.stop()
  rmSync(dataDir, { recursive: true })
  await server.start()

  expect(await expiry).toMatch(/the data of the servers are older/)
})
