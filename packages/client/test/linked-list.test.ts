import { expect, test } from 'vitest'
import { LinkedList } from '../src/linked-list.ts'

test.each([['abc'], ['bca'], ['cab'], ['cba']])('values can be removed in the order %s, each more than once', (order) => {
  const list = new LinkedList<string>()
  let expected = ['a', 'b', 'c']
  const removers = new Map(expected.map((value) => [value, list.add(value)]))
  for (const value of order + order) {
    removers.get(value)?.()
    expected = expected.filter((other) => other !== value)
    expect(list.values()).toEqual(expected)
  }
  list.add('d')
  expect(list.values()).toEqual(['d'])
})
