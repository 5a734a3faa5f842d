// A client that names its ensemble, with servers of other ensembles in its list.

import { connect } from '@tskeeper/client'
import { startServer } from '@tskeeper/testing'
import { expect, test } from 'vitest'

const PROVIDER = { 'authProvider.1': 'org.apache.zookeeper.server.auth.EnsembleAuthenticationProvider' }

test('a client passes over neighbours with another name or without the scheme, also if its own server demands a login', async () => {
  const login = { 'enforce.auth.enabled': true, 'enforce.auth.schemes': 'digest' }
  await using own = await startServer({ properties: { ...PROVIDER, ...login, ensembleAuthName: 'x' } })
  await using named = await startServer({ properties: { ...PROVIDER, ensembleAuthName: 'y' } })
  await using plain = await startServer()
  const auth = [
    { scheme: 'ensemble', auth: 'x' },
    { scheme: 'digest', auth: 'bob:secret' },
  ]
  // Each client shuffles the list.
  for (let count = 0; count < 30; count++) {
    await using client = await connect([own, named, plain].map(({ connectString }) => connectString).join(), { auth })
    expect(client.server).toBe(own.connectString)
  }
  await expect(connect(plain.connectString, { auth })).rejects.toMatchObject({ code: 'AUTH_FAILED' })

  await using client = await connect(own.connectString, { auth })
  const expired = new Promise((resolve) => client.on('state', ({ state }) => state === 'expired' && resolve(state)))
  await own.expireSession(client.sessionId)
  expect(await expired).toBe('expired')
})
