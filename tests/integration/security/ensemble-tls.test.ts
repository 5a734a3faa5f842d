// Tests ensembles whose servers use TLS between each other, and how a running ensemble switches to it.

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect as connectTls, type TLSSocket } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { nodeRuntime } from '@tskeeper/server'
import type { Properties } from '@tskeeper/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Network } from '../../../packages/server/src/runtime/network.ts'
import { certifiedHostOf, writeMemberStores } from '../../support/member-certificates.ts'
import { freePort } from '../../support/server-process.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'

const file = (name: string): string => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url))

const KEYS: Properties = {
  'ssl.quorum.keyStore.location': file('server.pem'),
  'ssl.quorum.trustStore.location': file('authority.pem'),
}
const SECURE: Properties = { ...KEYS, sslQuorum: true }

/** Whether a port accepts TLS, and refuses a client without a certificate. */
async function isRefusedOverTls(port: number): Promise<boolean> {
  const socket: TLSSocket = connectTls({ host: '127.0.0.1', port, rejectUnauthorized: false })
  let isUnderstood = false
  socket.on('secureConnect', () => {
    isUnderstood = true
  })
  socket.on('error', () => {})
  socket.resume()
  await once(socket, 'close')
  return isUnderstood
}

test('members elect, follow and observe over TLS, and an untrusted member is refused', async () => {
  const observerMasterPort = await freePort()
  await using ensemble = await EnsembleFixture.start(3, { observers: 1, properties: { ...SECURE, observerMasterPort } })
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(4)
  await client.create('/long', 'x'.repeat(500_000))
  await client.create('/encrypted', 'x')
  for (const id of ensemble.ids) expect((await ensemble.tree(id)).map(({ path }) => path)).toContain('/encrypted')
  for (const port of [ensemble.quorumPort(leader), ensemble.electionPort(leader), observerMasterPort])
    expect(await isRefusedOverTls(port)).toBe(true)
  expect(ensemble.logger(leader).text('warn')).toContain('connected to a port for servers: the client shows no certificate')

  // A member whose certificate comes from an authority that the others do not trust.
  await ensemble.stopServer(1)
  await ensemble.startServer(1, { 'ssl.quorum.keyStore.location': file('unknown.pem') })
  await ensemble.eventually('the others say why it is refused', async () => {
    const said = [2, 3].flatMap((id) => ensemble.logger(id).linesWith('connected to a port for servers'))
    return said.some((line) => /the certificate of the client is refused/.test(line)) ? said : null
  })
  expect(await ensemble.mode(1)).toBeNull()
})

test('members connect with ssl.quorum.client.keyStore, which ssl.quorum.server.trustStore must accept', async () => {
  // Each trust store accepts only the certificate of its own direction.
  const properties = {
    ...SECURE,
    'ssl.quorum.client.keyStore.location': file('unknown.pem'),
    'ssl.quorum.server.trustStore.location': file('stranger.pem'),
  }
  await using ensemble = await EnsembleFixture.start(2, { properties })
  const leader = await ensemble.whenServing()
  expect(await (await ensemble.connect(leader)).create('/split')).toBe('/split')

  await ensemble.stopServer(2)
  await ensemble.startServer(2, { 'ssl.quorum.client.keyStore.location': '' })
  await ensemble.eventually('the certificate of ssl.quorum.keyStore is refused', async () => {
    const lines = ensemble.logger(1).linesWith('the certificate of the client is refused')
    return lines.length > 0 ? lines : null
  })
  expect(await ensemble.mode(2)).toBeNull()
})

test('members can authenticate with a password as well, inside of TLS', async () => {
  const module = 'org.apache.zookeeper.server.auth.DigestLoginModule required'
  await using ensemble = await EnsembleFixture.prepare(3, {
    properties: {
      ...SECURE,
      'java.security.auth.login.config': 'jaas.conf',
      'quorum.auth.enableSasl': true,
      'quorum.auth.learnerRequireSasl': true,
      'quorum.auth.serverRequireSasl': true,
    },
  })
  const sections = `QuorumServer { ${module} user_peer="x"; }; QuorumLearner { ${module} username="peer" password="x"; };`
  writeFileSync(join(ensemble.directory, 'jaas.conf'), sections)
  await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id)))
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(leader === 1 ? 2 : 1)
  expect(await client.create('/both')).toBe('/both')
})

test('an ensemble switches to TLS one member at a time, while a majority keeps serving', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const steps: readonly Properties[] = [{ ...KEYS, portUnification: true }, { ...SECURE, portUnification: true }, SECURE]
  for (const [index, step] of steps.entries()) {
    for (const id of ensemble.ids) {
      await ensemble.stopServer(id)
      const client = await ensemble.connect(await ensemble.whenServing())
      await client.create(`/step-${index}-without-${id}`)
      await ensemble.startServer(id, step)
      await ensemble.whenServing()
    }
  }
  const trees = await Promise.all(ensemble.ids.map((id) => ensemble.tree(id)))
  expect(trees[0]?.filter(({ path }) => path.startsWith('/step-'))).toHaveLength(9)
  expect(trees).toEqual([trees[0], trees[0], trees[0]])

  // Now the members refuse connections without TLS.
  await ensemble.stopServer(3)
  await ensemble.startServer(3)
  await ensemble.eventually('the others refuse it', async () => ensemble.logger(1).linesWith('No TLS with').at(0) ?? null)
  expect(await ensemble.mode(3)).toBeNull()
})

test.each(['fails', 'hangs'] as const)('members with host names elect a leader and are observed while DNS %s', async (outage) => {
  const failure = Object.assign(new Error('EAI_AGAIN'), { code: 'EAI_AGAIN' })
  const reverse = vi.spyOn(process.getBuiltinModule('node:dns').promises, 'lookupService').mockRejectedValue(failure)
  onTestFinished(() => reverse.mockRestore())
  let isDown = false
  const real = nodeRuntime().network
  const runtimeOf = (id: number): { network: Network } => ({
    network: {
      listen: real.listen.bind(real),
      connect: real.connect.bind(real),
      lookUp: (_name, done) => {
        if (!isDown || id === 4) done(null, ['127.0.0.1'])
        else if (outage === 'fails') setImmediate(done, failure, [])
      },
    },
  })
  await using ensemble = await EnsembleFixture.prepare(3, {
    observers: 1,
    hostOf: certifiedHostOf,
    runtimeOf,
    properties: { observerMasterPort: await freePort() },
  })
  const start = (id: number) => ensemble.startServer(id, writeMemberStores(ensemble.directory, id))
  await Promise.all([1, 2, 3].map(start))
  const leader = await ensemble.whenServing()

  // Only the observer can still look up names. It has never connected to the voters.
  isDown = true
  await ensemble.stopServer(leader)
  await start(4)
  const client = await ensemble.connect(await ensemble.whenServing())
  await client.create('/without-dns')
  expect((await ensemble.tree(4)).map(({ path }) => path)).toContain('/without-dns')
  expect(reverse).not.toHaveBeenCalled()
})

test.each([
  [{ sslQuorum: true }, /^ssl\.quorum\.keyStore\.location is not set: TLS between servers is on, which needs a private key/],
  [{ portUnification: true }, /^ssl\.quorum\.keyStore\.location is not set/],
  [
    { ...SECURE, 'ssl.quorum.ciphersuites': 'TLS_NONE' },
    /^TLS between servers cannot be set up: .* TLS_NONE; .* ssl\.quorum\.\*/,
  ],
])('a member whose keys cannot be used does not start, and says what is wrong: %j', async (properties, message) => {
  await using ensemble = await EnsembleFixture.prepare(3, { properties })
  await expect(ensemble.startServer(1)).rejects.toMatchObject({ exitCode: 2, message: expect.stringMatching(message) })
})
