// The check of a node's identity that commands put into their transactions, with the default settings.

import { connect, type TransactionOperation } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { nodeIdentityCheck, supportsNodeIdentityChecks } from '../../../packages/cli/src/subtree/node-identity-check.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'

test('every member tells a node from its successor with the same name and version, also below a chroot', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  await ensemble.whenServing()
  for (const id of ensemble.ids) {
    await using client = await connect(`127.0.0.1:${ensemble.clientPort(id)}/root-${id}`)
    expect(await supportsNodeIdentityChecks(client)).toBe(true)
    await client.create('/')
    await client.create('/a')
    const { stat } = await client.get('/a')
    const outcomeOf = (...checks: TransactionOperation[]) => client.multi(checks).catch(({ code }) => code)
    expect(await outcomeOf(nodeIdentityCheck('/a', stat, 0))).toEqual([{ type: 'check' }])
    for (const other of [{ cversion: 1 }, { aversion: 1 }])
      expect(await outcomeOf(nodeIdentityCheck('/a', { ...stat, ...other }))).toBe('BAD_VERSION')
    await client.multi([
      { type: 'delete', path: '/a' },
      { type: 'create', path: '/a' },
    ])
    expect(await outcomeOf(nodeIdentityCheck('/a', stat, 0), { type: 'delete', path: '/a', version: 0 })).toBe('BAD_VERSION')
    const { czxid } = (await client.get('/a')).stat
    await client.setAcl('/a', [{ scheme: 'ip', id: '10.0.0.1', perms: 31 }])
    for (const guess of [czxid, czxid + 1n]) expect(await outcomeOf(nodeIdentityCheck('/a', { czxid: guess }))).toBe('NO_AUTH')
  }
})
