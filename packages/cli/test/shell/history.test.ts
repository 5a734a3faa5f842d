import { expect, test } from 'vitest'
import { CommandHistory } from '../../src/shell/history.ts'

function historyOf(...lines: string[]): CommandHistory {
  const history = new CommandHistory()
  for (const line of lines) history.add(line)
  return history
}

const isRedo = (line: string): boolean => line.startsWith('redo')

test('history shows the last eleven lines, including itself', () => {
  const lines = Array.from({ length: 14 }, (_, index) => `get /${index}`)
  const history = historyOf(...lines, 'history')
  const recent = history.recent().map(({ number, line }) => `${number} - ${line}`)
  expect(recent).toHaveLength(11)
  expect(recent[0]).toBe('4 - get /4')
  expect(recent[10]).toBe('14 - history')
})

test('numbers begin with 0 and rise with each line', () => {
  const history = historyOf()
  expect(history.count).toBe(0)
  history.add('ls /')
  expect(history.count).toBe(1)
})

test('redo replaces its own history entry with the repeated line', () => {
  const history = historyOf('get /a', 'redo 0')
  expect(history.redo(0, isRedo)).toBe('get /a')
  expect(history.recent().map(({ line }) => line)).toEqual(['get /a', 'get /a'])
})

test.each([[1], [2], [-1], [99]])('redo refuses the number %i, because no earlier line has it', (index) => {
  expect(() => historyOf('get /a', 'redo').redo(index, isRedo)).toThrow('Command index out of range')
})

test('redo refuses to repeat a redo', () => {
  expect(() => historyOf('redo 7', 'redo 0').redo(0, isRedo)).toThrow('No redoing redos')
})
