import { expect, test } from 'vitest'
import { catchConfigError, linesAt, load } from './config-fixtures.ts'

const ENSEMBLE = 'dataDir=/d\nclientPort=2181\ninitLimit=5\nsyncLimit=2\n'
const MYID = { files: { '/d/myid': '1' } }

test('a file that gives all servers the same id is refused, because each would run standalone', () => {
  const text = `${ENSEMBLE}server.1=a:2888:3888\nserver.1=b:2888:3888\nserver.01=c:2888:3888\n`
  expect(catchConfigError(() => load(text, MYID)).cause).toMatch(
    /^several servers have the id 1: server\.1=a:2888:3888, server\.1=b:2888:3888, server\.01=c:2888:3888.*give each server its own id/s,
  )
  expect(catchConfigError(() => load(`${text}standaloneEnabled=false\n`, MYID)).cause).toMatch(/^several servers have the id 1/)
})

test('a dynamic file that gives all servers the same id is refused too', () => {
  const files = { ...MYID.files, '/members': 'server.1=a:1:2;3\nserver.1=b:1:2;3\n' }
  expect(catchConfigError(() => load(`${ENSEMBLE}dynamicConfigFile=/members\n`, { files })).cause).toMatch(
    /^several servers have the id 1/,
  )
})

test('if several voters remain, the server starts and logs which line wins', () => {
  const { config, log } = load(`${ENSEMBLE}server.1=a:1:2\nserver.2=b:1:2\nserver.2=c:1:2\nserver.3=d:1:2\n`, MYID)
  expect(config.membership?.members.get(2)?.addresses[0]?.host).toBe('c')
  expect(linesAt(log, 'warn')).toContain(
    '/srv/conf/zoo.cfg has several lines server.2. The last one counts: server.2=c:1:2. Ignored: server.2=b:1:2',
  )
})

test('an identical repeated line causes no warning', () => {
  const { config, log } = load('dataDir=/d\nclientPort=1\nserver.1=a:1:2\nserver.1 = a:1:2\ntickTime=5\ntickTime=5\n', MYID)
  expect(config.isDistributed).toBe(false)
  expect(linesAt(log, 'warn')).toEqual([])
})

test('other repeated settings cause a warning with secrets hidden', () => {
  const { config, log } = load('dataDir=/a\ndataDir=/b\nclientPort=1\nssl.keyStore.password=one\nssl.keyStore.password=two\n')
  expect(config.dataDir).toBe('/b')
  expect(linesAt(log, 'warn')).toEqual([
    '/srv/conf/zoo.cfg has several lines dataDir. The last one counts: dataDir=/b. Ignored: dataDir=/a',
    expect.stringMatching(/ssl\.keyStore\.password=\(hidden\)\. Ignored: ssl\.keyStore\.password=\(hidden\)$/),
  ])
  expect(config.report.ignored.filter(({ reason }) => reason.startsWith('The later line'))).toEqual([
    { origin: 'dataDir=/a in /srv/conf/zoo.cfg', reason: 'The later line dataDir=/b wins.' },
    {
      origin: 'ssl.keyStore.password=(hidden) in /srv/conf/zoo.cfg',
      reason: 'The later line ssl.keyStore.password=(hidden) wins.',
    },
  ])
})

test.each([
  ['', 'the dynamic configuration names no server'],
  ['\0\0\0\0', 'the dynamic configuration names no server'],
  ['# members\n', 'the dynamic configuration names no server'],
  ['server.1=a:1:2;3\n', 'the dynamic configuration of an ensemble names one voting server only'],
  ['server.1=a:1:2;3\nserver.2=b:1:2:observer;3\n', 'the dynamic configuration of an ensemble names one voting server only'],
])('a dynamic file with only %j does not start a standalone server', (text, message) => {
  const files = { ...MYID.files, '/members.100000005': text }
  const { cause } = catchConfigError(() => load(`${ENSEMBLE}dynamicConfigFile=/members.100000005\n`, { files }))
  expect(cause).toMatch(message)
  expect(cause).toMatch('/members.100000005 is empty or cut short: copy the file from another member')
})

test('a deliberate single-member ensemble may have a dynamic file', () => {
  const files = { ...MYID.files, '/members': 'server.1=a:1:2;2181\n', '/members.5': 'server.1=a:1:2;2181\n' }
  expect(load(`${ENSEMBLE}dynamicConfigFile=/members\n`, { files }).config.isDistributed).toBe(false)
  expect(load(`${ENSEMBLE}dynamicConfigFile=/members.5\nstandaloneEnabled=false\n`, { files }).config.isDistributed).toBe(true)
})
