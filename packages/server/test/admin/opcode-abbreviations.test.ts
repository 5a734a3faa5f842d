import { Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { opcodeAbbreviation } from '../../src/admin/opcode-abbreviations.ts'

test("each operation has the same abbreviation as in Apache's server", () => {
  expect(opcodeAbbreviation(Op.create)).toBe('CREA')
  expect(opcodeAbbreviation(Op.create2)).toBe('CREA')
  expect(opcodeAbbreviation(Op.createContainer)).toBe('CREA')
  expect(opcodeAbbreviation(Op.createTTL)).toBe('CREA')
  expect(opcodeAbbreviation(Op.getChildren2)).toBe('GETC')
  expect(opcodeAbbreviation(Op.createSession)).toBe('SESS')
  expect(opcodeAbbreviation(Op.setWatches2)).toBe('STW2')
  expect(opcodeAbbreviation(Op.getAllChildrenNumber)).toBe('GETACN')
  expect(opcodeAbbreviation(Op.whoAmI)).toBe('HOMI')
})

test('every client operation has an abbreviation', () => {
  const without = Object.entries(Op).filter(([, op]) => opcodeAbbreviation(op) === 'NA')
  expect(without.map(([name]) => name)).toEqual(['error', 'notification', 'auth', 'sasl'])
})

test('no operation and an unknown opcode are shown as NA', () => {
  expect(opcodeAbbreviation(null)).toBe('NA')
  expect(opcodeAbbreviation(99)).toBe('NA')
})
