// With `retryWrites`, writes whose replies were lost settle with their real results on real servers.

import { type ClientOptions, connect, OPEN_ACL } from '@tskeeper/client'
import { startEnsemble, startServer } from '@tskeeper/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TcpProxy } from '../../support/tcp-proxy.ts'

vi.setConfig({ testTimeout: 60_000 })

const NO_ELECTIONS = { 'leader.silenceLimitMs': 0, syncLimit: 300 }

async function client(servers: string, options: ClientOptions = {}) {
  const zk = await connect(servers, { sessionTimeoutMs: 60_000, ...options })
  onTestFinished(() => zk.close({ deadlineMs: 100 }))
  return zk
}

test('another member reports the result of each kind of write, and a write that never arrived is applied once', async () => {
  await using ensemble = await startEnsemble(3, { properties: NO_ELECTIONS })
  await using first = await TcpProxy.start(ensemble.server(1).port)
  await using second = await TcpProxy.start(ensemble.server(2).port)
  second.block()
  const zk = await client(`${first.address},${second.address}`)
  const reader = await client(ensemble.connectString)
  await zk.create('/a')
  first.swallowsReplies = true
  const applied = Promise.allSettled([
    zk.createWithStat('/a/n-', '', { mode: 'persistent-sequential' }),
    zk.set('/a', 'one', { version: 0 }),
    zk.set('/a', 'two', { version: 0 }),
    zk.setAcl('/a', OPEN_ACL),
    zk.transaction().create('/b').set('/b', 'x').commit(),
    zk.transaction().check('/a', 1).delete('/none').commit(),
    zk.delete('/b'),
    zk.create('/last'),
  ])
  await vi.waitUntil(() => reader.exists('/last'), 30_000)
  first.stall()
  const unsent = zk.create('/a/n-', '', { mode: 'persistent-sequential' })
  await new Promise((resolve) => setImmediate(resolve))
  first.block()
  second.unblock()
  expect(await applied).toMatchObject([
    { value: { path: '/a/n-0000000000', stat: await reader.exists('/a/n-0000000000') } },
    { value: { version: 1, aversion: 0 } },
    { reason: { code: 'BAD_VERSION', mayHaveBeenApplied: false } },
    { value: { version: 1, aversion: 1 } },
    { value: [{ path: '/b' }, { stat: { version: 1 } }] },
    { reason: { code: 'NO_NODE', failedIndex: 1 } },
    { status: 'fulfilled' },
    { value: '/last' },
  ])
  expect([await unsent, await zk.children('/a').then(({ length }) => length)]).toEqual(['/a/n-0000000001', 2])
})

test('a client that resumes on a member with a newer snapshot gets the result from the next member', async () => {
  await using ensemble = await startEnsemble(3, { properties: { ...NO_ELECTIONS, forceSnapshotSync: true } })
  const leader = await ensemble.whenReady()
  const [follower = leader] = ensemble.followers()
  await using first = await TcpProxy.start(leader.port)
  await using second = await TcpProxy.start(follower.port)
  second.block()
  await follower.stop()
  const zk = await client(`${first.address},${second.address}`)
  const reader = await client(leader.connectString)
  await zk.exists('/')
  first.swallowsReplies = true
  const creating = zk.create('/n-', '', { mode: 'persistent-sequential' })
  await vi.waitUntil(() => reader.exists('/n-0000000000'), 30_000)
  first.block()
  first.swallowsReplies = false
  await follower.start()
  await ensemble.whenReady()
  const visited: unknown[] = []
  zk.on('state', ({ state, server }) => {
    if (state !== 'connected') return
    visited.push(server)
    second.isClosed = true
    first.unblock()
  })
  second.unblock()
  expect([await creating, visited]).toEqual(['/n-0000000000', [second.address, first.address]])
})

test('a server without the buffer of recent changes leaves the outcome unknown', async () => {
  await using server = await startServer({ properties: { 'history.resumeSizeInKb': 0 } })
  await using proxy = await TcpProxy.start(server.port)
  const zk = await client(proxy.address)
  const reader = await client(server.connectString)
  await zk.exists('/')
  proxy.swallowsReplies = true
  const outcome = zk.create('/n-', '', { mode: 'persistent-sequential' }).catch((error: unknown) => error)
  await vi.waitUntil(() => reader.exists('/n-0000000000'), 30_000)
  proxy.cut()
  proxy.swallowsReplies = false
  expect(await outcome).toMatchObject({ code: 'CONNECTION_LOSS', mayHaveBeenApplied: true })
  expect((await zk.children('/')).toSorted()).toEqual(['n-0000000000', 'zookeeper'])
})
