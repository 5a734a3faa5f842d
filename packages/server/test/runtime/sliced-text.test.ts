import { expect, test } from 'vitest'
import { SlicedText } from '../../src/runtime/sliced-text.ts'

/** Pieces that record how many were produced, and whether the iterator was closed. */
class Pieces implements Iterable<string> {
  made = 0
  isStopped = false
  private readonly chunk: string
  private readonly count: number

  constructor(chunk: string, count: number) {
    this.chunk = chunk
    this.count = count
  }

  *[Symbol.iterator](): Generator<string> {
    try {
      while (this.made < this.count) {
        this.made++
        yield this.chunk
      }
    } finally {
      this.isStopped = true
    }
  }
}

test('a short text is returned in one piece', () => {
  const text = new SlicedText(['a', '', 'b'])
  expect([text.textIfShort(), text.isDone]).toEqual(['ab', true])
})

test('a long text is produced in short slices that add up to the whole text', () => {
  const chunks = new Pieces('0123456789', 10_000)
  const text = new SlicedText(chunks)
  expect(text.textIfShort()).toBeNull()
  const slices: string[] = []
  while (!text.isDone) slices.push(text.next())
  expect(slices.join('')).toBe('0123456789'.repeat(10_000))
  expect(slices.every((slice) => slice.length <= 10_000)).toBe(true)
})

test('a slice ends at its length limit, or after many empty chunks', () => {
  const long = new Pieces('x'.repeat(20_000), 100)
  expect(new SlicedText(long).next()).toHaveLength(40_000)
  const empty = new Pieces('', 100_000)
  const text = new SlicedText(empty)
  expect([text.next(), text.isDone, empty.made]).toEqual(['', false, 1000])
})

test('a stopped text produces no further chunks', () => {
  const chunks = new Pieces('x', 10_000)
  const text = new SlicedText(chunks)
  text.next()
  text.stop()
  expect([text.isDone, chunks.isStopped, chunks.made]).toEqual([true, true, 1000])
})
