// The requests and round trips of each command that reads a subtree, at two sizes and in three shapes.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@tskeeper/client'
import { hexText } from '@tskeeper/protocol/basics'
import { FifoQueue } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { runCommand } from '../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../packages/cli/test/fake-environment.ts'
import { type Cost, CountingProxy } from '../support/counting-proxy.ts'
import { TcpProxy } from '../support/tcp-proxy.ts'
import { ADMIN } from './admin-properties.ts'
import { ServerFixture } from './server-fixture.ts'

const SIZES = [520, 2080] as const
/** The requests and round trips that do not grow with the number of nodes: the session's, and those for the tree's depth. */
const FIXED = 36
/** The path of the node with this index. Parents come first. */
const SHAPES: Readonly<Record<string, (index: number) => string>> = {
  flat: (index) => `/${index}`,
  /** Kafka's topics, with 12 partitions each. */
  topics(index) {
    const place = index % 26
    const below = place === 0 ? '' : place === 1 ? '/partitions' : `/partitions/${place >> 1}${place % 2 === 1 ? '/state' : ''}`
    return `/${Math.floor(index / 26)}${below}`
  },
  binary: (index) => (index + 2).toString(2).slice(1).replace(/./g, '/$&'),
}

async function start() {
  const server = await ServerFixture.start({ ...ADMIN, forceSync: 'no' })
  const [zk, proxy] = [await connect(`127.0.0.1:${server.port}`), await CountingProxy.start(server.port)]
  const run = async (args: readonly string[]): Promise<string> => {
    const environment = new FakeEnvironment({ TSKEEPER_SERVER: proxy.address })
    expect([await runCommand(args, environment), args, environment.stderr]).toEqual([0, args, expect.any(String)])
    return environment.stdout
  }
  return {
    zk,
    run,
    directory: server.directory,
    adminPort: Number(new URL(server.adminUrl).port),
    cost: (args: readonly string[]): Promise<Cost> => proxy.cost(() => run(args)),
    async [Symbol.asyncDispose]() {
      await Promise.all([zk.close(), proxy.close()])
      await server[Symbol.asyncDispose]()
    },
  }
}

type Stage = Awaited<ReturnType<typeof start>>
/** Prepares what the command needs besides the subtree at `top`, and returns its arguments. */
type Prepare = (top: string, stage: Stage) => readonly string[] | Promise<readonly string[]>

/** The last two columns are the most requests for each node, and the most round trips for each 64 nodes. */
const COMMANDS: readonly (readonly [name: string, prepare: Prepare, requests: number, trips: number])[] = [
  ['ls -R', (top) => ['ls', '-R', top], 1, 1],
  ['tree', (top) => ['tree', top], 1, 1],
  ['find', (top) => ['find', top], 1, 1],
  ['du', (top) => ['du', top], 1, 1],
  ['locks', (top) => ['locks', top], 2, 2],
  ['queue', (top) => ['queue', top], 2, 2],
  ['export', (top) => ['export', top], 3, 1],
  ['diff', (top) => ['shell', 'diff', top, top], 4, 1],
  ['cp -r', (top) => ['shell', 'cp', '-r', '-c', top, `${top}-copy`], 9, 2],
  ['mv', (top) => ['shell', 'mv', top, `${top}-moved`], 11, 3],
  ['setAcl -R', (top) => ['shell', 'setAcl', '-R', top, 'world:anyone:cdra'], 2, 2],
  ['deleteall', (top) => ['shell', 'deleteall', top], 1, 1],
  ['watch -R', (top) => ['watch', '-R', '-n', '0', top], 2, 1],
  [
    'import',
    async (top, { run, directory }) => {
      writeFileSync(join(directory, 'export'), await run(['export', top]))
      return ['shell', 'import', '-f', join(directory, 'export'), top]
    },
    2,
    2,
  ],
  [
    'revert',
    async (top, { zk, directory }) => {
      const to = hexText((await zk.set(top, 'bad')).mzxid - 1n)
      return ['revert', top, '--to', to, '--yes', '--data', join(directory, 'data')]
    },
    4,
    2,
  ],
]

test.each(COMMANDS)(
  '%s costs no more for a nested tree or a large one than its nodes need',
  async (_name, prepare, requests, trips) => {
    await using stage = await start()
    for (const size of SIZES) {
      let flat: Cost | undefined
      for (const [shape, pathOf] of Object.entries(SHAPES)) {
        const top = `/${shape}-${size}`
        const paths = [top, ...Array.from({ length: size }, (_, index) => top + pathOf(index))]
        await stage.zk.multi(paths.map((path) => ({ type: 'create', path, data: 'x' })))
        const cost = await stage.cost(await prepare(top, stage))
        flat ??= cost
        expect(cost.requests, top).toBeGreaterThan(size)
        expect(cost.requests, top).toBeLessThanOrEqual(FIXED + requests * size)
        expect(cost.trips, top).toBeLessThanOrEqual(Math.min(FIXED + (trips * size) / 64, 4 * flat.trips))
      }
    }
  },
)

const PAYLOAD = 'x'.repeat(5000)

test.each([
  ['our queue', false, [], 500],
  ["kazoo's queue", true, [], 500],
  ['an excepted queue', false, ['--except', '/app/jobs'], 1],
])(
  'a revert reads no job of %s that it leaves out, and brings back deleted queues beside it',
  async (_, isFlat, more, bytesEach) => {
    await using stage = await start()
    await using admin = await TcpProxy.start(stage.adminPort)
    const { zk } = stage
    let adminBytes = 0
    admin.onReply = ({ length }) => void (adminBytes += length)
    const queue = new FifoQueue(zk, '/app/jobs')
    const put = () =>
      isFlat
        ? zk.create('/app/jobs/entry-100-', PAYLOAD, { mode: 'persistent-sequential', withParents: true })
        : queue.put(PAYLOAD)
    const putMany = (count: number) => Promise.all(Array.from({ length: count }, put))
    const costWith = async (count: number): Promise<{ requests: number; bytes: number }> => {
      await putMany(count / 2)
      const lost = await Promise.all(['/app/a', '/app/b'].map((path) => new FifoQueue(zk, path).put('lost')))
      const to = hexText((await zk.set('/app', 'bad')).mzxid - 1n)
      await putMany(count / 2)
      for (const path of ['/app/a', '/app/b']) await zk.delete(path, { recursive: true })
      adminBytes = 0
      const { requests, bytesBack } = await stage.cost(['revert', '/app', '--to', to, '--yes', '--admin', admin.address, ...more])
      expect(await Promise.all(['/app', ...lost].map(async (path) => (await zk.get(path ?? '')).text()))).toEqual([
        '',
        'lost',
        'lost',
      ])
      return { requests, bytes: bytesBack + adminBytes }
    }
    const [few, many] = [await costWith(20), await costWith(1000)]
    expect(many.requests - few.requests).toBeLessThan(FIXED)
    expect(many.bytes).toBeLessThan(3 * few.bytes + 1000 * bytesEach)
  },
)
