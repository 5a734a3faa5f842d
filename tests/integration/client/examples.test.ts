// Runs the programs in examples/ as a user would.

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { startServer } from '@tskeeper/testing'
import { expect, test } from 'vitest'
import { examples, Program } from './program.ts'

const run = promisify(execFile)

test('two contenders for the first lock hold it one after the other, the second with a later token', async () => {
  await using server = await startServer()
  using alice = new Program(server.port, { file: 'first-lock.mjs', HOLD_MS: '300' }, 'alice')
  await alice.says(/^alice holds the lock, with token \d+$/)
  using bob = new Program(server.port, { file: 'first-lock.mjs', HOLD_MS: '10' }, 'bob')
  for (const [name, program] of [
    ['alice', alice],
    ['bob', bob],
  ] as const) {
    expect(await program.end()).toEqual([
      `${name} asks for the lock`,
      expect.stringMatching(new RegExp(`^${name} holds the lock, with token \\d+$`)),
      `${name} releases the lock`,
    ])
  }
  expect(tokenOf(bob)).toBeGreaterThan(tokenOf(alice))
})

test('when the holder of the first lock is killed, the next contender gets it', async () => {
  await using server = await startServer({ properties: { tickTime: 100, maxSessionTimeout: 500 } })
  using alice = new Program(server.port, { file: 'first-lock.mjs', HOLD_MS: '600000' }, 'alice')
  await alice.says(/^alice holds the lock/)
  using bob = new Program(server.port, { file: 'first-lock.mjs', HOLD_MS: '10' }, 'bob')
  await bob.says('bob asks for the lock')
  alice.kill()
  expect(await bob.end()).toContain('bob releases the lock')
})

test('a program that uses node-zookeeper-client shares a lock with the recipe', async () => {
  await using server = await startServer({ properties: { tickTime: 100, maxSessionTimeout: 2_000 } })
  using alice = new Program(server.port, { file: 'first-lock.mjs', HOLD_MS: '600000' }, 'alice')
  await alice.says(/^alice holds the lock/)
  using carol = new Program(server.port, { file: 'existing-client.mjs', HOLD_MS: '10' }, 'carol')
  await carol.says(/^carol waits for \/lock\/_c_[-0-9a-f]+-lock-0000000000$/)
  using bob = new Program(server.port, { file: 'first-lock.mjs', HOLD_MS: '10' }, 'bob')
  await bob.says('bob asks for the lock')
  alice.kill()
  expect(await carol.end()).toEqual([
    'carol queues as /lock/lock-0000000001',
    expect.stringMatching(/^carol waits for /),
    'carol holds the lock',
    'carol releases the lock',
  ])
  expect(await bob.end()).toContain('bob releases the lock')
}, 20_000)

function tokenOf(program: Program): bigint {
  return BigInt(/with token (\d+)$/m.exec(program.lines.join('\n'))?.[1] ?? 0)
}

/** Returns the output of a first run. A second run on the same server must end in the same way, apart from its numbers. */
async function outputOf(port: number, file: string, warning?: string): Promise<string[]> {
  using first = new Program(port, file)
  const lines = await first.end(warning)
  using second = new Program(port, file)
  expect((await second.end(warning)).at(-1)?.replaceAll(/\d/g, '0')).toBe(lines.at(-1)?.replaceAll(/\d/g, '0'))
  return lines
}

/** Allows short sessions, so that the others soon notice a dead process. */
const PROPERTIES = { tickTime: 200, extendedTypesEnabled: 'true' }

test("a pino-style logger gets the client's messages, including errors in callbacks", async () => {
  await using server = await startServer()
  const lines = (await outputOf(server.port, 'logging.mjs')).map((line) => JSON.parse(line) as Record<string, unknown>)
  expect(lines).toEqual([
    { level: 'info', msg: 'connected', server: `127.0.0.1:${server.port}`, sessionId: expect.stringMatching(/^0x/) },
    { level: 'error', msg: 'a watch callback failed at an event of /logged', err: 'a mistake in a callback' },
  ])
})

test('a tracer gets a span for each request', async () => {
  await using server = await startServer()
  expect(await outputOf(server.port, 'tracing.mjs')).toEqual([
    'zookeeper create /traced: ok',
    'zookeeper getData /missing: NO_NODE',
    'zookeeper delete /traced: ok',
  ])
})

test('names are resolved while their owners live, and numbers are unique', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  expect(await outputOf(server.port, 'naming.mjs')).toEqual([
    'billing is at 10.0.0.7:8080',
    'billing is at no address any more',
    '10 of 10 numbers are different',
    'the order is called order-0000000000',
  ])
})

test('a subscriber follows a configuration and keeps its last valid value', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  expect(await outputOf(server.port, 'configuration.mjs', '/config/limits has an invalid value')).toEqual([
    '10 per second',
    '20 per second',
    'not usable: limits need a number perSecond; still 20 per second',
  ])
})

test('one program notifies another through a node', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  using waiting = new Program(server.port, 'notification.mjs', 'wait')
  await waiting.says('no news yet')
  using telling = new Program(server.port, 'notification.mjs', 'tell', 'the build is ready')
  expect(await telling.end()).toEqual(['told: the build is ready'])
  expect(await waiting.end()).toEqual(['no news yet', 'heard: the build is ready'])
})

test('a killed member leaves the group when its session expires', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  using watching = new Program(server.port, 'heartbeat.mjs', 'watch')
  await watching.says('watching')
  using member = new Program(server.port, 'heartbeat.mjs', 'join', 'alice')
  await watching.says('alice is here')
  await member.says('alice is a member')
  member.kill()
  await watching.says('alice is gone')
})

test('progress is reported on ephemeral nodes and drawn as bars', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  const lines = await outputOf(server.port, 'progress.mjs')
  expect(lines.slice(-2)).toEqual(['alice [####################] 20/20 done', 'bob   [####################] 20/20 done'])
  for (const line of lines) expect(line).toMatch(/^(?:alice|bob  ) \[#*\.*\] \d+\/20 /)
  expect(lines.some((line) => line.includes('#.'))).toBe(true)
})

test('when the leader is killed the next one leads, in a later term', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  using alice = new Program(server.port, 'master-election.mjs', 'alice')
  await alice.says(/^alice leads in term \d+$/)
  using bob = new Program(server.port, 'master-election.mjs', 'bob')
  await bob.says('bob waits')
  expect(bob.lines).toEqual(['bob waits'])
  alice.kill()
  await bob.says(/^bob leads in term \d+$/)
  const termOf = (program: Program): bigint => BigInt(/\d+$/.exec(program.lines.at(-1) ?? '')?.[0] ?? 0)
  expect(termOf(bob)).toBeGreaterThan(termOf(alice))
})

test('the exclusive lock admits one holder, and the read/write lock several readers', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  const [counter, readers] = await outputOf(server.port, 'locks.mjs')
  expect(counter).toBe('the counter is 5')
  expect(readers).toMatch(/^[234] readers were there at once, and each writer was alone$/)
})

test('the workers at a double barrier advance step by step together', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  expect(await outputOf(server.port, 'barrier.mjs')).toEqual(['step 1: 3 began, 3 ended', 'step 2: 3 began, 3 ended'])
})

test("a queue gives a dead consumer's entry to another consumer, in order", async () => {
  await using server = await startServer({ properties: PROPERTIES })
  expect(await outputOf(server.port, 'queue.mjs')).toEqual([
    'taken and dropped: first',
    'done: first',
    'done: second',
    'done: third',
    '0 left',
  ])
})

test('when a scheduler is killed, another one finishes its job and continues the schedule', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  using alice = new Program(server.port, { file: 'scheduler.mjs', WORK_MS: '600000' })
  await alice.says(/^begins /)
  using bob = new Program(server.port, 'scheduler.mjs')
  alice.kill()
  await bob.says(alice.lines.find((line) => line.startsWith('begins '))?.replace('begins', 'finished') ?? '')
  await bob.says(/^planned /)
}, 30_000)

test('calls are spread over the available providers', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  expect(await outputOf(server.port, 'load-balancing.mjs')).toEqual([
    '8001: 3, 8002: 3',
    '8001: 2, 8002: 2, 8003: 2',
    '8002: 3, 8003: 3',
  ])
})

test('a master, a worker and a task have their places in the tree', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  expect(await outputOf(server.port, 'assignment.mjs')).toEqual([
    '/',
    '/assign',
    '/assign/worker-1',
    '/assign/worker-1/task-1-0000000000',
    '/master = master1.example.com:2223',
    '/tasks',
    '/tasks/task-1-0000000000 = run cmd',
    '/workers',
    '/workers/worker-1 = foo.com:2181',
  ])
})

test('a metadata write succeeds only on the version that was read', async () => {
  await using server = await startServer({ properties: PROPERTIES })
  expect(await outputOf(server.port, 'metadata.mjs')).toEqual(['bob reads again', 'id, price, customer', 'orders, customers'])
})

test('ACLs let a guest read one node, and nothing else', async () => {
  await using server = await startServer()
  expect(await outputOf(server.port, 'acl.mjs')).toEqual([
    'the guest reads the price: allowed',
    'the guest changes the price: refused',
    'the guest reads the key: refused',
    'the guest deletes the key: refused',
    'the owner reads the key: allowed',
  ])
})

test('the embedded server serves and stops', async () => {
  const { stdout } = await run(process.execPath, [`${examples}embedded-server.mjs`])
  expect(stdout).toMatch(/^serving on 127\.0\.0\.1:\d+\nstopped\n$/)
})
