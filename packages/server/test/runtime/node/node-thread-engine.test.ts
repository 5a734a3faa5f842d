import { expect, test } from 'vitest'
import { copyWithBuffer } from '../../../src/runtime/node/node-thread-engine.ts'

const LENGTH = 1021
/** The arrays start inside their buffers, as the pages of a tree do. */
const plain = () => new Uint8Array(new ArrayBuffer(2000), 8, 1100)
const shared = () => new Uint8Array(new SharedArrayBuffer(2000), 8, 1100)

test.each([
  ['into shared memory', plain, shared],
  ['out of shared memory', shared, plain],
  ['within shared memory', shared, shared],
])('copyWithBuffer copies exactly the given range %s, at any alignment', (_, newSource, newTarget) => {
  const source = newSource()
  for (let i = 0; i < source.length; i++) source[i] = i * 7
  for (let from = 0; from < 8; from++) {
    for (let to = 0; to < 8; to++) {
      const target = newTarget().fill(0xee)
      const expected = target.slice()
      expected.set(source.subarray(from, from + LENGTH), to)
      copyWithBuffer(source, from, target, to, LENGTH)
      expect(Buffer.compare(target, expected), `from ${from} to ${to}`).toBe(0)
    }
  }
})

test('copyWithBuffer refuses a range that does not fit into the target, and copies nothing', () => {
  const target = plain()
  expect(() => copyWithBuffer(shared().fill(1), 0, target, 80, LENGTH)).toThrow(RangeError)
  expect(target).not.toContain(1)
  copyWithBuffer(shared().fill(1), 0, target, 79, LENGTH)
  expect(target.at(-1)).toBe(1)
})
