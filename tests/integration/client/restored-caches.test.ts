// After a restore, a node can reach the same version a second time, with other data.

import { connect, decodeText } from '@tskeeper/client'
import { TreeCache } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { until } from '../../support/waiting.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

const headers = { authorization: 'digest root:secret' }

test('caches and observers notice a restored node that has regained its version', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using proxy = await TcpProxy.start(server.port)
  await using zk = await connect(proxy.address, { renewSession: true })
  await zk.create('/tree/a', 'first', { withParents: true })
  const backup = await (await fetch(`${server.adminUrl}/commands/snapshot`, { headers })).arrayBuffer()
  await zk.transaction().set('/tree/a', 'wrong').create('/tree/wrong').commit()
  await using cache = new TreeCache(zk, '/tree')
  const values = zk.observe('/tree/a')[Symbol.asyncIterator]()
  const lists = zk.observeChildren('/tree')[Symbol.asyncIterator]()
  await Promise.all([cache.ready(), values.next(), lists.next()])

  proxy.block()
  expect((await fetch(`${server.adminUrl}/commands/restore`, { method: 'POST', headers, body: backup })).status).toBe(200)
  await using operator = await connect(`127.0.0.1:${server.port}`)
  await operator.transaction().set('/tree/a', 'right').create('/tree/right').commit()
  proxy.unblock()

  await until(() => cache.get('/tree/right') !== null)
  expect(decodeText(cache.get('/tree/a')?.data ?? new Uint8Array())).toBe('right')
  expect((await values.next()).value).toMatchObject({ value: { data: (await operator.get('/tree/a')).data }, gap: true })
  expect((await lists.next()).value).toMatchObject({ value: { children: expect.arrayContaining(['right']) }, gap: true })
})
