// What a queue may still write at a full quota or memory, and that no sequence of such writes grows without bound.

import { CreateMode, ErrorCode, type MultiPart, Op } from '@tskeeper/protocol/server'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { PreparerOptions } from '../../src/txn/change-preparer.ts'
import { bytesOf, codesOf, openAcl, type PreparedTransaction, PreparerFixture } from './preparer-fixture.ts'

const { OK, QUOTA_EXCEEDED, SYSTEM_ERROR } = ErrorCode
const { container, ephemeral } = CreateMode
const JOB_BYTES = 1000

const nameOf = (number: number): string => `entry-100-${String(number).padStart(10, '0')}`
const jobOf = (number: number, queue = '/app/q'): string => `${queue}/entries/${nameOf(number)}`
const claimOf = (number: number, queue = '/app/q'): string => `${queue}/taken/${nameOf(number)}`
const remove = (path: string): MultiPart => ({ op: Op.delete, request: { path, version: -1 } })
const set = (path: string, size: number): MultiPart => ({
  op: Op.setData,
  request: { path, data: bytesOf('x'.repeat(size)), version: -1 },
})
const create = (path: string, size = 0, flags: CreateMode = CreateMode.persistent): MultiPart => ({
  op: Op.create,
  request: { path, data: bytesOf('x'.repeat(size)), acl: openAcl, flags },
})
const END = [remove(claimOf(0)), remove(jobOf(0))]

/** The job 0 of /app/q is claimed. /app/idle has a job and no claim, and /app/new has no directory of claims. */
function withQueues(options: Partial<PreparerOptions> = {}): PreparerFixture {
  const bench = new PreparerFixture({}, options)
  for (const path of ['/app', '/other']) bench.run(bench.create(path))
  for (const queue of ['/app/q', '/app/idle', '/app/new']) {
    const jobs = [0, 1, 2].map((number) => create(jobOf(number, queue), JOB_BYTES))
    bench.run(bench.multi(create(queue), create(`${queue}/entries`), ...jobs))
  }
  bench.run(bench.multi(create('/app/q/taken'), create('/app/idle/taken'), create(claimOf(0), 30, ephemeral)))
  return bench
}

/** Sets hard limits that equal the present usage, and returns them. */
function limit(bench: PreparerFixture, path: string): { readonly count: number; readonly bytes: number } {
  const quota = `/zookeeper/quota${path}`
  bench.run(bench.multi(create(quota), create(`${quota}/zookeeper_limits`), create(`${quota}/zookeeper_stats`)))
  const { count, bytes } = usageOf(bench, path)
  bench.run(bench.setData(`${quota}/zookeeper_limits`, `countHardLimit=${count};byteHardLimit=${bytes}`))
  return { count, bytes }
}

function usageOf(bench: PreparerFixture, path = '/app'): { readonly count: number; readonly bytes: number } {
  return bench.database.tree.quotas.nearest(path)?.usage ?? expect.unreachable()
}

function codeOf(prepared: PreparedTransaction): number {
  return codesOf(prepared).find((code) => code !== OK) ?? OK
}

test.each<[string, number, MultiPart[]]>([
  ["an end reuses its job's node and bytes", OK, [...END, create('/app/result', JOB_BYTES)]],
  ['an end shares the bytes among its writes', OK, [...END, set('/app', 400), create('/app/result', 600)]],
  [
    'an end creates containers',
    OK,
    [...END, create('/app/a', 0, container), create('/app/a/b', 0, container), create('/app/a/b/c', 9)],
  ],
  ['an end needs one byte more', QUOTA_EXCEEDED, [...END, set('/app', 400), create('/app/result', 601)]],
  ['an end needs two nodes', QUOTA_EXCEEDED, [...END, create('/app/a'), create('/app/b')]],
  ['an end creates a container with data', QUOTA_EXCEEDED, [...END, create('/app/a'), create('/app/b', 1, container)]],
  ['an end writes under another quota', QUOTA_EXCEEDED, [...END, create('/other/result')]],
  ['a job is deleted with the claim of another', QUOTA_EXCEEDED, [remove(claimOf(0)), remove(jobOf(1)), create('/app/a')]],
  ['a job is deleted without a claim', QUOTA_EXCEEDED, [remove(jobOf(1)), remove(jobOf(2)), create('/app/a')]],
  ['a container is no part of an end', QUOTA_EXCEEDED, [create('/app/a', 0, container)]],
  [
    'a first claim counts its attempt',
    OK,
    [create(claimOf(0, '/app/idle'), 0, ephemeral), create(`${jobOf(0, '/app/idle')}/_tskeeper_attempt`)],
  ],
  ['an attempt has no claim', QUOTA_EXCEEDED, [create(`${jobOf(0, '/app/idle')}/_tskeeper_attempt`)]],
  ['a claim is the second', QUOTA_EXCEEDED, [create(claimOf(1), 0, ephemeral)]],
  ['two claims come together', QUOTA_EXCEEDED, [0, 1].map((number) => create(claimOf(number, '/app/idle'), 0, ephemeral))],
  ['a claim has data', QUOTA_EXCEEDED, [create(claimOf(0, '/app/idle'), 1, ephemeral)]],
  ['a claim is persistent', QUOTA_EXCEEDED, [create(claimOf(0, '/app/idle'))]],
  ['a claim has no job', QUOTA_EXCEEDED, [create(claimOf(7, '/app/idle'), 0, ephemeral)]],
  ['a queue with jobs gets its directory of claims', OK, [create('/app/new/taken', 0, container)]],
  [
    'a claimed job gets the directories to fail',
    OK,
    [create('/app/q/failed', 0, container), create('/app/q/failed/entries', 0, container)],
  ],
  ['a queue without claims gets the directories to fail', QUOTA_EXCEEDED, [create('/app/idle/failed', 0, container)]],
  ['a node without jobs gets a directory of claims', QUOTA_EXCEEDED, [create('/app/taken', 0, container)]],
])('at a full quota, %s: %i', (_, code, parts) => {
  const bench = withQueues()
  limit(bench, '/app')
  limit(bench, '/other')
  expect(codeOf(bench.multi(...parts))).toBe(code)
})

test('an end grants no permission, and its credit ends with it', () => {
  const bench = withQueues()
  bench.run(bench.create('/app/closed', '', 0, 1n, [{ perms: 1, scheme: 'world', id: 'anyone' }]))
  limit(bench, '/app')
  expect(codeOf(bench.multi(...END, create('/app/closed/result')))).toBe(ErrorCode.NO_AUTH)
  expect(codeOf(bench.multi(create('/app/result')))).toBe(QUOTA_EXCEEDED)
})

test('the directories of ends leave exempt nodes to those of workers, which leave three to a claim', () => {
  const bench = withQueues()
  const queues = Array.from({ length: 12 }, (_, index) => `/app/q${index}`)
  for (const queue of queues) bench.run(bench.multi(create(queue), create(`${queue}/entries`), create(jobOf(0, queue))))
  const { count } = limit(bench, '/app')
  const containers = Array.from({ length: 50 }, (_, index) => create(`/app/${index}`, 0, container))
  const wideEnd = bench.multi(...END, ...containers, create('/app/result'))
  bench.apply(wideEnd)
  expect(codeOf(wideEnd)).toBe(QUOTA_EXCEEDED)
  const end = bench.multi(...END, ...containers.slice(1), create('/app/result'))
  bench.apply(end)
  expect(queues.map((queue) => bench.run(bench.create(`${queue}/taken`, '', container)))).toEqual(queues.map(() => OK))
  expect(bench.run(bench.create('/app/q/groups', '', container))).toBe(OK)
  const directory = bench.multi(create('/app/new/taken', 0, container))
  const group = create('/app/q/groups/group=a=', 0, ephemeral)
  const claim = bench.multi(create(claimOf(1), 0, ephemeral), group, create(`${jobOf(1)}/_tskeeper_attempt`))
  const surplus = bench.multi(create(claimOf(0, '/app/idle'), 0, ephemeral))
  expect([end, directory, claim, surplus].map(codeOf)).toEqual([OK, QUOTA_EXCEEDED, OK, QUOTA_EXCEEDED])
  bench.apply(directory, claim, surplus)
  expect(usageOf(bench).count).toBe(count + 64)
})

test('no order of claims, ends and commits raises a full quota by more than 64 nodes, or by a byte', async () => {
  const step = fc.record({
    queue: fc.constantFrom('/app/q', '/app/idle', '/app/new'),
    containerCount: fc.nat(32),
    sizes: fc.array(fc.constantFrom(0, JOB_BYTES, JOB_BYTES + 1), { maxLength: 1 }),
    commits: fc.boolean(),
  })
  let peak = 0
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), (steps) => {
    const bench = withQueues()
    // With a free node, Apache's check would admit any number of pending creates. So each end keeps its job, and no claim is in the limit.
    bench.run(bench.delete(claimOf(0)))
    const limits = limit(bench, '/app')
    const pending: PreparedTransaction[] = []
    for (const [index, { queue, containerCount, sizes, commits }] of steps.entries()) {
      const containers = Array.from({ length: containerCount }, (_, at) => create(`/app/${index}-${at}`, 0, container))
      const successors = [create(jobOf(0, queue), JOB_BYTES), ...sizes.map((size) => create(`/app/${index}`, size))]
      pending.push(bench.multi(create(`${queue}/taken`, 0, container)))
      pending.push(bench.multi(create(claimOf(0, queue), 0, ephemeral)))
      pending.push(bench.multi(remove(claimOf(0, queue)), remove(jobOf(0, queue)), ...containers, ...successors))
      for (const prepared of commits ? pending.splice(0) : []) {
        bench.apply(prepared)
        peak = Math.max(peak, usageOf(bench).count - limits.count)
        expect(usageOf(bench).bytes).toBeLessThanOrEqual(limits.bytes)
      }
    }
    expect(peak).toBeLessThanOrEqual(64)
  })
  await fc.assert(property, { numRuns: 40 })
  expect(peak).toBeGreaterThanOrEqual(48)
})

test.each<[string, number, boolean, MultiPart[]]>([
  ['an end takes as much as it frees', OK, true, [...END, create('/app/result', JOB_BYTES)]],
  ['an end makes several small nodes', OK, true, [...END, create('/app/a', 300), create('/app/b', 300)]],
  ['an end writes to a node', OK, true, [...END, set('/app', 300)]],
  ['an end takes more than it frees', SYSTEM_ERROR, true, [...END, create('/app/a', 500), create('/app/b', 500)]],
  ['an end makes a node with a slightly longer name', OK, true, [...END, create(`/app/${'x'.repeat(150)}`, JOB_BYTES)]],
  ['an end spends its bytes on a name', OK, true, [...END, create(`/app/${'x'.repeat(JOB_BYTES)}`)]],
  ['an end makes a node with a long name', SYSTEM_ERROR, true, [...END, create(`/app/${'x'.repeat(60_000)}`, JOB_BYTES)]],
  ['an end finds half of the reserve in use', SYSTEM_ERROR, false, [...END, create('/app/result', 300)]],
  ['the first claim of a queue', OK, true, [create(claimOf(0, '/app/idle'), 0, ephemeral)]],
  ['the first claim finds half of the reserve in use', SYSTEM_ERROR, false, [create(claimOf(0, '/app/idle'), 0, ephemeral)]],
  ['a second claim', SYSTEM_ERROR, true, [create(claimOf(1), 0, ephemeral)]],
  ['the claim of no job', SYSTEM_ERROR, true, [create(claimOf(7, '/app/idle'), 0, ephemeral)]],
  ['the directory of claims of a queue with jobs', OK, true, [create('/app/new/taken', 0, container)]],
  ['another container', SYSTEM_ERROR, true, [create('/app/new/lock', 0, container)]],
  ['a delete is no end', SYSTEM_ERROR, true, [remove(jobOf(1)), remove(jobOf(2)), create('/app/result', 300)]],
])('at full memory, %s: %i', (_, code, hasReserve, parts) => {
  let isFull = false
  const bench = withQueues({ memory: { take: () => !isFull, takeAcl: () => !isFull, takeForJobEnd: () => hasReserve } })
  isFull = true
  expect(codeOf(bench.multi(...parts))).toBe(code)
})
