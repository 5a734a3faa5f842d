import { expect, test } from 'vitest'
import { JsonDouble, jsonText } from '../../../src/admin/http/json-format.ts'

test('objects have one member per line, and arrays stay on one line', () => {
  expect(
    jsonText({
      a: [
        { b: 1, c: [true, null] },
        { b: 2, c: [] },
      ],
      d: {},
    }),
  ).toBe('{\n  "a" : [ {\n    "b" : 1,\n    "c" : [ true, null ]\n  }, {\n    "b" : 2,\n    "c" : [ ]\n  } ],\n  "d" : { }\n}')
})

test('64-bit numbers are printed exactly', () => {
  expect(jsonText({ id: 72057660874555393n, zxid: 4294967300, least: -(2n ** 63n) })).toBe(
    '{\n  "id" : 72057660874555393,\n  "zxid" : 4294967300,\n  "least" : -9223372036854775808\n}',
  )
})

test('a double has a point, and at most four decimals', () => {
  expect(jsonText([new JsonDouble(0), new JsonDouble(17.875), new JsonDouble(1 / 3)])).toBe('[ 0.0, 17.875, 0.3333 ]')
})

test('a map keeps its order even if its keys look like numbers', () => {
  expect(
    jsonText(
      new Map([
        ['20', 1],
        ['3', 2],
      ]),
    ),
  ).toBe('{\n  "20" : 1,\n  "3" : 2\n}')
})

test('the output parses back to the same value', () => {
  const value = { text: 'a "b"\n\\ \u0001 ü 漢', list: [1, [2, { x: 'y' }]] }
  expect(JSON.parse(jsonText(value))).toEqual(value)
})
