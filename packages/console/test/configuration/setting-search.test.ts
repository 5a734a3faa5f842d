import { expect, test } from 'vitest'
import { isSettingFound } from '../../src/configuration/setting-search.ts'

const SETTING = { names: ['snapCount', 'zookeeper.snapCount', 'oldCount'], doc: 'Transactions between two snapshots.' }

test.each([
  '',
  'SNAPC',
  'zookeeper.snapCount',
  ' snapCount ',
  'snapCount = 5',
  '-Dzookeeper.snapCount=5',
  'oldCount',
  'two snapshots',
])('the text "%s" finds the setting', (text) => expect(isSettingFound(SETTING, text)).toBe(true))

test.each(['tickTime', 'zookeeper.tickTime', 'tickTime=snapCount'])('the text "%s" does not', (text) => {
  expect(isSettingFound(SETTING, text)).toBe(false)
})
