import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { seededDraws } from '../../../../tests/support/test-seed.ts'
import {
  compareInGroup,
  compareJobs,
  groupPrefix,
  type JobName,
  jobPrefix,
  keyPrefix,
  keyPrefixOf,
  parseJobName,
} from '../../src/layouts/queue.ts'
import { JobIndex, type JobNode } from '../../src/queues/job-index.ts'
import { DueSearch } from '../../src/queues/row-list.ts'
import { dueAtMs, EPOCH_MS, histories, IDS, idOf, joinsWhenDue, KEYS, namesOf, QueueModel, sortedBy } from './queue-model.ts'

test('after each change, the index has every entry once, under its name, its id and its key', async () => {
  const property = fc.property(histories, ({ pool, changes }) => {
    const model = new QueueModel()
    const { index, listing } = model
    for (const change of changes) {
      model.apply(change)
      const all = namesOf(model.entries)
      expect({
        sizes: [index.size, listing.nameLength],
        lists: [index.free.from(), index.running.from()].map(namesOf),
        known: pool.map((name) => [listing.has(name), listing.isClaimed(name)]),
        found: [...IDS.map((id) => index.withId(id)), ...KEYS.map((key) => index.withKey(key))].map((each) =>
          namesOf(each).sort(),
        ),
      }).toEqual({
        sizes: [all.length, [...model.names.keys()].join('').length],
        lists: [model.free, model.running].map(namesOf),
        known: pool.map((name) => [model.names.has(name), model.claims.has(name)]),
        found: [...IDS, ...KEYS].map((text) => all.filter((name) => name.includes(text)).sort()),
      })
    }
  })
  await fc.assert(property, { numRuns: 60 })
})

test("each name of one of kazoo's jobs finds the names that retries have given it", async () => {
  const property = fc.property(histories, ({ changes }) => {
    const { index, entries } = new QueueModel(changes)
    for (const { name, firstName } of entries.filter((entry) => !entry.name.includes('_c_'))) {
      const expected = namesOf(entries.filter((entry) => entry.firstName === firstName)).sort()
      expect([name, firstName].map((id) => namesOf(index.withId(id)).sort())).toEqual([expected, expected])
    }
  })
  await fc.assert(property)
})

/** Stands for a server's tree, which renumbers nodes, and gives the number of a deleted node to the next one. */
class Owner {
  readonly index = new JobIndex((node) => this.nameOf(node))
  private readonly draw = seededDraws()
  private readonly names = new Map<number, string>()
  private readonly nodes = new Map<string, number>()
  private readonly claims = new Set<string>()
  private readonly unread = new Set<string>()
  private readonly unusedNodes: number[] = []
  private readonly pool: readonly string[]

  constructor(poolSize: number, sequenceOf: (count: number) => number) {
    this.pool = Array.from({ length: poolSize }, (_, count) => this.drawName(count, sequenceOf(count)))
  }

  /** Creates every second job of the pool, and gives them as a walk would that skips deleted nodes. */
  walk(): Iterable<JobNode> {
    for (const name of this.pool.filter((_, count) => count % 2 === 0)) this.unread.add(this.create(name).name)
    return this.unread.values().map((name) => {
      this.unread.delete(name)
      return this.jobNodeOf(name)
    })
  }

  /** `deleteShare` of the changes to existing jobs are deletes. */
  change(deleteShare: number, adds = true): void {
    // Few jobs get half of the changes, so that one is often deleted and created again.
    const name = this.pool[this.below(this.draw() < 0.5 ? 10 : this.pool.length)] as string
    const node = this.nodes.get(name)
    if (node === undefined) {
      if (adds) this.index.add(this.create(name), this.claims.has(name))
    } else if (this.draw() < deleteShare) {
      this.index.delete(node)
      this.free(name, node)
    } else if (this.draw() < 0.3) {
      this.index.renumber(node, this.create(name).node)
      this.names.delete(node)
      this.unusedNodes.push(node)
    } else if (!this.unread.has(name)) {
      if (!this.claims.delete(name)) this.claims.add(name)
      this.index.setClaim(node, this.claims.has(name))
    }
  }

  check(): void {
    const { index } = this
    const all = [...this.nodes.keys()].map((name) => parseJobName(name) as JobName).sort(compareJobs)
    const free = all.filter(({ name }) => !this.claims.has(name))
    const byRetryTime = sortedBy(free, ({ retryAtMs }) => retryAtMs).filter(({ retryAtMs }) => retryAtMs > 0)
    const groups = Map.groupBy(all.toSorted(compareInGroup), ({ group }) => group)
    const isOffered = (job: JobName): boolean => job.group === null || groups.get(job.group)?.[0] === job
    const byTime = sortedBy(free, (job) => dueAtMs(job, true))
    // The turns of groups depend on the history, and have their own tests.
    const turns = new Map(index.inPlace.from().map(({ name, turn }) => [name, turn]))
    const turnOf = ({ name, group, sequence }: JobName): number => (group === null ? sequence : (turns.get(name) ?? -1))
    const inPlace = sortedBy(
      free.filter((job) => isOffered(job) && !joinsWhenDue(job)),
      turnOf,
    )
    const lists = [
      [index.inPlace, sortedBy(inPlace, ({ rank }) => rank), false],
      [index.retries, sortedBy(byRetryTime.filter(isOffered).filter(joinsWhenDue), ({ rank }) => rank), false],
      [index.byTime, byTime.filter(isOffered), true],
    ] as const
    const expectJobs = (actual: Iterable<{ name: string }>, expected: readonly JobName[]): void =>
      expect(namesOf(actual).join('\n')).toBe(namesOf(expected).join('\n'))
    expect([index.size, index.byId.size, index.free.countFrom(() => true)]).toEqual([all.length, all.length, free.length])
    expectJobs(index.free.from(), free)
    expectJobs(
      index.running.from(),
      all.filter(({ name }) => this.claims.has(name)),
    )
    expectJobs(index.byRetryTime.from(), byRetryTime)
    expectJobs(
      index.heldBack.from(),
      byTime.filter((job) => !isOffered(job)),
    )
    for (const [group, jobs] of groups) if (group !== null) expectJobs(index.withGroup(group), jobs)
    for (const [list, jobs, isRankTime] of lists) {
      expectJobs(list.from(), jobs)
      const search = new DueSearch(EPOCH_MS + this.below(1_000))
      search.leftOutAttempts = this.below(4)
      const isWanted = ({ attempts }: Pick<JobName, 'attempts'>): boolean => attempts !== search.leftOutAttempts
      const due = jobs.filter((job) => dueAtMs(job, isRankTime) <= search.nowMs)
      expectJobs(list.due(search).filter(isWanted), due.filter(isWanted))
    }
    for (const job of all.slice(0, 20)) expectJobs(index.withId(job.lastingId), [job])
    const key = keyPrefix(String(this.below(5)))
    const keyed = all.filter(({ name }) => keyPrefixOf(name) === key)
    expectJobs(index.withKey(key), keyed)
    expectJobs(index.withKeyReversed(key), keyed.toReversed())
  }

  private drawName(count: number, sequence: number): string {
    const retry = this.draw() < 0.4 ? '' : `retry-${this.below(3)}-${this.draw() < 0.2 ? 1 : EPOCH_MS + this.below(1_000)}-`
    const key = this.draw() < 0.3 ? null : keyPrefix(String(this.below(5)))
    const group = this.draw() < 0.6 ? null : groupPrefix(String(this.below(this.draw() < 0.5 ? 3 : 300)))
    const rank = this.draw() < 0.7 ? this.below(2) : EPOCH_MS + this.below(1_000)
    const id = idOf(EPOCH_MS + this.below(500), count.toString(16))
    return `${retry}${jobPrefix({ id, key, group, isCall: false, rank })}${String(sequence).padStart(10, '0')}`
  }

  private create(name: string): JobNode {
    const node = this.unusedNodes.pop() ?? this.names.size + 1
    this.names.set(node, name)
    this.nodes.set(name, node)
    return this.jobNodeOf(name)
  }

  private free(name: string, node: number): void {
    this.nodes.delete(name)
    this.unread.delete(name)
    this.names.delete(node)
    this.unusedNodes.push(node)
  }

  private jobNodeOf(name: string): JobNode {
    return { node: this.nodes.get(name) as number, name, ctimeMs: EPOCH_MS }
  }

  private nameOf(node: number): string {
    const name = this.names.get(node)
    if (name === undefined) throw new Error(`the index reads the deleted node ${node}`)
    return name
  }

  private below(end: number): number {
    return Math.floor(this.draw() * end)
  }
}

test.each([
  { counter: 'counts', poolSize: 5_000, sequenceOf: (count: number) => count },
  { counter: 'is used up', poolSize: 1_500, sequenceOf: () => 2 ** 31 - 1 },
])('a long queue that changes while it loads, and then grows and drains, is right if its counter $counter', (each) => {
  const owner = new Owner(each.poolSize, each.sequenceOf)
  let stepCount = 0
  for (const _ of owner.index.load(owner.walk(), 4)) {
    owner.change(0.5)
    stepCount += 1
  }
  expect(stepCount).toBeGreaterThan(each.poolSize / 8)
  owner.check()
  for (let count = 0; count < 2 * each.poolSize; count++) owner.change(0.1)
  owner.check()
  while (owner.index.size > 0) {
    for (let count = 0; count < each.poolSize; count++) owner.change(0.8, false)
    owner.check()
  }
})

test('no step of a load reads many more names than it may, although all jobs have the same numbers', () => {
  const nameOf = (node: number): string => `${(node * 7_919) % 2_003}-entry-100-0000000001`
  const nodes = Array.from({ length: 2_000 }, (_, at) => ({ node: at + 1, name: nameOf(at + 1), ctimeMs: EPOCH_MS }))
  let readCount = 0
  const index = new JobIndex((node) => {
    readCount += 1
    return nameOf(node)
  })
  const readCounts = index.load(nodes, 100).map(() => {
    const inStep = readCount
    readCount = 0
    return inStep
  })
  expect(Math.max(...readCounts, readCount)).toBeLessThan(200)
  expect(index.size).toBe(nodes.length)
})
