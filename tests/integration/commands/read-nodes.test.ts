// `export` and `cp` list a node together with its data only if they expect children. These tests change a node between the requests.

import { connect, READ_ACL, type ZooKeeper } from '@tskeeper/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { collectSubtree } from '../../../packages/cli/src/subtree/node-record.ts'
import { ServerFixture } from '../server-fixture.ts'

const OPTIONS = { operation: {}, hasAcl: true, hasTtls: true, hasCounters: true }
/** It follows more leaves than a walk requests at once, so it is expected to be a leaf, too. */
const LAST = '/top/z'

async function start(): Promise<ZooKeeper> {
  const server = await ServerFixture.start({ forceSync: 'no' })
  const zk = await connect(`127.0.0.1:${server.port}`)
  onTestFinished(async () => {
    await zk.close()
    await server[Symbol.asyncDispose]()
  })
  const leaves = Array.from({ length: 200 }, (_, index) => `/top/leaf-${index}`)
  await zk.multi(['/top', ...leaves, LAST, `${LAST}/child`].map((path) => ({ type: 'create', path, data: 'old' })))
  return zk
}

test('the counter of a node that is listed late is as new as its children', async () => {
  const zk = await start()
  const list = zk.childrenWithStat.bind(zk)
  const late = vi.spyOn(zk, 'childrenWithStat').mockImplementationOnce(async (path, options) => {
    await zk.create(`${LAST}/job-`, '', { mode: 'persistent-sequential' })
    return await list(path, options)
  })
  const nodes = await collectSubtree(zk, '/top', OPTIONS)
  expect(late.mock.calls.map(([path]) => path)).toEqual([LAST])
  expect([...nodes.keys()].slice(-3)).toEqual(['/z', '/z/child', '/z/job-0000000001'])
  expect(nodes.get('/z')).toMatchObject({ counter: null, stat: { numChildren: 2 } })
})

test('data is not paired with an ACL that was set after it was read', async () => {
  const zk = await start()
  const get = zk.get.bind(zk)
  const stale = await get(LAST)
  await zk.set(LAST, 'new')
  await zk.setAcl(LAST, READ_ACL)
  const staleReplies = [stale]
  vi.spyOn(zk, 'get').mockImplementation(async (path, options) => (path === LAST && staleReplies.pop()) || get(path, options))
  const node = (await collectSubtree(zk, '/top', OPTIONS)).get('/z')
  expect([Buffer.from(node?.data ?? []).toString(), node?.acl]).toEqual(['new', READ_ACL])
})
