import { expect, test } from 'vitest'
import { FourLetterWordWhitelist } from '../../src/config/four-letter-word-whitelist.ts'

test('without a setting only srvr is allowed', () => {
  const whitelist = new FourLetterWordWhitelist(null, false)
  expect(whitelist.allows('srvr')).toBe(true)
  for (const name of ['ruok', 'stat', 'mntr', 'conf', 'isro', 'wchp', 'reqs']) expect(whitelist.allows(name)).toBe(false)
})

test('isro is allowed without being listed when the server may serve read-only', () => {
  const whitelist = new FourLetterWordWhitelist(null, true)
  expect(whitelist.allows('isro')).toBe(true)
  expect(whitelist.allows('ruok')).toBe(false)
})

test('listed words are allowed, ignoring spaces and unknown words', () => {
  const whitelist = new FourLetterWordWhitelist(' stat, ruok ,nope,conf', false)
  for (const name of ['stat', 'ruok', 'conf', 'srvr']) expect(whitelist.allows(name)).toBe(true)
  for (const name of ['mntr', 'STAT', '']) expect(whitelist.allows(name), name).toBe(false)
})

test.each(['*', ' * ', 'stat, *,dump '])('a star anywhere in the list allows every word: "%s"', (setting) => {
  const whitelist = new FourLetterWordWhitelist(setting, false)
  for (const name of ['stat', 'wchp', 'reqs', 'stmk']) expect(whitelist.allows(name)).toBe(true)
})

test('an empty setting allows srvr and nothing else', () => {
  const whitelist = new FourLetterWordWhitelist('', false)
  expect(whitelist.allows('srvr')).toBe(true)
  expect(whitelist.allows('stat')).toBe(false)
  expect(whitelist.allows('')).toBe(false)
})
