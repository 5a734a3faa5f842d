// Tests what `revert` says about queues, pauses, schedules and counters, and how `--except` spares them.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { CREATOR_ALL_ACL, connect, type ZooKeeper } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { jobIdOf } from '@tskeeper/protocol/recipe-state'
import { AtomicCounter, DelayQueue, FifoQueue, PriorityQueue } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { runCommand } from '../../packages/cli/src/run-command.ts'
import { readLiveSubtree } from '../../packages/cli/src/subtree/node-record.ts'
import { FakeEnvironment } from '../../packages/cli/test/fake-environment.ts'
import { ADMIN } from './admin-properties.ts'
import { ServerFixture } from './server-fixture.ts'

async function start(properties = {}) {
  const server = await ServerFixture.start(properties)
  const address = `127.0.0.1:${server.port}`
  const zk = await connect(address, { auth: [{ scheme: 'digest', auth: 'app:secret' }] })
  await zk.create('/app/config', 'good', { withParents: true })
  const run = async (args: readonly string[], chroot = '') => {
    const environment = new FakeEnvironment({ TSKEEPER_SERVER: address + chroot })
    const code = await runCommand(args, environment)
    const { stdout: out, stderr: error } = environment
    const effects = [...(out + error).matchAll(/^This revert (.*)\.$/gm)].map(([, text]) => text)
    return { code, out, error, effects, command: /^ {2}(tskeeper revert .*)$/m.exec(out)?.[1] }
  }
  return {
    zk,
    run,
    admin: () => new URL(server.adminUrl).host,
    /** Returns the present moment, and then spoils the setting. */
    mistake: async (): Promise<string> => hexText((await zk.set('/app/config', 'bad')).mzxid - 1n),
    argsOf: (path: string, to: string, ...more: string[]) => {
      return ['revert', path, '--to', to, '--data', join(server.directory, 'data'), '--yes', ...more]
    },
    async [Symbol.asyncDispose]() {
      await zk.close()
      await server[Symbol.asyncDispose]()
    },
  }
}

/** The arguments that a shell passes for a printed command. */
function wordsOf(command = ''): string[] {
  return execFileSync('sh', ['-c', `tskeeper() { printf '%s\\n' "$@"; }; ${command}`], { encoding: 'utf8' })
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
  const [mails, urgent, later] = [
    new FifoQueue(zk, '/app/mails'),
    new PriorityQueue(zk, '/app/failed'),
    new DelayQueue(zk, '/app/eu/later'),
  ]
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
  await zk.create('/app/kazoo/entry-100-', '', { mode: 'persistent-sequential', withParents: true })
  const { code, effects } = await stage.run(stage.argsOf('/app', to, '--json'))
  expect([code, ...effects]).toEqual([
    0,
    'deletes 1 delayed job of /app/eu/later',
    'deletes 2 waiting, 1 running and 1 failed jobs of /app/failed',
    'deletes 1 waiting job of /app/kazoo',
    'deletes 1 waiting job of /app/mails, brings back 1 failed one that had been discarded or rerun, brings back 2 finished ones, ' +
      'moves 1 requeued one back to failed, requeues 1 failed one, and resets the attempts of 1 retried one',
  ])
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

test('the printed command also spares a queue that was empty when the plan was made', async () => {
  await using stage = await start()
  const [idle, busy] = [new FifoQueue(stage.zk, '/app/idle'), new FifoQueue(stage.zk, '/app/busy')]
  await idle.put('done')
  await (await idle.take()).acknowledge()
  const to = await stage.mistake()
  await busy.put('job')
  const { effects, command } = await stage.run(stage.argsOf('/app', to))
  expect(effects).toEqual(['deletes 1 waiting job of /app/busy'])
  expect(command).toMatch(/ --except \/app\/busy --except \/app\/idle$/)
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
  for (const path of [
    '/app/b/_tskeeper_paused',
    '/app/empty/_tskeeper_paused',
    '/app/_tskeeper_paused',
    '/app/blog/entries/first',
  ])
    await create(path)
  await Promise.all([create('/app/new/record', record(0)), create('/app/music/record', '{"title":""}')])
  const { effects, command } = await stage.run(stage.argsOf('/app', to))
  expect(effects).toEqual([
    'pauses the queue /app/a',
    'resumes the queue /app/b',
    'resumes /app/empty, if that is a queue',
    expect.stringMatching(/^sets the schedule \/app\/hourly back to 19.*, so the jobs of the periods since then may run again$/),
    'erases the record of the schedule /app/new, so it forgets which jobs have run and which are overdue',
    'sets the counter /app/numbers back from 7 to 2, so its numbers may repeat',
  ])
  expect(command?.split(' --except /app/').slice(1).join()).toBe('a,b,empty,hourly/record,new/record,numbers')
})

test.each([
  ['', 'deletes 1 waiting job of /app/mails, and brings back 1 finished one'],
  ['/entries', 'deletes 1 waiting or running job of /app/mails, and brings back 1 finished or failed one'],
  ['/entries/NEW', 'deletes 1 waiting or running job of /app/mails'],
])('a revert of /app/mails%s says what it does, and suggests no empty revert', async (part, effect) => {
  await using stage = await start()
  const queue = new FifoQueue(stage.zk, '/app/mails')
  await queue.put('old')
  const to = await stage.mistake()
  const path = await queue.put('new')
  await (await queue.take()).acknowledge()
  const result = await stage.run(stage.argsOf(part.endsWith('NEW') ? (path ?? '') : `/app/mails${part}`, to))
  expect(result).toMatchObject({ code: 0, effects: [effect], command: undefined })
})

test.each(['', '/app'])('a shell runs the printed command, which spares the jobs, with the chroot "%s"', async (chroot) => {
  await using stage = await start()
  const { zk } = stage
  const to = await stage.mistake()
  // The second queue shares its node with a setting.
  const queues = ["/app/new/it's $(exit) `a` *\u202e", '/app/mixed']
  for (const path of queues) await new FifoQueue(zk, path).put('job')
  await zk.create('/app/mixed/setting')
  await zk.create('/app/new/setting')
  const jobs = await jobsOf(zk, '/app')
  const [root, later] = [chroot === '' ? '/app' : '/', hexText((await zk.set('/app/config', 'bad')).mzxid)]
  const { command, out } = await stage.run(stage.argsOf(root, to, '--auth', 'digest app:secret'), chroot)
  expect(out).toContain('Add your --auth to it')
  expect(out).not.toMatch(/secret|\u202e/)
  await stage.run(stage.argsOf(root, later), chroot)
  expect(await stage.run(wordsOf(command), chroot)).toMatchObject({ code: 0, effects: [], error: '' })
  expect([(await zk.get('/app/config')).text(), await jobsOf(zk, '/app')]).toEqual(['good', jobs])
  expect([await zk.exists('/app/mixed/setting'), await zk.exists('/app/new/setting')]).toEqual([null, null])
})

test.each(['app:secret@', 'http://app:secret@', 'app:sec ret@', 'http://:secret@'])(
  'the printed command has no password from --admin %sHOST',
  async (login) => {
    await using stage = await start(ADMIN)
    const to = await stage.mistake()
    await new FifoQueue(stage.zk, '/app/mails').put('job')
    const { out } = await stage.run(['revert', '/app', '--to', to, '--yes', '--admin', login + stage.admin()])
    expect(out).toContain('Add your --admin to it')
    expect(out).not.toMatch(/sec ?ret/)
  },
)

test('--except needs no permission for what it leaves out, recreates nothing there, and reverts the data of ancestors', async () => {
  await using stage = await start()
  const { zk } = stage
  await zk.create('/app/gone')
  await zk.create('/app/secret', 'old', { acl: CREATOR_ALL_ACL })
  const to = await stage.mistake()
  await Promise.all([zk.delete('/app/gone'), zk.set('/app/secret', 'new'), zk.set('/app', 'bad'), zk.create('/app/gone2')])
  const args = stage.argsOf('/app', to, ...['gone', 'secret', 'typo'].flatMap((name) => ['--except', `/app/${name}`]))
  const error = 'Warning: --except /app/typo names no node, now or at that moment. Check its spelling\n'
  expect(await stage.run(args)).toMatchObject({ code: 0, error })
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
