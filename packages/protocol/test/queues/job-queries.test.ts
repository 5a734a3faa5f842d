import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { entryPrefix, isDelayed, type JobName, parseJobName } from '../../src/layouts/queue.ts'
import { answerQuery, COPIES_MAX, type JobQueries, type JobState } from '../../src/queues/job-queries.ts'
import { dueAtMs, histories, IDS, indexOf, KEYS, namesOf, QueueModel, sortedBy, times } from './queue-model.ts'

const ALL = Number.POSITIVE_INFINITY
const clocks = fc.record({ nowMs: times, isRankTime: fc.boolean() })

function statesOf(model: QueueModel, nowMs: number, isRankTime: boolean): Record<JobState | 'all', JobName[]> {
  const atMs = (entry: JobName): number => dueAtMs(entry, isRankTime)
  const waiting = model.free.filter((entry) => atMs(entry) <= nowMs)
  const delayed = model.free.filter((entry) => atMs(entry) > nowMs)
  return { waiting, delayed: sortedBy(delayed, atMs), running: model.running, all: model.entries }
}

test("counts follow the caller's clock, and name the first waiting job with and without a due time", async () => {
  const property = fc.property(histories, clocks, ({ changes }, { nowMs, isRankTime }) => {
    const model = new QueueModel(changes)
    const { waiting, delayed, running, all } = statesOf(model, nowMs, isRankTime)
    const answer = answerQuery(model.index, { kind: 'count', nowMs, isRankTime }, ALL, ALL)
    const { oldest, eldest, ...counts } = answer as JobQueries['count']['answer']
    expect(counts).toEqual({ waiting: waiting.length, delayed: delayed.length, running: running.length })
    expect(answerQuery(model.index, { kind: 'size' }, ALL, ALL)).toBe(all.length)
    expect(namesOf(waiting)).toEqual(expect.arrayContaining([...oldest]))
    const idTimes = (entries: readonly (JobName | null)[]) => entries.map((entry) => entry?.idTimeMs || ALL)
    expect(Math.min(...idTimes([...oldest, ...eldest].map((name) => parseJobName(name))))).toBe(Math.min(...idTimes(all)))
    const [plain] = sortedBy(
      waiting.filter(({ retryAtMs }) => retryAtMs === 0),
      ({ sequence }) => sequence >>> 0,
    )
    const withTimes = waiting.filter((entry) => isDelayed({ retryAtMs: dueAtMs(entry, isRankTime) }))
    const [timed] = sortedBy(withTimes, (entry) => dueAtMs(entry, isRankTime))
    expect(oldest).toEqual(expect.arrayContaining(namesOf([plain ?? [], timed ?? []].flat())))
  })
  await fc.assert(property, { numRuns: 500 })
})

test('pages of any size list each job of a state once and in order, although the listed jobs end', async () => {
  const paging = fc.record({
    state: fc.constantFrom('waiting', 'delayed', 'running', 'all'),
    count: fc.constantFrom(1, 3, 100),
    scanMax: fc.constantFrom(1, 4, ALL),
    nameLengthMax: fc.constantFrom(1, 200, ALL),
    deletes: fc.boolean(),
  })
  const property = fc.property(
    histories,
    clocks,
    paging,
    ({ pool, changes }, clock, { state, count, scanMax, nameLengthMax, deletes }) => {
      const model = new QueueModel(changes)
      const expected = namesOf(statesOf(model, clock.nowMs, clock.isRankTime)[state])
      const listed = [] as string[]
      for (let after: string | null = null, pageCount = 0; pageCount === 0 || after !== null; pageCount++) {
        const query = { kind: 'page', ...clock, state, after, count, zxid: null } as const
        const { names, next } = answerQuery(model.index, query, scanMax, nameLengthMax) as JobQueries['page']['answer']
        expect(pageCount).toBeLessThanOrEqual(pool.length)
        expect(names.length).toBeLessThanOrEqual(Math.min(count, scanMax))
        expect(names.slice(0, -1).join('').length).toBeLessThan(nameLengthMax)
        for (const name of names) if (listed.push(name) && deletes) model.apply({ kind: 'delete', name, atMs: 0 })
        after = next
      }
      expect(listed).toEqual(expected)
    },
  )
  await fc.assert(property, { numRuns: 500 })
})

test('a lookup finds all copies with an id or a key, running or not', async () => {
  const property = fc.property(histories, fc.constantFrom('id', 'key'), ({ changes }, by) => {
    const { index, entries } = new QueueModel(changes)
    const texts = [...(by === 'id' ? IDS : KEYS), 'unknown']
    const found = answerQuery(index, { kind: 'find', by, texts }, ALL, ALL) as string[][]
    expect(found.map((names) => names.sort())).toEqual(
      texts.map((text) =>
        namesOf(entries)
          .filter((name) => name.includes(text))
          .sort(),
      ),
    )
  })
  await fc.assert(property)
})

test('a lookup names a limited number of copies', () => {
  const nameOf = (count: number): string => `_c_${IDS[0]}-${entryPrefix(0)}${String(count).padStart(10, '0')}`
  const index = indexOf(Array.from({ length: 100 }, (_, count) => nameOf(count)))
  expect(answerQuery(index, { kind: 'find', by: 'id', texts: IDS.slice(0, 1) }, ALL, ALL)).toMatchObject([{ length: COPIES_MAX }])
})

test.each(['key', 'last key'] as const)('a lookup by %s gives no name twice, however often it is asked for', (by) => {
  const key = KEYS[0] as string
  const name = `${key}${entryPrefix(0)}0000000000`
  const index = indexOf([name])
  expect(answerQuery(index, { kind: 'find', by, texts: [key, key, key] }, ALL, ALL)).toEqual([[name], [], []])
})

test('a count names the job that has waited longest, behind more delayed ones than it may visit', () => {
  const names = Array.from({ length: 1_000 }, (_, count) => `retry-0-9000000-entry-000-${String(count).padStart(10, '0')}`)
  const plain = 'entry-000-0000001000'
  const answer = answerQuery(indexOf([...names, plain]), { kind: 'count', nowMs: 5, isRankTime: false }, 10, ALL)
  expect(answer).toMatchObject({ waiting: 1, delayed: 1_000, oldest: [plain] })
})
