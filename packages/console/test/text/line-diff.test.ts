import { expect, test } from 'vitest'
import { diffLines } from '../../src/text/line-diff.ts'

const SIGNS = { same: ' ', old: '-', new: '+' } as const

function shown(before: string, after: string): string[] {
  return diffLines(before, after).map(({ kind, text }) => SIGNS[kind] + text)
}

test('unchanged lines are shown as context around a change', () => {
  expect(shown('a\nb\nc\nd\ne\nf', 'a\nb\nc\nd\nE\nf')).toEqual([' b', ' c', ' d', '-e', '+E', ' f'])
  expect(shown('a\nb\nc', 'b\nx\nc\nd')).toEqual(['-a', ' b', '+x', ' c', '+d'])
  expect(shown('same', 'same')).toEqual([])
})

test('single-line JSON is pretty-printed before the comparison', () => {
  expect(shown('{"a":1,"b":2}', '{"a":1,"b":3}')).toEqual([' {', '   "a": 1,', '-  "b": 2', '+  "b": 3', ' }'])
  // If only whitespace differs, the original lines are shown.
  expect(shown('{"a":1}', '{"a": 1}')).toEqual(['-{"a":1}', '+{"a": 1}'])
})

test('very long texts are not compared line by line', () => {
  const text = (mark: string): string => Array.from({ length: 2500 }, (_, line) => `${mark}${line}`).join('\n')
  const lines = shown(text('a'), text('b'))
  expect([lines.length, lines[0], lines[2500]]).toEqual([5000, '-a0', '+b0'])
})

test('a long line is cut down to the part that differs', () => {
  const long = 'x'.repeat(500_000)
  const near = 'x'.repeat(80)
  expect(shown(`${long}1${long}`, `${long}2${long}`)).toEqual([`-…${near}1${near}…`, `+…${near}2${near}…`])
})

test('deeply nested JSON is compared without pretty-printing', () => {
  const nested = (value: number): string => `${'['.repeat(2000)}${value}${']'.repeat(2000)}`
  expect(shown(nested(1), nested(2))[1]).toBe(`+…${'['.repeat(80)}2${']'.repeat(80)}…`)
})
