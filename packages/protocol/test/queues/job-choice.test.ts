import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { compareJobs, entryPrefix, type JobName, parseJobName } from '../../src/layouts/queue.ts'
import { chooseJobs, type KnownQueue, Risk, riskOf, roomOf, type WorkerTerms } from '../../src/queues/job-choice.ts'
import { encodeRateLog } from '../../src/queues/rate-log.ts'
import { dueAtMs, EPOCH_MS, histories, idOf, indexOf, joinsWhenDue, namesOf, QueueModel, sortedBy, times } from './queue-model.ts'

const ALL = Number.POSITIVE_INFINITY
const SUSPECT = Risk.interrupted + Risk.suspect
const RISKS = [Risk.last, Risk.interrupted, SUSPECT, SUSPECT + Risk.last]
const ANY_JOB = { skipped: [], demoted: [], yielding: null, attemptsMax: 0, deferred: [], accepted: null }

const interruptionsOf = ({ name }: { name: string }): number => [0, 0, 1, 0, 2][(parseJobName(name)?.sequence ?? 0) % 5] ?? 0

/** `pending` has changes that only `newer` knows. */
const situations = histories.chain(({ pool, changes }) => {
  const few = fc.subarray([...pool], { maxLength: Math.min(3, pool.length) })
  const terms: fc.Arbitrary<WorkerTerms> = fc.record({
    count: fc.constantFrom(0, 1, 3, 64, 64),
    nowMs: times,
    isRankTime: fc.boolean(),
    skipped: few,
    demoted: few,
    yielding: fc.constant(null),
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

type FreeJob = JobName & { readonly ctimeMs: number }

function freeJobsOf(model: QueueModel): FreeJob[] {
  return model.free.map((job) => ({ ...job, ctimeMs: model.names.get(job.name) ?? 0 }))
}

/** The queue as its chooser knows it, and the jobs that are really free. */
function arrange({ changes, pending }: Situation, scanMax = ALL): [KnownQueue, FreeJob[]] {
  const applied = new QueueModel(changes)
  const newer = new QueueModel()
  const known = { index: applied.index, interruptionsOf, scanMax }
  if (pending === null) return [known, freeJobsOf(applied)]
  for (const [name, state] of pending) {
    newer.apply({ kind: state === 'gone' ? 'delete' : 'add', name, atMs: EPOCH_MS + 5 })
    newer.apply({ kind: state === 'claimed' ? 'claim' : 'release', name, atMs: 0 })
  }
  const names = new Set(pending.map(([name]) => name))
  const free = [...freeJobsOf(applied).filter(({ name }) => !names.has(name)), ...freeJobsOf(newer)].sort(compareJobs)
  return [{ ...known, newer: { names, index: newer.index } }, free]
}

function byPriority(due: readonly FreeJob[]): JobName[] {
  const joinedMsOf = (job: FreeJob): number =>
    job.retryAtMs > 1_000 ? job.retryAtMs : Math.min(job.idTimeMs || ALL, job.ctimeMs)
  const ordered: JobName[] = []
  for (const jobs of Map.groupBy(due, ({ rank }) => rank).values()) {
    const retries = sortedBy(jobs.filter(joinsWhenDue), ({ retryAtMs }) => retryAtMs)
    for (const job of jobs.filter((each) => !joinsWhenDue(each))) {
      const earlierCount = retries.filter(({ retryAtMs }) => retryAtMs < joinedMsOf(job)).length
      ordered.push(...retries.splice(0, earlierCount), job)
    }
    ordered.push(...retries)
  }
  return ordered
}

function turnsOf(free: readonly FreeJob[], { nowMs, isRankTime, skipped, demoted }: WorkerTerms): JobName[] {
  const due = free.filter((job) => dueAtMs(job, isRankTime) <= nowMs)
  const ordered = isRankTime ? sortedBy(due, (job) => dueAtMs(job, true)) : byPriority(due)
  const offered = ordered.filter(({ name }) => !skipped.includes(name))
  return sortedBy(offered, ({ name }) => Number(demoted.includes(name)))
}

test('the choice is that of a naive model, whatever the clocks, the pending changes and the risks', async () => {
  const property = fc.property(situations, (situation) => {
    const [known, free] = arrange(situation)
    const { terms, roomCount } = situation
    const jobs = [] as object[]
    const deferred = new Set<number>()
    const places = [...(terms.accepted ?? [])]
    for (const entry of turnsOf(free, terms)) {
      if (deferred.has(Risk.last) && entry.attempts === terms.attemptsMax - 1) continue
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

test('a choice that is short names a time before which no job becomes due', async () => {
  const property = fc.property(situations, (situation) => {
    const [known, free] = arrange(situation)
    const { nowMs, isRankTime } = situation.terms
    const later = free.map((entry) => dueAtMs(entry, isRankTime)).filter((atMs) => atMs > nowMs)
    const nextMsAt = (atMs: number): number =>
      chooseJobs(known, { count: ALL }, { ...ANY_JOB, count: 64, nowMs: atMs, isRankTime }).nextMs
    expect(nextMsAt(nowMs)).toBeGreaterThan(nowMs)
    expect(nextMsAt(nowMs)).toBeLessThanOrEqual(Math.min(...later))
    // A search that passes through all blocks makes them forget the jobs that they have lost.
    nextMsAt(ALL)
    if (situation.pending === null) expect(nextMsAt(nowMs)).toBe(Math.min(...later))
  })
  await fc.assert(property, { numRuns: 1_000 })
})

test('a scan that is cut short still gives only jobs that are free and due, and each once', async () => {
  const property = fc.property(situations, fc.integer({ min: 1, max: 3 }), (situation, scanMax) => {
    const [known, free] = arrange(situation, scanMax)
    const chosen = namesOf(chooseJobs(known, { count: ALL }, situation.terms).jobs)
    const due = namesOf(turnsOf(free, situation.terms))
    expect(chosen.toSorted()).toEqual(due.filter((name) => chosen.includes(name)).sort())
  })
  await fc.assert(property, { numRuns: 300 })
})

function nameOf({ sequence = 0, retry = '', rank = 0, putMs = EPOCH_MS }): string {
  return `${retry}_c_${idOf(putMs, sequence.toString(16))}-${entryPrefix(rank)}${String(sequence).padStart(10, '0')}`
}

test('a delayed retry runs between the jobs that were put around its due time, and a first delay keeps its place', () => {
  const dueMs = EPOCH_MS - 50
  const retried = nameOf({ sequence: 0, retry: `retry-1-${dueMs}-` })
  const givenBack = nameOf({ sequence: 1, retry: `retry-00-${dueMs + 1}-` })
  const reminder = nameOf({ sequence: 2, retry: `retry-0-${dueMs}-` })
  const before = nameOf({ sequence: 3, putMs: dueMs - 10 })
  const after = nameOf({ sequence: 4, putMs: dueMs + 10 })
  const expected = [reminder, before, retried, givenBack, after]
  const known = { index: indexOf(expected), scanMax: ALL, interruptionsOf: () => 0 }
  const { jobs } = chooseJobs(known, { count: ALL }, { ...ANY_JOB, count: 64, nowMs: EPOCH_MS, isRankTime: false })
  expect(namesOf(jobs)).toEqual(expected)
})

const LATER = `${EPOCH_MS + 60_000}`
const EARLIER = `${EPOCH_MS - 60_000}`
const OBSTACLES: Record<string, readonly string[]> = {
  'first delays': [`retry-0-${LATER}-`],
  'retries that are not due': [`retry-1-${LATER}-`],
  'deferred last attempts': ['retry-2-1-'],
  'deferred last attempts after a delay': [`retry-2-${EARLIER}-`],
  'all of these in turns': [`retry-0-${LATER}-`, `retry-1-${LATER}-`, 'retry-2-1-', `retry-2-${EARLIER}-`],
}

test.each(Object.keys(OBSTACLES))('a job is found behind more %s than a choice may visit', (obstacle) => {
  const retries = OBSTACLES[obstacle] ?? []
  for (const isRankTime of [false, true]) {
    for (const rankCount of [1, 4_000]) {
      const obstacleAt = (sequence: number): string =>
        nameOf({ sequence, retry: retries[sequence % retries.length] ?? '', rank: sequence % rankCount })
      const wanted = nameOf({ sequence: 4_000, rank: isRankTime ? EPOCH_MS : rankCount - 1 })
      const index = indexOf([...Array.from({ length: 4_000 }, (_, sequence) => obstacleAt(sequence)), wanted])
      const terms = { ...ANY_JOB, count: 8, nowMs: EPOCH_MS, isRankTime, attemptsMax: 3, deferred: [Risk.last] }
      expect(namesOf(chooseJobs({ index, scanMax: 600, interruptionsOf: () => 0 }, { count: ALL }, terms).jobs)).toEqual([wanted])
    }
  }
})

test('a choice visits no more entries than it may, even if it leaves all out', () => {
  const index = indexOf(Array.from({ length: 1_000 }, (_, sequence) => nameOf({ sequence })))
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
