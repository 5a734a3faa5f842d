import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { compareJobs, entryPrefix, isRepeatedRetry, type JobName } from '../../src/layouts/queue.ts'
import { chooseJobs, type KnownQueue, Risk, riskOf, roomOf, type WorkerTerms } from '../../src/queues/job-choice.ts'
import { JobIndex } from '../../src/queues/job-index.ts'
import { encodeRateLog } from '../../src/queues/rate-log.ts'
import { dueAtMs, histories, namesOf, priorities, QueueModel, sortedBy, times } from './queue-model.ts'

const ALL = Number.POSITIVE_INFINITY
const SUSPECT = Risk.interrupted + Risk.suspect
const RISKS = [Risk.last, Risk.interrupted, SUSPECT, SUSPECT + Risk.last]
const ANY_JOB = { skipped: [], demoted: [], yielding: [], attemptsMax: 0, deferred: [], accepted: null }

const interruptionsOf = ({ sequence }: JobName): number => [0, 0, 1, 0, 2][sequence % 5] ?? 0

/** The index's clock is in the history, and so differs from the worker's. `pending` has changes that only `newer` knows. */
const situations = histories.chain(({ pool, changes }) => {
  const few = fc.subarray([...pool], { maxLength: Math.min(3, pool.length) })
  const terms: fc.Arbitrary<WorkerTerms> = fc.record({
    count: fc.constantFrom(0, 1, 3, 64, 64),
    nowMs: times,
    isRankTime: fc.boolean(),
    skipped: few,
    demoted: few,
    yielding: fc.option(fc.uniqueArray(priorities)),
    attemptsMax: fc.constantFrom(0, 0, 1, 3, 4, 9),
    deferred: fc.subarray(RISKS),
    accepted: fc.option(fc.array(fc.constantFrom(...RISKS), { maxLength: 3 }), { freq: 2 }),
  })
  const pending = fc.array(fc.tuple(fc.constantFrom(...pool), fc.constantFrom('gone', 'free', 'claimed')), { maxLength: 5 })
  return fc.record({
    changes: fc.constant(changes),
    terms,
    pending: fc.option(pending, { freq: 2 }),
    roomCount: fc.constantFrom(0, 2, ALL, ALL),
  })
})

type Situation = typeof situations extends fc.Arbitrary<infer Value> ? Value : never

/** The queue as its chooser knows it, and the entries that are really free. */
function arrange({ changes, pending }: Situation, scanMax = ALL): [KnownQueue, JobName[]] {
  const applied = new QueueModel(changes)
  const newer = new QueueModel()
  const known = { index: applied.index, interruptionsOf, scanMax }
  if (pending === null) return [known, applied.free]
  for (const [name, state] of pending) {
    newer.apply({ kind: state === 'gone' ? 'delete' : 'add', name })
    newer.apply({ kind: state === 'claimed' ? 'claim' : 'release', name })
  }
  const names = new Set(pending.map(([name]) => name))
  const free = [...applied.free.filter(({ name }) => !names.has(name)), ...newer.free].sort(compareJobs)
  return [{ ...known, newer: { names, index: newer.index } }, free]
}

function turnsOf(free: readonly JobName[], { nowMs, isRankTime, skipped, demoted, yielding }: WorkerTerms): JobName[] {
  const priorityOf = ({ rank }: JobName): number => (isRankTime ? 0 : rank)
  const due = free.filter((entry) => dueAtMs(entry, isRankTime) <= nowMs && !skipped.includes(entry.name))
  const usual = due.filter(({ name }) => !demoted.includes(name))
  const others = usual.filter((entry) => !isRepeatedRetry(entry))
  const repeaters = sortedBy(
    sortedBy(usual.filter(isRepeatedRetry), ({ retryAtMs }) => retryAtMs),
    priorityOf,
  )
  const turns: JobName[] = []
  for (let other = others[0], repeater = repeaters[0]; other && repeater; [other, repeater] = [others[0], repeaters[0]]) {
    const yields = priorityOf(other) === priorityOf(repeater) && (yielding === null || yielding.includes(priorityOf(other)))
    turns.push(...(yields || free.indexOf(other) < free.indexOf(repeater) ? others : repeaters).splice(0, 1))
  }
  return [...turns, ...others, ...repeaters, ...due.filter(({ name }) => demoted.includes(name))]
}

test('the choice is that of a naive model, whatever the clocks, the pending changes and the risks', async () => {
  const property = fc.property(situations, (situation) => {
    const [known, free] = arrange(situation)
    const { terms, roomCount } = situation
    const jobs = [] as object[]
    const deferred = new Set<number>()
    const places = [...(terms.accepted ?? [])]
    for (const entry of turnsOf(free, terms)) {
      const risk = riskOf(entry, interruptionsOf(entry), terms.attemptsMax)
      const hasPlace = places.includes(risk) && places.splice(places.indexOf(risk), 1).length > 0
      if (jobs.length >= Math.min(terms.count, roomCount)) break
      if (!hasPlace && terms.deferred.includes(risk)) deferred.add(risk)
      else if (hasPlace || terms.accepted === null || risk === 0 || risk === Risk.last) jobs.push({ name: entry.name, risk })
      else break
    }
    const choice = chooseJobs(known, { count: roomCount }, terms)
    expect([choice.jobs, choice.deferred]).toEqual([jobs, [...deferred]])
  })
  await fc.assert(property, { numRuns: 1_000 })
})

test('a choice that is short names the time at which the next job is due', async () => {
  const property = fc.property(situations, (situation) => {
    const [known, free] = arrange(situation)
    const { nowMs, isRankTime } = situation.terms
    const later = free.map((entry) => dueAtMs(entry, isRankTime)).filter((atMs) => atMs > nowMs)
    expect(chooseJobs(known, { count: ALL }, { ...ANY_JOB, count: 64, nowMs, isRankTime }).nextMs).toBe(Math.min(...later))
  })
  await fc.assert(property, { numRuns: 1_000 })
})

test('a scan that is cut short still gives only jobs that are free and due, and each once', async () => {
  const property = fc.property(situations, fc.integer({ min: 1, max: 3 }), (situation, scanMax) => {
    const [known, free] = arrange(situation, scanMax)
    const chosen = namesOf(chooseJobs(known, { count: ALL }, situation.terms).jobs)
    expect(chosen.toSorted()).toEqual(
      namesOf(turnsOf(free, situation.terms))
        .filter((name) => chosen.includes(name))
        .sort(),
    )
  })
  await fc.assert(property, { numRuns: 300 })
})

test('a choice visits no more entries than it may, even if it leaves all out', () => {
  const index = new JobIndex()
  for (let count = 0; count < 1_000; count++) index.add(entryPrefix(0) + String(count).padStart(10, '0'))
  let visitCount = 0
  const known = { index, scanMax: 50, interruptionsOf: () => Math.sign(++visitCount) }
  const terms = { ...ANY_JOB, count: 1, nowMs: 0, isRankTime: false, attemptsMax: 9, deferred: RISKS }
  expect([chooseJobs(known, { count: ALL }, terms).jobs, visitCount]).toEqual([[], 50])
})

test.each([
  { attempts: 0, interruptions: 0, attemptsMax: 3, risk: 0 },
  { attempts: 2, interruptions: 0, attemptsMax: 3, risk: Risk.last },
  { attempts: 0, interruptions: 1, attemptsMax: 3, risk: Risk.interrupted },
  { attempts: 0, interruptions: 2, attemptsMax: 9, risk: SUSPECT },
  { attempts: 1, interruptions: 1, attemptsMax: 3, risk: SUSPECT + Risk.last },
  { attempts: 1, interruptions: 2, attemptsMax: 3, risk: 0 },
  { attempts: 0, interruptions: 1, attemptsMax: 0, risk: 0 },
])('the risk of a job: %o', ({ attempts, interruptions, attemptsMax, risk }) => {
  expect(riskOf({ attempts }, interruptions, attemptsMax)).toBe(risk)
})

test('the room is what the pause, the maximum and the claims in the window leave, also after a step of the clock', async () => {
  const count = fc.integer({ min: 1, max: 6 })
  const rate = fc.option(fc.record({ count: fc.integer({ min: 1, max: 15 }), windowMs: count }))
  const settings = fc.record({
    isPaused: fc.constantFrom(false, false, true),
    limits: fc.option(fc.record({ runningMax: fc.option(count), rate })),
    claimCount: fc.nat(4),
    nowMs: times,
  })
  const property = fc.property(settings, fc.array(fc.record({ count, timeMs: times })), (given, claims) => {
    const { isPaused, limits, claimCount, nowMs } = given
    const newest = claims.sort((left, right) => left.timeMs - right.timeMs).at(-1)
    const log = newest === undefined ? null : { data: encodeRateLog(claims.slice(0, -1), newest.count), mtimeMs: newest.timeMs }
    // A claim from the future counts as made now.
    const ends = claims.flatMap(({ count, timeMs }) =>
      Array<number>(count).fill(Math.min(timeMs, nowMs) + (limits?.rate?.windowMs ?? 0)),
    )
    const counted = ends.filter((endMs) => endMs > nowMs)
    const slotCount = isPaused ? 0 : Math.max(0, (limits?.runningMax ?? ALL) - claimCount)
    const room = roomOf({ ...given, log })
    expect(room.count).toBe(Math.max(0, Math.min(slotCount, (limits?.rate?.count ?? ALL) - counted.length)))
    if (room.count === 0) expect(room.waitMs).toBe(slotCount === 0 ? ALL : Math.min(...counted) - nowMs)
  })
  await fc.assert(property, { numRuns: 1_000 })
})
