// Tests how `revert` spares queues, pauses, schedules and counters, and what it says when it reverts them.

import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CREATOR_ALL_ACL, connect, type ZooKeeper } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { jobIdOf } from '@tskeeper/protocol/recipe-state'
import { AtomicCounter, DelayQueue, FifoQueue, PriorityQueue } from '@tskeeper/recipes'
import { expect, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { readLiveSubtree } from '../../../packages/cli/src/subtree/node-record.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

/** A server sends the jobs of the past only on demand, while a data directory has them all. */
async function start(properties = {}, source: '--admin' | '--data' = '--admin') {
  const server = await ServerFixture.start({ ...ADMIN, ...properties })
  const address = `127.0.0.1:${server.port}`
  const zk = await connect(address, { auth: [{ scheme: 'digest', auth: 'app:secret' }] })
  await zk.create('/app/config', 'good', { withParents: true })
  const run = async (args: readonly string[], chroot = '') => {
    const environment = new FakeEnvironment({ TSKEEPER_SERVER: address + chroot })
    const code = await runCommand(args, environment)
    const { stdout: out, stderr: error } = environment
    const effects = [...(out + error).matchAll(/^This revert (.*)\.$/gm)].map(([, text]) => text)
    return { code, out, error, effects, advice: /too, add (--include .*)$/m.exec(out)?.[1] }
  }
  return {
    zk,
    run,
    address,
    data: join(server.directory, 'data'),
    /** Returns the present moment, and then spoils the setting. */
    mistake: async (): Promise<string> => hexText((await zk.set('/app/config', 'bad')).mzxid - 1n),
    argsOf: (path: string, to: string, ...more: string[]) => {
      return [
        'revert',
        path,
        '--to',
        to,
        source,
        source === '--admin' ? server.adminUrl : join(server.directory, 'data'),
        '--yes',
        ...more,
      ]
    },
    async [Symbol.asyncDispose]() {
      await zk.close()
      await server[Symbol.asyncDispose]()
    },
  }
}

/** The arguments that a shell passes for printed options. */
function wordsOf(options = ''): string[] {
  return execFileSync('sh', ['-c', `printf '%s\\n' ${options}`], { encoding: 'utf8' })
    .trimEnd()
    .split('\n')
}

async function jobsOf(zk: ZooKeeper, queue: string): Promise<string[]> {
  return [...(await readLiveSubtree(zk, queue, {})).keys()].filter((path) => path.includes('/entries/'))
}

function record(timeMs: number): string {
  return JSON.stringify({ timeMs, nextMs: timeMs + 1000 })
}

test('the plan says what happens to the jobs of each kind of queue', async () => {
  await using stage = await start()
  const { zk } = stage
  const mails = new FifoQueue(zk, '/app/mails')
  const urgent = new PriorityQueue(zk, '/app/failed')
  const later = new DelayQueue(zk, '/app/eu/later')
  for (const job of 'abcdefg') await mails.put(job)
  for (const _ of 'ab') await (await mails.take()).fail()
  const to = await stage.mistake()
  const [discarded, requeued] = await mails.failures()
  await discarded?.discard()
  for (const _ of 'cd') await (await mails.take()).acknowledge()
  await (await mails.take()).fail()
  await (await mails.take()).retry({ delayMs: 3_600_000 })
  await requeued?.requeue()
  await mails.put('new')
  for (const priority of [1, 2, 3, 4]) await urgent.put('job', { priority })
  await (await urgent.take()).fail()
  await urgent.take()
  await later.put('job', { delayMs: 3_600_000 })
  const { code, effects } = await stage.run(stage.argsOf('/app', to, '--json', '--include', '/app'))
  expect([code, ...effects]).toEqual([
    0,
    'deletes 1 delayed job of /app/eu/later',
    'deletes 2 waiting, 1 running and 1 failed jobs of /app/failed',
    'deletes 1 waiting job of /app/mails, brings back 1 failed one that had been discarded or rerun, brings back 2 finished or cancelled ones, ' +
      'moves 1 requeued one back to failed, requeues 1 failed one, and resets the attempts of 1 retried one',
  ])
})

/** A retried job, one that it holds back, and a call. Returns the call's outcome. */
async function putGroupAndCall(queue: FifoQueue): Promise<{ readonly outcome: Promise<unknown> }> {
  for (const job of ['a1', 'a2']) await queue.put(job, { group: 'a' })
  await (await queue.take()).retry({ delayMs: 3_600_000, reason: 'no stock' })
  const outcome = queue.call('call').catch((error: unknown) => error)
  await vi.waitUntil(async () => (await queue.size()) === 3)
  return { outcome }
}

/** The servers may remove an empty directory at any time, so this does not list it. */
async function nodesIn(zk: ZooKeeper, directory: string): Promise<string[]> {
  return [...(await readLiveSubtree(zk, '/app', {})).keys()].filter((path) => path.includes(`/${directory}/`))
}

async function errorsOf(queue: FifoQueue): Promise<(string | null)[]> {
  return (await Array.fromAsync(queue.jobs('delayed'))).map(({ lastError }) => lastError)
}

test.each(['--empty', '--cancel'])(
  'after %s, only a revert of the queue itself brings back groups, calls and errors',
  async (option) => {
    await using stage = await start()
    const queue = new FifoQueue(stage.zk, '/app/orders')
    const { outcome } = await putGroupAndCall(queue)
    const jobs = await jobsOf(stage.zk, queue.path)
    const to = await stage.mistake()
    const words = option === '--empty' ? [option, '--yes'] : jobs.flatMap((path) => [option, path])
    expect((await stage.run(['queue', queue.path, ...words])).out).toBe('3 jobs cancelled\n')
    expect(await outcome).toBeInstanceOf(Error)
    expect(await stage.run(stage.argsOf('/app', to))).toMatchObject({ code: 0, effects: [], advice: '--include /app/orders' })
    expect([await queue.size(), await nodesIn(stage.zk, 'reasons')]).toEqual([0, []])
    const { code, effects } = await stage.run(stage.argsOf(queue.path, to))
    expect([code, ...effects]).toEqual([0, 'brings back 3 finished or cancelled jobs of /app/orders'])
    expect([await jobsOf(stage.zk, queue.path), await errorsOf(queue)]).toEqual([jobs, ['no stock']])
    await (await queue.take()).acknowledge()
    expect([await queue.poll(), await queue.size()]).toEqual([null, 2])
  },
)

test('a deleted queue comes back with its last errors, and without the nodes of its groups', async () => {
  await using stage = await start()
  const queue = new FifoQueue(stage.zk, '/app/orders')
  await queue.put('b1', { group: 'b' })
  await queue.take()
  await queue.put('a1', { group: 'a' })
  await (await queue.take()).retry({ delayMs: 3_600_000, reason: 'no stock' })
  const to = await stage.mistake()
  await stage.zk.delete(queue.path, { recursive: true })
  const { code, effects } = await stage.run(stage.argsOf('/app', to))
  expect([code, ...effects]).toEqual([0, 'brings back 2 deleted jobs of /app/orders'])
  expect([await errorsOf(queue), await nodesIn(stage.zk, 'groups')]).toEqual([['no stock'], []])
})

test('a requeued job of a group is the same job, although it has a new number', async () => {
  await using stage = await start()
  const queue = new FifoQueue(stage.zk, '/app/orders')
  await queue.put('a1', { group: 'a' })
  await (await queue.take()).fail({ reason: 'no stock' })
  const to = await stage.mistake()
  await (await queue.failures())[0]?.requeue()
  expect((await stage.run(stage.argsOf(queue.path, to))).effects).toEqual(['moves 1 requeued job of /app/orders back to failed'])
  await (await queue.failures())[0]?.requeue()
  await stage.zk.delete(queue.path, { recursive: true })
  const { effects, out } = await stage.run(stage.argsOf('/app', to))
  expect(effects).toEqual(['brings back 1 deleted job of /app/orders'])
  expect(out).not.toContain('created after that moment')
  expect(await queue.failures()).toMatchObject([{ group: 'a', reason: 'no stock' }])
})

test("a revert spares a queue's groups and replies, and reverts a program's own nodes with those names", async () => {
  await using stage = await start()
  const { zk } = stage
  const mails = new FifoQueue(zk, '/app/mails')
  const replies = new FifoQueue(zk, '/app/mails/replies')
  const orders = new FifoQueue(zk, '/app/orders')
  for (const queue of [mails, replies, orders]) await queue.put('old')
  const settings = ['/app/mails/groups/admins', '/app/groups', '/app/mails/replies/text']
  for (const path of settings) await zk.create(path, 'good', { withParents: true })
  const to = await stage.mistake()
  for (const path of settings) await zk.set(path, 'bad')
  await replies.put('new')
  await (await orders.take()).acknowledge()
  await putGroupAndCall(orders)
  const { code, out, advice } = await stage.run(stage.argsOf('/app', to))
  expect([code, advice]).toEqual([0, '--include /app/mails/replies'])
  expect(out.match(/(?<=^[-+~] )\S+/gm)).toEqual(['/app/config', ...settings].sort())
  for (const path of settings) expect(Buffer.from((await zk.get(path)).data).toString()).toBe('good')
  expect([await replies.size(), await orders.size(), await errorsOf(orders)]).toEqual([2, 3, ['no stock']])
})

test('the numbers of deleted and returning jobs are those of the revert, whatever the jobs went through', async () => {
  await using stage = await start()
  const random = new SeededRandom(1)
  for (let round = 0; round < 4; round++) {
    const queue = new FifoQueue(stage.zk, `/app/queue-${round}`)
    const work = async (): Promise<void> => {
      for (let step = 0; step < 25; step++) {
        const choice = Math.floor(random.next() * 8)
        if (choice < 3) await queue.put('job')
        else if (choice === 3) await (await queue.poll())?.acknowledge()
        else if (choice === 4) await (await queue.poll())?.fail()
        else if (choice === 5) await (await queue.poll())?.retry({ delayMs: 0 })
        else await (await queue.failures())[0]?.[choice === 6 ? 'requeue' : 'discard']()
      }
    }
    await work()
    const to = await stage.mistake()
    await work()
    const before = (await jobsOf(stage.zk, queue.path)).map(jobIdOf)
    const text = (await stage.run(stage.argsOf(queue.path, to))).effects.join()
    const after = (await jobsOf(stage.zk, queue.path)).map(jobIdOf)
    const sum = (pattern: RegExp): number => [...text.matchAll(pattern)].reduce((all, [, count]) => all + Number(count), 0)
    expect([sum(/(?:deletes|,| and) (\d+)/g), sum(/brings back (\d+)/g)]).toEqual([
      before.filter((id) => !after.includes(id)).length,
      after.filter((id) => !before.includes(id)).length,
    ])
  }
})

test('a revert of the parent changes no job, whatever the jobs went through', async () => {
  await using stage = await start()
  const { zk } = stage
  const random = new SeededRandom(2)
  const queues = [new FifoQueue(zk, '/app/mails'), new FifoQueue(zk, '/app/eu/failed'), new FifoQueue(zk, '/app/config')]
  const work = async (): Promise<void> => {
    for (let step = 0; step < 20; step++) {
      const queue = queues[Math.floor(random.next() * 3)]
      const choice = Math.floor(random.next() * 9)
      if (choice < 3) await queue?.put('job')
      else if (choice === 3) await (await queue?.poll())?.acknowledge()
      else if (choice === 4) await (await queue?.poll())?.fail()
      else if (choice === 5) await (await queue?.poll())?.retry({ delayMs: 0 })
      else if (choice === 6)
        await queue?.cancel(
          (await jobsOf(zk, queue.path).catch(() => [])).find((path) => path.startsWith(`${queue.path}/entries/`)) ?? null,
        )
      else await (await queue?.failures())?.[0]?.[choice === 7 ? 'requeue' : 'discard']()
    }
  }
  for (let round = 0; round < 4; round++) {
    const to = await stage.mistake()
    await work()
    await zk.create('/app/mails/setting', '', { withParents: true })
    const jobs = await jobsOf(zk, '/app')
    expect(await stage.run(stage.argsOf('/app', to))).toMatchObject({ code: 0, effects: [], error: '' })
    expect([(await zk.get('/app/config')).text(), await zk.exists('/app/mails/setting')]).toEqual(['good', null])
    expect(await jobsOf(zk, '/app')).toEqual(jobs)
  }
})

test.each(['receipts', 'entries', 'failed', 'queue-1700000000'])(
  'a queue called %s does not make its parent a queue',
  async (name) => {
    await using stage = await start()
    const to = await stage.mistake()
    await new FifoQueue(stage.zk, `/app/config/${name}`).put('job')
    await stage.run(stage.argsOf('/app/config', to))
    expect([
      (await stage.zk.get('/app/config')).text(),
      (await jobsOf(stage.zk, '/app')).some((path) => path.includes('-entry-')),
    ]).toEqual(['good', true])
  },
)

test('pauses, schedules and counters keep their state but not a wrong ACL, and a plain number is reverted', async () => {
  await using stage = await start()
  const { zk } = stage
  const count = async (path: string): Promise<void> => {
    await using counter = new AtomicCounter(zk, path)
    await counter.increment()
  }
  await count('/app/numbers')
  await zk.create('/app/limit', '5')
  await zk.create('/app/hourly/record', record(0), { withParents: true })
  const to = await stage.mistake()
  for (const path of ['/app/numbers', '/app/new/numbers']) await count(path)
  await zk.setAcl('/app/numbers', [{ scheme: 'world', id: 'anyone', perms: 19 }])
  await Promise.all([zk.set('/app/limit', '6'), zk.set('/app/hourly/record', record(5000))])
  await zk.create('/app/mails/_tskeeper_paused', '', { withParents: true })
  const { code, out } = await stage.run(stage.argsOf('/app', to, '--json'))
  expect([code, ...JSON.parse(out).leftOut.map(({ kind, path }: Record<string, string>) => `${kind} ${path}`)]).toEqual([
    0,
    'schedule /app/hourly',
    'queue /app/mails',
    'counter /app/new/numbers',
    'counter /app/numbers',
  ])
  const paths = ['limit', 'numbers', 'new/numbers', 'hourly/record', 'mails/_tskeeper_paused']
  const texts = await Promise.all(paths.map(async (path) => (await zk.get(`/app/${path}`)).text()))
  expect(texts).toEqual(['5', '2', '1', record(5000), ''])
  expect((await zk.getAcl('/app/numbers')).acl).toMatchObject([{ perms: 31 }])
})

test.each([['/app'], ['/app', '--include', '/app'], ['/app/mails']])(
  'a revert of %s revives no timed pause',
  async (path, ...more) => {
    await using stage = await start()
    const { zk } = stage
    const queue = new FifoQueue(zk, '/app/mails')
    await queue.put('job')
    await queue.pause({ durationMs: 3_600_000 })
    const to = await stage.mistake()
    const revert = async () => expect((await stage.run(stage.argsOf(path, to, ...more))).code).toBe(0)
    await queue.resume()
    await revert()
    expect(await queue.isPaused()).toBe(false)
    await zk.create('/app/mails/_tskeeper_paused_for', '1')
    await revert()
    expect((await zk.get('/app/mails/_tskeeper_paused_for')).text()).toBe('1')
    await zk.delete('/app/mails', { recursive: true })
    await revert()
    expect([await queue.isPaused(), await queue.size()]).toEqual([false, 1])
  },
)

test('a newer timed pause stays, unless the revert names its queue', async () => {
  await using stage = await start()
  const queue = new FifoQueue(stage.zk, '/app/mails')
  await queue.put('job')
  const to = await stage.mistake()
  await queue.pause({ durationMs: 3_600_000 })
  expect([(await stage.run(stage.argsOf('/app', to))).effects, await queue.isPaused()]).toEqual([[], true])
  const { effects } = await stage.run(stage.argsOf('/app/mails', to))
  expect([effects, await queue.isPaused()]).toEqual([['ends the timed pause of the queue /app/mails'], false])
})

test.each(['cp -r -c /app/mails /copy', 'mv /app/mails /copy', 'import FILE /copy'])(
  '%s begins no timed pause again',
  async (line) => {
    await using stage = await start()
    const { zk } = stage
    await zk.create('/app/mails/entries/entry-100-0000000000', 'job', { withParents: true })
    await new FifoQueue(zk, '/app/mails').pause({ durationMs: 3_600_000 })
    const file = join(stage.data, '../mails.jsonl')
    writeFileSync(file, (await stage.run(['shell', 'export', '/app/mails'])).out)
    const { code, error } = await stage.run(`shell ${line}`.split(' ').map((word) => (word === 'FILE' ? file : word)))
    expect([code, error]).toEqual([0, expect.stringContaining('/copy/_tskeeper_paused_for is left out')])
    expect([await zk.children('/copy'), (await zk.exists('/app/mails')) === null]).toEqual([['entries'], line.startsWith('mv')])
  },
)

test('deleted recipes come back without repeating work, and a drained queue stays away', async () => {
  await using stage = await start({ 'znode.container.checkIntervalMs': 50 })
  const { zk } = stage
  // A container could vanish in the middle of its recursive delete.
  await zk.create('/app/lost')
  const worker = await connect(stage.address)
  const lost = new FifoQueue(worker, '/app/lost')
  const drained = new FifoQueue(worker, '/app/drained')
  const counter = new AtomicCounter(worker, '/app/numbers')
  for (const queue of [lost, lost, drained]) await queue.put('job')
  await counter.add(2n)
  await zk.create('/app/hourly/record', record(0), { withParents: true })
  const to = await stage.mistake()
  for (const queue of [lost, drained]) await (await queue.take()).acknowledge()
  await Promise.all([counter.add(5n), zk.set('/app/hourly/record', record(5000))])
  await worker.close()
  await vi.waitFor(async () => expect(await zk.exists('/app/drained')).toBeNull(), 30_000)
  const jobs = await jobsOf(zk, '/app')
  for (const name of ['lost', 'numbers', 'hourly']) await zk.delete(`/app/${name}`, { recursive: true })
  expect((await stage.run(stage.argsOf('/app', to))).effects).toEqual([
    expect.stringContaining('brings back the schedule /app/hourly'),
    'brings back 1 deleted job of /app/lost',
    'brings back the counter /app/numbers at 7',
  ])
  expect([await jobsOf(zk, '/app'), await zk.exists('/app/drained')]).toEqual([jobs, null])
  expect((await zk.get('/app/hourly/record')).text()).toBe(record(5000))
})

test.each([
  ['gone', []],
  ['created again', ['', '/entries']],
] as const)(
  'the jobs of a deleted queue that is %s return after its pause and limits, and with their reasons',
  async (_, nodes) => {
    await using stage = await start()
    const { zk } = stage
    const queue = new FifoQueue(zk, '/app/mails')
    for (const reason of ['discarded', 'kept']) {
      await queue.put('failed')
      await (await queue.take()).fail({ reason })
    }
    const job = (await queue.put('waiting')) ?? ''
    await queue.setLimits({ runningMax: 1 })
    await queue.pause()
    const to = await stage.mistake()
    await (await queue.failures())[0]?.discard()
    await zk.delete('/app/mails', { recursive: true })
    for (const node of nodes) await zk.create(`/app/mails${node}`)

    expect((await stage.run(stage.argsOf('/app', to))).effects).toContain('pauses the queue /app/mails')
    expect([await queue.isPaused(), (await queue.limits()).runningMax, await queue.size()]).toEqual([true, 1, 1])
    const czxidOf = async (path: string): Promise<bigint> => (await zk.get(path)).stat.czxid
    for (const name of ['paused', 'limits'])
      expect(await czxidOf(`/app/mails/_tskeeper_${name}`)).toBeLessThanOrEqual(await czxidOf(job))
    expect(await zk.children('/app/mails/failed/reasons')).toHaveLength(1)
    expect(await queue.failures()).toMatchObject([{ reason: 'kept' }])

    await queue.resume()
    await stage.run(stage.argsOf('/app', to))
    expect(await queue.isPaused()).toBe(false)
  },
)

test('a queue that was deleted keeps its newer limits', async () => {
  await using stage = await start()
  const queue = new FifoQueue(stage.zk, '/app/mails')
  await queue.put('job')
  await queue.setLimits({ runningMax: 1 })
  const to = await stage.mistake()
  await stage.zk.delete('/app/mails', { recursive: true })
  await queue.setLimits({ runningMax: 2 })
  await stage.run(stage.argsOf('/app', to))
  expect([await queue.size(), (await queue.limits()).runningMax]).toEqual([1, 2])
})

test('a queue that the servers have removed does not get back a pause that was ended', async () => {
  await using stage = await start({ 'znode.container.checkIntervalMs': 50 })
  const { zk } = stage
  await zk.create('/app/mails', '', { mode: 'container' })
  const queue = new FifoQueue(zk, '/app/mails')
  await queue.pause()
  const to = await stage.mistake()
  await queue.resume()
  await vi.waitFor(async () => expect(await zk.exists('/app/mails')).toBeNull(), 30_000)
  await queue.put('job')
  await stage.run(stage.argsOf('/app', to))
  expect(await queue.isPaused()).toBe(false)
})

test('why and the plan tell of a queue that was deleted and created again', async () => {
  await using stage = await start()
  await using operator = await connect(stage.address, { auth: [{ scheme: 'digest', auth: 'operator:secret' }] })
  const queue = new FifoQueue(stage.zk, '/app/mails')
  for (const job of 'ab') await queue.put(job)
  const to = await stage.mistake()
  await operator.delete('/app/mails', { recursive: true })
  await queue.put('new')
  const why = async (): Promise<string> => (await stage.run(['why', '/app/mails', '--data', stage.data])).out
  await vi.waitFor(async () => expect(await why()).toMatch(/^An earlier node .* deleted .* \(digest:operator\)/m), 30_000)
  expect((await stage.run(stage.argsOf('/app/mails', to))).effects).toEqual([
    'deletes 1 waiting job of /app/mails, and brings back 2 deleted ones',
  ])
})

async function payloadsOf(zk: ZooKeeper, queue: string): Promise<string[]> {
  const nodes = [...(await readLiveSubtree(zk, queue, {}))].filter(([path]) => /entry-[\d-]+$/.test(path))
  return nodes.map(([, { data }]) => Buffer.from(data ?? []).toString()).sort()
}

test.each([
  ['is gone', []],
  ['was created again', ['d']],
])('no job or number is lost for good from a subtree that was deleted and %s', async (_, newJobs) => {
  await using stage = await start()
  const { zk } = stage
  const queue = new FifoQueue(zk, '/app/mails')
  const counter = new AtomicCounter(zk, '/app/numbers')
  for (const job of ['finished', 'failed', 'b']) await queue.put(job)
  const running = await queue.take()
  await (await queue.take()).fail()
  const to = await stage.mistake()
  await running.acknowledge()
  await queue.put('c')
  await counter.add(2n)
  await zk.delete('/app', { recursive: true })
  for (const job of newJobs) await queue.put(job)
  const { code, out } = await stage.run(stage.argsOf('/app', to))
  expect([code, await payloadsOf(zk, '/app')]).toEqual([0, ['b', ...newJobs, 'failed']])
  expect(/^Jobs, counters .* do not return: (.*)$/m.exec(out)?.[1]?.split(', ').sort()).toEqual(['/app/mails', '/app/numbers'])
  await stage.run(stage.argsOf('/app', /revert with --to (\w+)/.exec(out)?.[1] ?? ''))
  expect((await stage.run(stage.argsOf('/app', to))).out).not.toContain('were deleted')
  expect(await payloadsOf(zk, '/app')).toEqual(['b', 'c', ...newJobs, 'failed'])
  expect([(await zk.get('/app/config')).text(), await counter.increment()]).toEqual(['good', 3n])
})

test.each([
  ['/app/jobs', 'job-'],
  ['/app/jobs/entries', 'entry-100-'],
])('deleted jobs in %s take the name of no new job, now or later', async (directory, prefix) => {
  await using stage = await start()
  const { zk } = stage
  const put = (job: string) => zk.create(`${directory}/${prefix}`, job, { mode: 'persistent-sequential', withParents: true })
  for (const job of 'abcd') await put(job)
  const to = await stage.mistake()
  await zk.delete('/app/jobs', { recursive: true })
  await put('new')
  await put('finished')
  const claim = `/app/jobs/taken/${prefix}0000000001`
  await zk.create(claim, '', { withParents: true })
  await zk.transaction().delete(claim).delete(`${directory}/${prefix}0000000001`).commit()
  const { out } = await stage.run(stage.argsOf('/app', to))
  expect(/^Deleted jobs that do not return.*: (.*)$/m.exec(out)?.[1]).toBe(`${directory}/${prefix}0000000000`)
  await put('next')
  const names = (await zk.children(directory)).filter((name) => name.startsWith(prefix))
  const payloads = await Promise.all(names.map(async (name) => (await zk.get(`${directory}/${name}`)).text()))
  expect(payloads.sort()).toEqual(['b', 'c', 'd', 'new', 'next'])
})

test.each(['at once', 'node by node'])(
  "each job of a queue that is deleted %s runs once, if one follows the plan's advice and repeats the reverts",
  async (way) => {
    for (const finishedCount of [0, 1, 4]) {
      await using stage = await start({}, finishedCount === 1 ? '--data' : '--admin')
      await using worker = await connect(stage.address)
      const put = (job: string) => new FifoQueue(worker, '/app/jobs').put(job, { deduplicationKey: job })
      const ran: string[] = []
      const work = async (count = Number.POSITIVE_INFINITY): Promise<void> => {
        for (let left = count; left > 0; left--) {
          const entry = await new FifoQueue(worker, '/app/jobs').poll()
          if (entry === null) return
          await entry.acknowledge()
          ran.push(Buffer.from(entry.data).toString())
        }
      }
      for (const job of 'abc') await put(job)
      const to = await stage.mistake()
      await put('n')
      await work(finishedCount)
      if (way === 'at once') await stage.run(['shell', 'deleteall', '/app/jobs'])
      else await stage.zk.delete('/app/jobs', { recursive: true })
      const advised = async (): Promise<string | undefined> =>
        /revert with --to (\w+)/.exec((await stage.run(stage.argsOf('/app', to))).out)?.[1]
      const later = await advised()
      expect(later === undefined).toBe(finishedCount === 4)
      for (const moment of [later ?? to, to, later ?? to]) {
        await work()
        await stage.run(stage.argsOf('/app', moment))
      }
      await work()
      expect([ran.sort().join(''), await advised()]).toEqual(['abcn', undefined])
    }
  },
)

test('no job returns after queue --empty has deleted many with one check of the claims', async () => {
  await using stage = await start()
  const queue = new DelayQueue(stage.zk, '/app/mails')
  await Promise.all(Array.from({ length: 100 }, () => queue.put('job', { delayMs: 3_600_000 })))
  await stage.zk.create('/app/mails/taken')
  const to = await stage.mistake()
  expect((await stage.run(['queue', '/app/mails', '--empty', '--yes'])).code).toBe(0)
  const { code, out, effects } = await stage.run(stage.argsOf('/app', to))
  expect([code, effects, await jobsOf(stage.zk, '/app/mails')]).toEqual([0, [], []])
  expect(out).not.toMatch(/may have run|were deleted/)
})

test.each(['--discard all', '--discard ID', '--requeue all', '--empty', '--cancel ID', '--run-now ID'])(
  'no job returns that has run or was removed on purpose after queue %s',
  async (action) => {
    await using stage = await start()
    const queue = new DelayQueue(stage.zk, '/app/mails')
    const isFailed = /discard|requeue/.test(action)
    const ids: string[] = []
    for (const job of 'abc') ids.push(jobIdOf((await queue.put(job, { delayMs: isFailed ? 0 : 3_600_000 })) ?? ''))
    if (isFailed) await (await queue.take()).fail({ reason: 'before' })
    const to = await stage.mistake()
    if (isFailed) for (const _ of 'bc') await (await queue.take()).fail({ reason: 'after' })
    const [option = '', value] = action.split(' ')
    const words = value === 'ID' ? ids.flatMap((id) => [option, id]) : action.split(' ')
    expect((await stage.run(['queue', '/app/mails', ...words, '--yes'])).code).toBe(0)
    if (/requeue|run-now/.test(action)) {
      await (await queue.take()).release()
      const taken = [await queue.take(), await queue.take(), await queue.take()]
      await Promise.all(taken.map((job) => job.acknowledge()))
    }
    const { code, out, effects } = await stage.run(stage.argsOf('/app', to))
    expect([code, effects, await jobsOf(stage.zk, '/app/mails')]).toEqual([0, [], []])
    expect(out).not.toMatch(/may have run|were deleted/)
  },
)

test.each([
  ['waits', false, ['a', 'b']],
  ['has finished', true, ['b']],
])('a deleted job does not return if one with its key %s', async (_, isFinished, jobs) => {
  await using stage = await start()
  const queue = new FifoQueue(stage.zk, '/app/mails')
  for (const job of 'ab') await queue.put(job, { deduplicationKey: job })
  const to = await stage.mistake()
  await stage.zk.delete('/app/mails', { recursive: true })
  await queue.put('a', { deduplicationKey: 'a' })
  await new FifoQueue(stage.zk, '/app/other').put('b', { deduplicationKey: 'b' })
  if (isFinished) await (await queue.take()).acknowledge()
  expect((await stage.run(stage.argsOf('/app', to))).out).toContain('with their keys do not return to: /app/mails\n')
  expect(await payloadsOf(stage.zk, '/app/mails')).toEqual(jobs)
})

test('the jobs of a moved queue do not return, but those with an earlier copy do', async () => {
  await using stage = await start()
  {
    await using producer = await connect(stage.address)
    for (const job of 'ab') for (const name of ['moved', 'lost']) await new FifoQueue(producer, `/app/${name}`).put(job)
  }
  await stage.run(['shell', 'cp', '-r', '-c', '/app/lost', '/app/copy'])
  const to = await stage.mistake()
  expect((await stage.run(['shell', 'mv', '/app/moved', '/app/new'])).code).toBe(0)
  await (await new FifoQueue(stage.zk, '/app/new').take()).acknowledge()
  await stage.zk.delete('/app/lost', { recursive: true })
  const { out, effects } = await stage.run(stage.argsOf('/app', to))
  expect(out).toContain('do not return to: /app/moved\n')
  expect([effects, await payloadsOf(stage.zk, '/app/new')]).toEqual([['brings back 2 deleted jobs of /app/lost'], ['b']])
  // The copy is no reason to stay away if the revert deletes it.
  await stage.run(stage.argsOf('/app', to, '--include', '/app/new'))
  expect([await payloadsOf(stage.zk, '/app/moved'), await stage.zk.exists('/app/new')]).toEqual([['a', 'b'], null])
})

test.each(['--admin', '--data'] as const)(
  "with %s, a job's wrong ACL is reverted, and a node with a job's name may hold settings",
  async (source) => {
    await using stage = await start({}, source)
    const { zk } = stage
    const job = (await new FifoQueue(zk, '/app/mails').put('job')) ?? ''
    await zk.create('/app/queue-1700000001/limit', 'good', { withParents: true })
    const to = await stage.mistake()
    await zk.setAcl(job, [{ scheme: 'world', id: 'anyone', perms: 19 }])
    await zk.set('/app/queue-1700000001/limit', 'bad')
    await zk.create('/app/queue-1700000002/limit', 'new', { withParents: true })
    expect((await stage.run(stage.argsOf('/app', to))).code).toBe(0)
    expect([(await zk.getAcl(job)).acl, (await zk.get(job)).text()]).toMatchObject([[{ perms: 31 }], 'job'])
    expect([(await zk.get('/app/queue-1700000001/limit')).text(), await zk.exists('/app/queue-1700000002')]).toEqual([
      'good',
      null,
    ])
  },
)

/** The data of the nodes below `path`, in the order of their paths. */
async function valuesBelow(zk: ZooKeeper, path: string): Promise<string[]> {
  return [...(await readLiveSubtree(zk, path, {})).values()].slice(1).map(({ data }) => Buffer.from(data ?? []).toString())
}

test.each([
  ['job-', '/app', '--admin'],
  ['', '/app', '--data'],
  ['v2', '/app/jobs', '--admin'],
  ['job-', '/', '--data'],
  ['queue-', '/app/jobs', '--admin'],
] as const)(
  'sequential nodes called "%s" neither vanish nor return in a revert of %s, unless included',
  async (prefix, top, source) => {
    await using stage = await start({}, source)
    const { zk } = stage
    const put = async (job: string): Promise<string> => {
      const path = await zk.create(`/app/jobs/${prefix}`, job, { mode: 'persistent-sequential', withParents: true })
      await zk.create(`${path}/part`, `${job} part`)
      return path
    }
    const finished = await put('finished')
    const waiting = await put('waiting')
    const to = await stage.mistake()
    await zk.delete(finished, { recursive: true })
    await zk.set(waiting, 'bad')
    for (const job of 'ab') await put(job)
    // The directory has not reached this number, so a client has chosen the name.
    await zk.create('/app/jobs/acct-0004711000', 'bad')
    const { code, out, error } = await stage.run(stage.argsOf(top, to, '--json'))
    expect([code, JSON.parse(out).leftOut]).toEqual([0, [{ kind: 'sequential', path: '/app/jobs', newCount: 2, goneCount: 1 }]])
    expect(error).toContain('(2 new, 1 gone), in: /app/jobs\n')
    expect(await valuesBelow(zk, '/app/jobs')).toEqual(['waiting', 'waiting part', 'a', 'a part', 'b', 'b part'])
    const again = await stage.run(stage.argsOf(top, to, ...wordsOf(/the others, add (.*)$/m.exec(error)?.[1])))
    expect(again.out).not.toContain('Left out')
    expect(await valuesBelow(zk, '/app/jobs')).toEqual(['finished', 'finished part', 'waiting', 'waiting part'])
  },
)

test('a new directory stays for its sequential nodes, and a sequential node that is named is reverted', async () => {
  await using stage = await start()
  const { zk } = stage
  const to = await stage.mistake()
  const path = await zk.create('/app/eu/jobs/job-', 'new', { mode: 'persistent-sequential', withParents: true })
  expect((await stage.run(stage.argsOf('/app', to))).code).toBe(0)
  expect([(await zk.get('/app/config')).text(), (await zk.get(path)).text()]).toEqual(['good', 'new'])
  await stage.run(stage.argsOf(path, to))
  expect(await zk.children('/app/eu/jobs')).toEqual([])
})

/** A plain prefix, and those of kazoo's `Queue` and Curator's queues, whose jobs a server sends only on demand. */
const PREFIXES = ['job-', 'entry-100-', 'queue-', 'qn-']

function producer(zk: ZooKeeper, prefix: string): (job: string, directory?: string) => Promise<string> {
  return (job, directory = '/app/jobs') =>
    zk.create(`${directory}/${prefix}`, job, { mode: 'persistent-sequential', withParents: true })
}

test.each(PREFIXES.flatMap((prefix) => ['/app', '/app/jobs'].map((top) => [prefix, top])))(
  'jobs called %s are only counted in a revert of %s, if their directory exists',
  async (prefix, top) => {
    await using stage = await start()
    const put = producer(stage.zk, prefix)
    const finished = await put('finished')
    await put('waiting')
    const to = await stage.mistake()
    await stage.zk.delete(finished)
    await put('new')
    const { out, error } = await stage.run(stage.argsOf(top, to))
    expect([out, error]).toEqual([expect.stringContaining('(1 new, 1 gone), in: /app/jobs\n'), ''])
    expect(await valuesBelow(stage.zk, '/app/jobs')).toEqual(['waiting', 'new'])
    await stage.run(stage.argsOf(top, to, '--include', '/app/jobs'))
    expect(await valuesBelow(stage.zk, '/app/jobs')).toEqual(['finished', 'waiting'])
  },
)

test.each(PREFIXES)(
  'a deleted directory returns with its %s nodes and counter, and a second revert repeats no job',
  async (prefix) => {
    await using stage = await start()
    const { zk } = stage
    const put = producer(zk, prefix)
    const first = await put('a')
    await put('b')
    const to = await stage.mistake()
    await put('later')
    await stage.run(['shell', 'deleteall', '/app'])
    expect((await stage.run(stage.argsOf('/app', to))).out).not.toContain('Left out')
    expect([await put('c'), await valuesBelow(zk, '/app/jobs')]).toEqual([`/app/jobs/${prefix}0000000005`, ['a', 'b', 'c']])
    await zk.delete(first)
    expect((await stage.run(stage.argsOf('/app', to))).out).toContain('(1 new, 1 gone)')
    expect(await valuesBelow(zk, '/app/jobs')).toEqual(['b', 'c'])
  },
)

test.each(['a client', 'the servers'].flatMap((deleter) => ['job-', 'queue-'].map((prefix) => [deleter, prefix])))(
  "a new job with an old one's name and data keeps its children, after %s deleted the directory of %s",
  async (deleter, prefix) => {
    await using stage = await start({ 'znode.container.checkIntervalMs': 50 })
    const { zk } = stage
    const put = producer(zk, prefix)
    await zk.create('/app/jobs', '', { mode: deleter === 'a client' ? 'persistent' : 'container' })
    const paths = [await put(''), await put(''), await put('')]
    for (const path of paths) await zk.create(`${path}/payload`, 'old')
    const to = await stage.mistake()
    for (const path of deleter === 'a client' ? ['/app/jobs'] : paths) await zk.delete(path, { recursive: true })
    await expect.poll(() => zk.exists('/app/jobs'), { timeout: 20_000 }).toBeNull()
    for (const name of ['payload', 'other']) await zk.create(`${await put('')}/${name}`, 'new')
    await put('')
    expect((await stage.run(stage.argsOf('/app', to))).out).toContain('(3 new, 0 gone), in: /app/jobs\n')
    expect(await valuesBelow(zk, '/app/jobs')).toEqual(['', 'new', '', 'new', ''])
  },
)

/** The three pieces of advice in a refusal, as arguments. */
function choicesIn(error: string): string[][] {
  return [...error.matchAll(/ (--(?:include|except) .*)$/gm)].map(([, options]) => wordsOf(options))
}

const MOVED_DIRECTORIES = [
  ...PREFIXES.map((prefix) => ['', prefix]),
  ['/deep/er', 'job-'],
  // kazoo's `LockingQueue`, whose jobs have no id either.
  ['/entries', 'entry-100-'],
]

test.each(MOVED_DIRECTORIES)(
  'a revert refuses to double the moved jobs "%s/%s", and each advice works',
  async (below, prefix) => {
    await using stage = await start()
    const { zk } = stage
    for (const [choice, expected] of [
      ['ab', ''],
      ['', 'ab'],
      ['ab', 'ab'],
    ].entries()) {
      const top = `/app/${choice}`
      for (const job of 'ab') await producer(zk, prefix)(job, `${top}/jobs${below}`)
      const to = await stage.mistake()
      expect((await stage.run(['shell', 'mv', `${top}/jobs`, `${top}/moved`])).code).toBe(0)
      const jobsIn = async (name: string): Promise<string> => (await valuesBelow(zk, `${top}/${name}`)).join('')
      const { code, error } = await stage.run(stage.argsOf(top, to))
      expect([code, error]).toEqual([1, expect.stringMatching(/Nothing was changed: .* in both places/)])
      expect([await jobsIn('jobs'), await jobsIn('moved')]).toEqual(['', 'ab'])
      const choices = choicesIn(error)
      expect(choices[0]).toEqual(['--include', `${top}/moved`])
      expect((await stage.run(stage.argsOf(top, to, ...(choices[choice] ?? [])))).code).toBe(0)
      expect([await jobsIn('jobs'), await jobsIn('moved')]).toEqual(expected)
    }
  },
)

test.each(
  [
    ['a worker writes to the copy', ['mv /app/jobs /app/moved', 'set /app/moved/NAME started'], []],
    ['the move replaces another directory', ['deleteall /app/other', 'mv /app/jobs /app/other'], []],
    ['the old directory is created again', ['mv /app/jobs /app/moved', 'create /app/jobs'], []],
    ['the directory is moved twice', ['mv /app/jobs /app/between', 'mv /app/between /app/moved'], []],
    ['only the source is included', ['mv /app/jobs /app/moved'], ['--include', '/app/jobs']],
  ].flatMap((row) => ['job-', 'queue-'].map((prefix) => [...row, prefix] as [string, string[], string[], string])),
)('a revert doubles no moved job if %s (%#)', async (_, lines, options, prefix) => {
  await using stage = await start()
  const put = producer(stage.zk, prefix)
  await put('a')
  await put('other', '/app/other')
  const to = await stage.mistake()
  for (const line of lines)
    expect((await stage.run(['shell', ...line.replace('NAME', `${prefix}0000000000`).split(' ')])).code).toBe(0)
  const { code, error } = await stage.run(stage.argsOf('/app', to, ...options))
  expect([code, error]).toEqual([1, expect.stringContaining('in both places')])
  expect((await stage.zk.get('/app/config')).text()).toBe('bad')
})

test.each(['job-', 'queue-'])('a revert refuses to lose a single moved %s, and each advice works', async (prefix) => {
  await using stage = await start()
  const { zk } = stage
  for (const [choice, expected] of [
    ['ab', ''],
    ['a', 'b'],
    ['a', ''],
  ].entries()) {
    const top = `/app/${choice}`
    for (const job of 'ab') await producer(zk, prefix)(job, `${top}/jobs`)
    await zk.create(`${top}/urgent`)
    const to = await stage.mistake()
    const name = `${prefix}0000000001`
    // Without a raised counter, as after a program's own move, the copy looks like an ordinary new node.
    const move = ['shell', 'mv', '-counters', 'none', `${top}/jobs/${name}`, `${top}/urgent/${name}`]
    expect((await stage.run(move)).code).toBe(0)
    // The advice is relative to the chroot.
    const { code, error } = await stage.run(stage.argsOf('/', to), top)
    expect([code, error]).toEqual([1, expect.stringContaining('in neither place')])
    expect((await stage.run(stage.argsOf('/', to, ...(choicesIn(error)[choice] ?? [])), top)).code).toBe(0)
    const jobsIn = async (directory: string): Promise<string> => (await valuesBelow(zk, `${top}/${directory}`)).join('')
    expect([await jobsIn('jobs'), await jobsIn('urgent')]).toEqual(expected)
  }
})

test.each([0, 10])('the advice for sequential nodes moves a job back, with %i more directories', async (moreCount) => {
  await using stage = await start()
  const { zk } = stage
  const put = producer(zk, 'job-')
  for (const job of ['pay17', 'pay18']) await put(job, '/app/work/todo')
  await zk.create('/app/work/doing')
  const to = await stage.mistake()
  expect((await stage.run(['shell', 'mv', '/app/work/todo/job-0000000000', '/app/work/doing/job-0000000000'])).code).toBe(0)
  for (let index = 0; index < moreCount; index++) await put('new', `/app/work/more-${index}`)
  await new FifoQueue(zk, '/app/work/mails').put('mail')
  const { out } = await stage.run(stage.argsOf('/app', to))
  const options = /the others, add (.*)$/m.exec(out)?.[1]
  expect(options).toBe(moreCount === 0 ? '--include /app/work/doing --include /app/work/todo' : '--include /app/work')
  expect(/^That also reverts .*: (.*)$/m.exec(out)?.[1]).toBe(moreCount === 0 ? undefined : '/app/work/mails')
  expect((await stage.run(stage.argsOf('/app', to, ...wordsOf(options)))).code).toBe(0)
  expect([await valuesBelow(zk, '/app/work/todo'), await zk.children('/app/work/doing')]).toEqual([['pay17', 'pay18'], []])
})

test('each advice works for a job that was moved up into the reverted directory', async () => {
  await using stage = await start()
  for (const [choice, expected] of [
    ['old/job-0000000000'],
    ['job-0000000000'],
    ['job-0000000000', 'old/job-0000000000'],
  ].entries()) {
    const top = `/app/${choice}`
    const job = await producer(stage.zk, 'job-')('a', `${top}/old`)
    const to = await stage.mistake()
    await stage.run(['shell', 'mv', job, `${top}/job-0000000000`])
    await stage.zk.delete(`${top}/old`)
    const { error } = await stage.run(stage.argsOf(top, to))
    expect((await stage.run(stage.argsOf(top, to, ...(choicesIn(error)[choice] ?? [])))).code).toBe(0)
    const paths = [...(await readLiveSubtree(stage.zk, top, {})).keys()]
    expect(paths.flatMap((path) => /(old\/)?job-\d+$/.exec(path)?.[0] ?? []).sort()).toEqual(expected)
  }
})

test.each([
  ['/app/todo', '/app/urgent', 'job-', '--admin'],
  ['/app', '/elsewhere', 'queue-', '--admin'],
  ['/app', '/elsewhere', 'job-', '--data'],
] as const)('a revert of %s refuses to double a job that was moved to %s (%s, %s)', async (top, place, prefix, source) => {
  await using stage = await start({}, source)
  const { zk } = stage
  await producer(zk, prefix)('pay17', '/app/todo')
  const to = await stage.mistake()
  await stage.run(['shell', 'mv', '/app/todo', place])
  const { code, error } = await stage.run(stage.argsOf(top, to))
  expect([code, error, await zk.exists('/app/todo')]).toEqual([1, expect.stringContaining('in both places'), null])
  expect((await stage.run(stage.argsOf(top, to, ...(choicesIn(error)[0] ?? [])))).code).toBe(0)
  expect([await valuesBelow(zk, '/app/todo'), await valuesBelow(zk, place)]).toEqual([[], ['pay17']])
  await zk.delete(place, { recursive: true })
  expect((await stage.run(stage.argsOf(top, to))).code).toBe(0)
  expect(await valuesBelow(zk, '/app/todo')).toEqual(['pay17'])
})

test.each(['--admin', '--data'] as const)(
  'a revert finds a move out of its path behind many later writes (%s)',
  async (source) => {
    await using stage = await start({}, source)
    const { zk } = stage
    const put = producer(zk, 'job-')
    await put('pay17', '/app/todo')
    await put('pay18', '/app/later')
    const to = await stage.mistake()
    await stage.run(['shell', 'mv', '/app/todo', '/elsewhere'])
    await Promise.all(Array.from({ length: 3000 }, () => zk.create('/busy-', '', { mode: 'persistent-sequential' })))
    await zk.delete('/app/later', { recursive: true })
    const { code, error } = await stage.run(stage.argsOf('/app', to))
    expect([code, error]).toEqual([1, expect.stringContaining('moved to /elsewhere/job-0000000000')])
  },
)

test("another session's equal job outside the path stops no revert, and the plan warns of moves", async () => {
  await using stage = await start()
  const put = producer(stage.zk, 'job-')
  await put('a')
  const to = await stage.mistake()
  await put('a', '/elsewhere')
  await stage.run(['shell', 'deleteall', '/app/jobs'])
  const { code, out } = await stage.run(stage.argsOf('/app', to))
  expect([code, out]).toEqual([
    0,
    expect.stringContaining('would be doubled if they were moved elsewhere, in: /app/jobs\nReverted'),
  ])
})

test.each(PREFIXES)('a deleted directory of %s returns beside new jobs that have only the same names', async (prefix) => {
  await using stage = await start()
  const { zk } = stage
  const put = producer(zk, prefix)
  await put('old')
  const to = await stage.mistake()
  await zk.delete('/app/jobs', { recursive: true })
  await zk.create(`${await put('new', '/app/other')}/part`, 'part')
  expect((await stage.run(stage.argsOf('/app', to))).code).toBe(0)
  expect([await valuesBelow(zk, '/app/jobs'), await valuesBelow(zk, '/app/other')]).toEqual([['old'], ['new', 'part']])
})

test("a new job with an old one's name and data keeps its ACL", async () => {
  await using stage = await start()
  const { zk } = stage
  const path = await producer(zk, 'job-')('a')
  const to = await stage.mistake()
  await zk.delete('/app/jobs', { recursive: true })
  const acl = [{ perms: 31, scheme: 'ip', id: '127.0.0.1' }]
  await zk.setAcl(await producer(zk, 'job-')('a'), acl)
  expect((await stage.run(stage.argsOf('/app', to))).code).toBe(0)
  expect((await zk.getAcl(path)).acl).toEqual(acl)
})

test('a new job keeps its data if its directory has issued a name that a client had chosen before', async () => {
  await using stage = await start()
  const { zk } = stage
  const path = await zk.create('/app/jobs/job-0000000001', 'chosen', { withParents: true })
  const to = await stage.mistake()
  await zk.delete(path)
  expect(await producer(zk, 'job-')('new')).toBe(path)
  expect((await stage.run(stage.argsOf('/app', to))).code).toBe(0)
  expect(await valuesBelow(zk, '/app/jobs')).toEqual(['new'])
})

test('the advice names the root of a chroot as /', async () => {
  await using stage = await start()
  await stage.zk.create('/app/jobs')
  const to = await stage.mistake()
  await producer(stage.zk, 'job-')('new')
  expect((await stage.run(stage.argsOf('/', to), '/app/jobs')).out).toContain('add --include /\n')
})

test('the sequential nodes of a container that the servers have removed do not return', async () => {
  await using stage = await start({ 'znode.container.checkIntervalMs': 50 })
  const { zk } = stage
  await zk.create('/app/jobs', '', { mode: 'container' })
  const path = await zk.create('/app/jobs/job-', 'finished', { mode: 'persistent-sequential' })
  const to = await stage.mistake()
  await zk.delete(path)
  await expect.poll(() => zk.exists('/app/jobs'), { timeout: 20_000 }).toBeNull()
  expect((await stage.run(stage.argsOf('/app', to))).out).toContain('(0 new, 1 gone)')
  expect(await zk.exists(path)).toBeNull()
})

test('the plan is short with 200 queues, whether it leaves them out or not', async () => {
  await using stage = await start()
  const queues = Array.from({ length: 200 }, (_, index) => new FifoQueue(stage.zk, `/app/queue-${index}`))
  const to = await stage.mistake()
  await Promise.all(queues.map((queue) => queue.put('job')))
  expect((await stage.run(stage.argsOf('/app', to))).out.length).toBeLessThan(1500)
  const { out } = await stage.run(stage.argsOf('/app', to, '--include', '/app'))
  expect(out).toContain('Jobs that it deletes in all: 200.')
  expect(out.length).toBeLessThan(4000)
})

test("a revert changes a queue's limits only if it names the queue, and knows a job whose delay was ended", async () => {
  await using stage = await start()
  const mails = new DelayQueue(stage.zk, '/app/mails')
  const idle = new FifoQueue(stage.zk, '/app/idle')
  const path = await mails.put('job', { delayMs: 3_600_000 })
  await mails.setLimits({ runningMax: 1 })
  const to = await stage.mistake()
  for (const queue of [mails, idle]) await queue.setLimits({ runningMax: 2 })
  await mails.runNow(path)
  const { leftOut } = JSON.parse((await stage.run(stage.argsOf('/app', to, '--json'))).out)
  expect([leftOut, await mails.limits(), await idle.limits()]).toMatchObject([
    [{ path: '/app/idle' }, { path: '/app/mails' }],
    { runningMax: 2 },
    { runningMax: 2 },
  ])
  const { effects } = await stage.run(stage.argsOf('/app', to, '--include', '/app'))
  expect(effects.slice(0, 2)).toEqual(['removes the limits of the queue /app/idle', 'changes the limits of the queue /app/mails'])
  expect(effects.join()).not.toContain('deletes')
  expect([await mails.limits(), await mails.jobCounts()]).toMatchObject([{ runningMax: 1 }, { waiting: 0, delayed: 1 }])
})

test('the plan says what happens to pauses, schedules and counters, and nothing about nodes that only share their names', async () => {
  await using stage = await start()
  const { zk } = stage
  const create = (path: string, data = '') => zk.create(path, data, { withParents: true })
  const counter = new AtomicCounter(zk, '/app/numbers')
  for (const queue of ['/app/a', '/app/b']) await new FifoQueue(zk, queue).put('job')
  await Promise.all([create('/app/a/_tskeeper_paused'), create('/app/hourly/record', record(0)), counter.add(2n)])
  const to = await stage.mistake()
  await Promise.all([zk.delete('/app/a/_tskeeper_paused'), zk.set('/app/hourly/record', record(5000)), counter.add(5n)])
  for (const path of ['/app/b/_tskeeper_paused', '/app/empty/_tskeeper_paused', '/app/blog/entries/first']) await create(path)
  await Promise.all([create('/app/new/record', record(0)), create('/app/music/record', '{"title":""}')])
  const { effects } = await stage.run(stage.argsOf('/app', to, '--include', '/app'))
  expect(effects).toEqual([
    'pauses the queue /app/a',
    'resumes the queue /app/b',
    'resumes the queue /app/empty',
    expect.stringMatching(/^sets the schedule \/app\/hourly back to 19.*, so the jobs of the periods since then may run again$/),
    'erases the record of the schedule /app/new, so it forgets which jobs have run and which are overdue',
    'sets the counter /app/numbers back from 7 to 2, so its numbers may repeat',
  ])
})

test.each([
  ['', 'deletes 1 waiting job of /app/mails, and brings back 1 finished or cancelled one'],
  ['/entries', 'deletes 1 waiting or running job of /app/mails, and brings back 1 one that may have run or been deleted'],
  ['/entries/NEW', 'deletes 1 waiting or running job of /app/mails'],
])('a revert of /app/mails%s says what it does', async (part, effect) => {
  await using stage = await start()
  const queue = new FifoQueue(stage.zk, '/app/mails')
  await queue.put('old')
  const to = await stage.mistake()
  const path = await queue.put('new')
  await (await queue.take()).acknowledge()
  const result = await stage.run(stage.argsOf(part.endsWith('NEW') ? (path ?? '') : `/app/mails${part}`, to))
  expect(result).toMatchObject({ code: 0, effects: [effect], advice: undefined })
})

test.each(['', '/app'])(
  'a shell passes the advice for --include, which reverts one queue, with the chroot "%s"',
  async (chroot) => {
    await using stage = await start()
    const { zk } = stage
    const to = await stage.mistake()
    for (const path of ["/app/it's $(exit) `a` *\u202e", '/app/other']) await new FifoQueue(zk, path).put('job')
    const args = stage.argsOf(chroot === '' ? '/app' : '/', to)
    const { advice, out } = await stage.run(args, chroot)
    expect(out).not.toContain('\u202e')
    expect((await stage.run([...args, ...wordsOf(advice)], chroot)).code).toBe(0)
    expect(await jobsOf(zk, '/app')).toEqual([expect.stringMatching(/^\/app\/other\//)])
  },
)

test('--except needs no permission for what it leaves out, recreates nothing there, and reverts the data of ancestors', async () => {
  await using stage = await start()
  const { zk } = stage
  await zk.create('/app/gone')
  await zk.create('/app/secret', 'old', { acl: CREATOR_ALL_ACL })
  const to = await stage.mistake()
  await Promise.all([zk.delete('/app/gone'), zk.set('/app/secret', 'new'), zk.set('/app', 'bad'), zk.create('/app/gone2')])
  const args = stage.argsOf('/app', to, ...['gone', 'secret'].flatMap((name) => ['--except', `/app/${name}`]))
  for (const option of ['--except', '--include']) {
    const error = expect.stringContaining(`Nothing was changed: ${option} /app/typo names no node`)
    expect(await stage.run([...args, option, '/app/typo'])).toMatchObject({ code: 1, error })
  }
  expect(await stage.run(args)).toMatchObject({ code: 0, error: '' })
  expect((await zk.children('/app')).sort()).toEqual(['config', 'secret'])
  expect([(await zk.get('/app')).text(), (await zk.get('/app/secret')).text()]).toEqual(['', 'new'])
  expect((await stage.run(args)).out).toMatch(/^\/app, except \/app\/gone, .*, is what it was after/)
})

test.each([
  ['/apple', '--except /apple is not below /app'],
  ['/', '--except / is not below /app'],
  ['/app', 'would leave nothing to revert'],
  ['mails', '--except: '],
  ['/app/mails/', '--except: '],
])('--except %s is refused', async (path, message) => {
  const environment = new FakeEnvironment()
  expect(await runCommand(['revert', '/app', '--to', '0x1', '--except', path], environment)).toBe(1)
  expect(environment.stderr).toContain(message)
})
