// Every kind of read is pipelined before every kind of write, and all replies are lost. The server is the oracle: it shows each read's
// result before the write and after it. A read may return the earlier result, and may reject only if the write has changed it.

import { type ClientOptions, connect, OPEN_ACL, Perm, retries, type ZooKeeper } from '@tskeeper/client'
import { startServer } from '@tskeeper/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WITHOUT_PIN } from '../../../packages/cli/src/subtree/pin-options.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'

type Call = (zk: ZooKeeper) => Promise<unknown>

const PATHS = ['/', '/a', '/a/b', '/a/new', '/a/n-0000000002', '/a/b/c', '/ab']
const WRITE_ONLY = [{ scheme: 'world', id: 'anyone', perms: Perm.write }]

const READS: [string, Call][] = PATHS.flatMap((path): [string, Call][] => [
  [`get ${path}`, (zk) => zk.getOrNull(path)],
  [`exists ${path}`, (zk) => zk.exists(path)],
  [`children ${path}`, (zk) => zk.children(path)],
  [`childrenWithStat ${path}`, (zk) => zk.childrenWithStat(path)],
  [`getAcl ${path}`, (zk) => zk.getAcl(path)],
  [`count ${path}`, (zk) => zk.getAllChildrenNumber(path)],
  [`multiRead of data ${path}`, (zk) => zk.multiRead([{ type: 'get', path }])],
  [`multiRead of children ${path}`, (zk) => zk.multiRead([{ type: 'children', path }])],
  [`get of a view ${path}`, (zk) => zk.at(path).get('/')],
])
READS.push(['getEphemerals', (zk) => zk.getEphemerals()], ['whoAmI', (zk) => zk.whoAmI()], ['sync', (zk) => zk.sync('/a')])

const WRITES: Record<string, Call> = {
  set: (zk) => zk.set('/a', 'later'),
  'set through a view': (zk) => zk.at('/a').set('/b', 'later'),
  // Otherwise the write would wait for a reply about the node's kind, which the proxy swallows.
  setAcl: (zk) => zk.setAcl('/a', WRITE_ONLY, WITHOUT_PIN),
  create: (zk) => zk.create('/a/new'),
  'deep create': (zk) => zk.create('/a/b/c'),
  'ephemeral create': (zk) => zk.create('/a/new', '', { mode: 'ephemeral' }),
  'sequential create': (zk) => zk.create('/a/n-', '', { mode: 'persistent-sequential' }),
  container: (zk) => zk.create('/a/new', '', { mode: 'container' }),
  delete: (zk) => zk.delete('/a/own'),
  transaction: (zk) => zk.transaction().check('/ab', 0).set('/a/b', 'later').create('/a/b/c').commit(),
  'refused set': (zk) => zk.set('/a', 'later', { version: 7 }),
  'refused transaction': (zk) => zk.transaction().set('/a', 'later').check('/ab', 7).commit(),
}

function kept<T extends AsyncDisposable>(resource: T): T {
  onTestFinished(async () => resource[Symbol.asyncDispose]())
  return resource
}

async function stage(options: ClientOptions = {}) {
  const server = kept(await startServer())
  const proxy = kept(await TcpProxy.start(server.port))
  const witness = kept(await connect(server.connectString))
  await witness.create('/root')
  const zk = kept(await connect(`${proxy.address}/root`, options))
  for (const path of ['/a', '/a/b', '/ab']) await zk.create(path, 'earlier')
  await zk.create('/a/own', '', { mode: 'ephemeral' })
  /** Makes the calls, and breaks the connection once the server has carried them out. */
  const loseReplies = async <T>(calls: () => T): Promise<T> => {
    proxy.swallowsReplies = true
    const results = calls()
    // No read depends on the marker's ACL.
    const marked = zk.setAcl('/marker', OPEN_ACL).catch(() => {})
    await vi.waitUntil(async () => (await witness.exists('/root/marker'))?.aversion !== 0, 30_000)
    proxy.cut()
    proxy.swallowsReplies = false
    await marked
    return results
  }
  await zk.create('/marker')
  return { zk, loseReplies }
}

function textOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    (value) => JSON.stringify([value], (key, field) => (key === 'error' ? field.code : field)),
    (error) => error.code,
  )
}

const readAll = (zk: ZooKeeper) => Promise.all(READS.map(([, read]) => textOf(read(zk))))

test.each(Object.entries(WRITES))('no resent read sees a later %s', async (name, write) => {
  const { zk, loseReplies } = await stage({})
  const before = await readAll(zk)
  const { reading, writing } = await loseReplies(() => ({ reading: readAll(zk), writing: textOf(write(zk)) }))
  const [results] = await Promise.all([reading, writing])
  const after = await readAll(zk)
  const namesOf = (isMeant: (index: number) => boolean) => READS.map(([name]) => name).filter((_, index) => isMeant(index))
  const isRejected = (index: number) => results[index] === 'CONNECTION_LOSS'
  expect(namesOf((index) => !isRejected(index) && results[index] !== before[index])).toEqual([])
  // The client cannot tell whom an ACL admits.
  const needless = namesOf((index) => isRejected(index) && after[index] === before[index])
  expect(needless.filter((read) => name !== 'setAcl' || !read.endsWith(' /a'))).toEqual([])
})

for (const retryWrites of [true, false])
  test.each(Object.entries(WRITES))(
    `with retryWrites ${retryWrites}, a policy answers every read before a %s`,
    async (_, write) => {
      const { zk, loseReplies } = await stage({ retry: retries.forever, retryWrites })
      const before = await readAll(zk)
      const { reading, writing } = await loseReplies(() => ({ reading: readAll(zk), writing: textOf(write(zk)) }))
      const [results] = await Promise.all([reading, writing])
      const after = await readAll(zk)
      // A retry is a new call, so it may see the write.
      expect(results.filter((result, index) => result !== before[index] && result !== after[index])).toEqual([])
    },
  )

test('a watch is not set after a later write that it should report', async () => {
  const { zk, loseReplies } = await stage({})
  const watch = () => {}
  const calls = await loseReplies(() => [
    textOf(zk.get('/a/b', { watch })),
    textOf(zk.addWatch('/a/b', 'persistent', watch)),
    textOf(zk.addWatch('/a', 'persistent-recursive', watch)),
    textOf(zk.addWatch('/a', 'persistent', watch)),
    textOf(zk.addWatch('/ab', 'persistent-recursive', watch)),
    textOf(zk.set('/a/b', 'later')),
  ])
  const rejections = (await Promise.all(calls)).map((text) => text === 'CONNECTION_LOSS')
  expect(rejections.slice(0, -1)).toEqual([true, true, true, false, false])
})
