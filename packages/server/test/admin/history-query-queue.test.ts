import { expect, test } from 'vitest'
import { ManualTime } from '../../../../tests/support/manual-time.ts'
import { HistoryQueryQueue } from '../../src/admin/history-query-queue.ts'
import { fakeMemoryMeter, MIB, memoryGuardOf } from '../fake-memory.ts'

class Fixture {
  usedBytes = 100 * MIB
  readonly time = new ManualTime()
  readonly queue = new HistoryQueryQueue(this.time, memoryGuardOf(fakeMemoryMeter(() => this.usedBytes)))

  /** An answer that repeats its text until it is stopped. */
  ask(text: string, ended: AbortSignal = new AbortController().signal): () => Promise<unknown> {
    const texts = this.queue.take(async (stopped) => repeat(text, stopped), ended, true)
    return async () => (await texts.next()).value
  }
}

async function* repeat(text: string, stopped: AbortSignal): AsyncGenerator<string> {
  while (!stopped.aborted) yield text
}

test('a query with a slow client continues while no other query waits, and is aborted 3 s after another query arrives', async () => {
  const fixture = new Fixture()
  const slow = fixture.ask('slow')
  await slow()
  fixture.time.advance(60_000)
  expect(await slow()).toBe('slow')
  const next = fixture.ask('next')()
  fixture.time.advance(2900)
  expect(fixture.queue.count).toBe(2)
  fixture.time.advance(100)
  expect(await next).toBe('next')
  expect(await slow()).toMatch(/"failure".*less than 1 MB a second for 3 s/)
  expect(await slow()).toBeUndefined()
})

test('a query whose client reads 2 MB per second is not aborted, and the next query is refused after waiting 30 s', async () => {
  const fixture = new Fixture()
  const text = 'x'.repeat(2_000_000)
  const fast = fixture.ask(text)
  await fast()
  const waiting = fixture.ask('next')()
  for (let second = 0; second < 30; second++) {
    fixture.time.advance(1000)
    expect((await fast()) === text).toBe(true)
  }
  expect(await waiting).toMatch(/"failure".*busy for 30 s/)
})

test('a query leaves the queue as soon as its client disconnects', async () => {
  const fixture = new Fixture()
  await fixture.ask('first')()
  const leaving = new AbortController()
  const waiting = fixture.ask('second', leaving.signal)()
  leaving.abort()
  expect([await waiting, fixture.queue.count]).toEqual([undefined, 1])
})

test('a query is aborted before memory runs out', async () => {
  const fixture = new Fixture()
  const next = fixture.ask('node')
  await next()
  fixture.usedBytes = 365 * MIB
  fixture.time.advance(20)
  expect(await next()).toContain('no memory for this answer: it uses 365 of 400 MiB (memoryLimit)')
})
