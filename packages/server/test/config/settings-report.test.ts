import { silentLogger } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { Settings } from '../../src/config/settings.ts'

test('the report has parsed values, and names each line without effect', () => {
  const file = { snapCount: '1', maxCnxns: '7', initLimit: '5', 'ssl.quorum.keyStore.password': 'hush', snapCuont: 'hush' }
  const flags = { 'zookeeper.snapCount': '9', 'file.encoding': 'UTF-8' }
  const settings = new Settings(new Map(Object.entries(file)), 'zoo.cfg', new Map(Object.entries(flags)), silentLogger)
  settings.integer('snapCount')
  settings.integer('initLimit')
  settings.text('ssl.quorum.keyStore.password')
  settings.checkUnread()
  const { values, ignored } = settings.report(false)
  expect(values.get('snapCount')).toEqual({ value: '2', given: '1' })
  expect(values.get('ssl.quorum.keyStore.password')).toEqual({ value: '(hidden)', given: '(hidden)' })
  expect(ignored.map(({ origin }) => origin).sort()).toEqual([
    '-Dzookeeper.snapCount=9',
    'initLimit=5 in zoo.cfg',
    'maxCnxns=7 in zoo.cfg',
    'snapCuont in zoo.cfg',
  ])
})
