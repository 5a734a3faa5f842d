import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  groupOf,
  groupPrefix,
  groupPrefixOf,
  type JobName,
  jobPrefix,
  keyPrefix,
  keyPrefixOf,
  nameBeforeFailure,
  parseJobName,
  requeuedNode,
  retryName,
  withRank,
} from '../../src/layouts/queue.ts'
import { parseReply, replyData } from '../../src/layouts/queue-reply.ts'
import { chooseJobs, type KnownQueue } from '../../src/queues/job-choice.ts'
import type { JobIndex } from '../../src/queues/job-index.ts'
import { JobListing } from '../../src/queues/job-listing.ts'
import { answerQuery, type JobQueries } from '../../src/queues/job-queries.ts'
import { EPOCH_MS, idOf, indexOf, namesOf } from './queue-model.ts'

const ALL = Number.POSITIVE_INFINITY
const TERMS = { skipped: [], demoted: [], yielding: null, attemptsMax: 0, deferred: [], accepted: null, knowsGroups: true }

function nameOf(sequence: number, group: string | null, { rank = 0, key = null as string | null, isCall = false } = {}): string {
  const id = idOf(EPOCH_MS, sequence.toString(16))
  const prefix = jobPrefix({ id, key: key && keyPrefix(key), group: group && groupPrefix(group), isCall, rank })
  return prefix + String(sequence).padStart(10, '0')
}

function parsed(name: string): JobName {
  return parseJobName(name) as JobName
}

function chosen(index: JobIndex, terms = {}, known: Partial<KnownQueue> = {}): string[] {
  const queue = { index, scanMax: ALL, interruptionsOf: () => 0, ...known }
  return namesOf(chooseJobs(queue, { count: ALL }, { ...TERMS, count: 64, nowMs: EPOCH_MS, isRankTime: false, ...terms }).jobs)
}

const PIECES = [
  'monkey',
  'key',
  '-key',
  'group',
  'reply',
  '=',
  'job-',
  'entry-',
  '001-5',
  '000000000000000-',
  '%',
  '/',
  '.',
  '😀',
]
const texts = fc.array(fc.constantFrom(...PIECES), { minLength: 1, maxLength: 4 }).map((pieces) => pieces.join(''))

test('a name keeps its key, its group and its reply apart, whatever their texts, also after a retry, a failure and a requeue', async () => {
  const property = fc.property(fc.option(texts), fc.option(texts), fc.boolean(), (key, group, isWanted) => {
    const isCall = isWanted && key === null
    const first = nameOf(7, group, { rank: 3, key, isCall })
    const partsOf = (name: string) => [keyPrefixOf(name), groupOf(parsed(name)), parsed(name).isCall, parsed(name).rank]
    const expected = [key && keyPrefix(key), group, isCall, 3]
    expect(partsOf(first)).toEqual(expected)
    expect(partsOf(retryName(parsed(first), 1, EPOCH_MS))).toEqual(expected)
    expect(partsOf(withRank(first, 9))).toEqual(expected.with(3, 9))

    const failed = parsed(`${first}-entry-000000000000000-0000000002`)
    expect([failed.group, failed.isCall, groupOf(failed), nameBeforeFailure(failed)]).toEqual([null, false, group, first])
    expect([first, failed.name].map(groupPrefixOf)).toEqual([parsed(first).group, null])
    expect(keyPrefixOf(failed.name)).toBe(expected[0])
    const { name = '', mode } = requeuedNode(failed) ?? {}
    const requeued = mode === 'persistent' ? name : `${name}0000000050`
    expect([...partsOf(requeued), parsed(requeued).sequence]).toEqual([...expected, group === null ? 7 : 50])
  })
  await fc.assert(property, { numRuns: 2_000 })
})

test.each(['job-000000000000000-0000000001', 'a=job-000000000000000-0000000001', 'group=a=job-001-0000000001'])(
  'the node %s is no job',
  (name) => expect(parseJobName(name)).toBeNull(),
)

test('a reply is read as it was written, and other data is none', () => {
  const content = Uint8Array.of(10, 0, 255)
  expect(parseReply(replyData({ outcome: 'done', content }))).toEqual({ outcome: 'done', content })
  expect([new Uint8Array(0), content, Buffer.from('done')].map(parseReply)).toEqual([null, null, null])
})

const actions = fc.record({
  kind: fc.constantFrom(
    'put',
    'put',
    'put',
    'claim',
    'claim',
    'finish',
    'finish',
    'release',
    'retry',
    'delay',
    'cancel',
    'rebuild',
  ),
  group: fc.constantFrom('a', 'a', 'b', 'c', null),
  rank: fc.nat(1),
  pick: fc.nat(50),
})

test('only the first job of each group is offered, and counts and pages still have all jobs', async () => {
  const property = fc.property(fc.array(actions, { maxLength: 80, size: 'max' }), fc.boolean(), (history, isRankTime) => {
    let listing = new JobListing()
    /** In the order of their puts. */
    const jobs: string[] = []
    const claims = new Set<string>()
    const setClaim = (name: string, isClaimed: boolean): void => {
      claims[isClaimed ? 'add' : 'delete'](name)
      listing.setClaim(name, isClaimed)
    }
    const replace = (name: string, ...successors: string[]): void => {
      setClaim(name, false)
      listing.delete(name)
      jobs.splice(jobs.indexOf(name), 1, ...successors)
      for (const successor of successors) listing.add(successor, EPOCH_MS)
    }
    const isDue = (name: string): boolean => parsed(name).retryAtMs <= EPOCH_MS
    const inGroup = (name: string): string[] => jobs.filter((other) => parsed(other).group === parsed(name).group)
    const isFirst = (name: string): boolean => parsed(name).group === null || inGroup(name)[0] === name
    const offered = (): string[] => jobs.filter((name) => isFirst(name) && isDue(name) && !claims.has(name))
    for (const [sequence, { kind, group, rank, pick }] of history.entries()) {
      const among = (names: string[]): string | undefined => names[pick % names.length]
      const running = among([...claims])
      const any = among(jobs)
      const free = among(offered())
      if (kind === 'put') {
        jobs.push(nameOf(sequence, group, { rank }))
        listing.add(jobs.at(-1) as string, EPOCH_MS)
      }
      if (kind === 'claim' && free) setClaim(free, true)
      if (kind === 'finish' && running) replace(running)
      if (kind === 'release' && running) setClaim(running, false)
      if (kind === 'retry' && running) replace(running, retryName(parsed(running), parsed(running).attempts + 1, EPOCH_MS - 1))
      if (kind === 'delay' && any) replace(any, retryName(parsed(any), 0, EPOCH_MS + 1))
      if (kind === 'cancel' && any) replace(any)
      if (kind === 'rebuild') {
        listing = new JobListing()
        listing.setEntries(jobs.toReversed(), () => EPOCH_MS)
        listing.setClaims([...claims])
      }

      const { index } = listing
      const ask = (query: object) => answerQuery(index, { nowMs: EPOCH_MS, isRankTime, ...query } as never, ALL, ALL)
      const page = (query: object) =>
        (ask({ kind: 'page', after: null, count: ALL, zxid: null, ...query }) as JobQueries['page']['answer']).names
      const waiting = jobs.filter((name) => isDue(name) && !claims.has(name))
      const delayed = jobs.filter((name) => !isDue(name) && !claims.has(name))
      const ofA = jobs.filter((name) => groupOf(parsed(name)) === 'a')
      expect(chosen(index, { isRankTime }).sort()).toEqual(offered().sort())
      expect(ask({ kind: 'count' })).toMatchObject({ waiting: waiting.length, delayed: delayed.length, running: claims.size })
      expect([page({ state: 'waiting' }).toSorted(), page({ state: 'delayed' }).toSorted()]).toEqual([
        waiting.sort(),
        delayed.sort(),
      ])
      expect(page({ state: 'all', group: groupPrefix('a'), after: ofA[0] ?? null })).toEqual(ofA.slice(1))
      expect(page({ state: 'waiting', group: groupPrefix('a') })).toEqual(ofA.filter((name) => waiting.includes(name)))
      expect(ask({ kind: 'find', by: 'head', texts: [groupPrefix('a')] })).toEqual([ofA.slice(0, 1)])
    }
  })
  await fc.assert(property, { numRuns: 150 })
})

/** Finishes the first job, `count` times, and returns the groups of those jobs. */
function work(listing: JobListing, count: number, nowMs = EPOCH_MS): (string | null)[] {
  return Array.from({ length: count }, () => {
    const [name = ''] = chosen(listing.index, { nowMs })
    listing.delete(name)
    return groupOf(parsed(name))
  })
}

test('groups take turns with each other and with other jobs, however many jobs the first has', () => {
  const listing = new JobListing()
  const groups = [...Array<string>(1_000).fill('large'), 'a', 'a', 'b', null, 'b']
  listing.setEntries(
    groups.map((group, sequence) => nameOf(sequence, group)),
    () => EPOCH_MS,
  )
  expect(work(listing, 5)).toEqual(['large', 'a', 'b', null, 'large'])
  listing.add(nameOf(2_000, 'late'), EPOCH_MS)
  expect(work(listing, 6)).toEqual(['a', 'b', 'large', 'late', 'large', 'large'])
})

test("a due retry does not wait for another group's backlog", () => {
  const nowMs = EPOCH_MS + 2_000
  const listing = new JobListing(0, () => nowMs)
  for (let sequence = 0; sequence < 100; sequence++) listing.add(nameOf(sequence, 'large'), EPOCH_MS)
  listing.add(retryName(parsed(nameOf(100, 'small')), 1, EPOCH_MS + 1_000), EPOCH_MS)
  expect(work(listing, 3, nowMs)).toEqual(['large', 'small', 'large'])
})

test('a group keeps its order when the counter is used up, as far as the ids tell it', () => {
  const nameAt = (timeMs: number, rank: number): string =>
    `${jobPrefix({ id: idOf(timeMs, '0'), key: null, isCall: false, group: groupPrefix('a'), rank })}${2 ** 31 - 1}`
  const names = [nameOf(5, 'a', { rank: 9 }), nameAt(EPOCH_MS, 5), nameAt(EPOCH_MS + 1, 0)]
  expect(namesOf(indexOf(names.toReversed()).withGroup(groupPrefix('a')))).toEqual(names)
})

test('a choice visits no job that is held back, and a worker of 0.11.0 finds its jobs behind any number of others', () => {
  const plain = nameOf(9_000, null)
  const heldBack = Array.from({ length: 3_000 }, (_, at) => nameOf(at, 'large'))
  expect(chosen(indexOf([...heldBack, plain]), {}, { scanMax: 2 })).toEqual([heldBack[0], plain])
  const others = Array.from({ length: 3_000 }, (_, at) => nameOf(at, at % 2 === 0 ? `${at}` : null, { isCall: true }))
  for (const isRankTime of [false, true])
    expect(chosen(indexOf([...others, plain]), { knowsGroups: undefined, isRankTime }, { scanMax: 1 })).toEqual([plain])
})

test('the leader offers no job of a group whose node exists, and none that only its pending changes know', () => {
  const applied = [nameOf(0, 'a'), nameOf(1, 'b'), nameOf(2, 'c')]
  const pending = [nameOf(3, 'c'), nameOf(4, null, { isCall: true })]
  const newer = { names: new Set(pending), index: indexOf(pending) }
  const isGroupTaken = ({ name }: { name: string }): boolean => name === applied[0]
  expect(chosen(indexOf(applied), {}, { newer, isGroupTaken })).toEqual([applied[1], applied[2], pending[1]])
})
