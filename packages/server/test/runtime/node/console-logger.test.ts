import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { expect, test } from 'vitest'
import { ConsoleLogger, type LogLevel, parseLogLevel } from '../../../src/runtime/node/console-logger.ts'

function makeLogger(level: LogLevel = 'INFO', nowMs = new Date(2026, 10, 20, 18, 6, 0, 123).getTime()) {
  const lines: string[] = []
  const logger = new ConsoleLogger({ level, clock: { nowMs: () => nowMs }, write: (line) => lines.push(line) })
  return { logger, lines }
}

test('a line has the layout of the console log of a ZooKeeper server', () => {
  const { logger, lines } = makeLogger()
  logger.info('binding to port /0.0.0.0:2181')
  logger.warn('slow', { tookMs: 5 })
  expect(lines).toEqual([
    '2026-11-20 18:06:00,123 [myid:] - INFO  [main:server] - binding to port /0.0.0.0:2181\n',
    '2026-11-20 18:06:00,123 [myid:] - WARN  [main:server] - slow tookMs=5\n',
  ])
})

test('each part of the timestamp is padded with zeros', () => {
  const { logger, lines } = makeLogger('INFO', new Date(2027, 0, 2, 3, 4, 5, 6).getTime())
  logger.error('x')
  expect(lines[0]).toBe('2027-01-02 03:04:05,006 [myid:] - ERROR [main:server] - x\n')
})

test('components share the id of the server and the level', () => {
  const { logger, lines } = makeLogger('WARN')
  const component = logger.forComponent('config')
  logger.setMyId(3)
  component.info('not written')
  component.warn('written')
  expect(lines).toEqual(['2026-11-20 18:06:00,123 [myid:3] - WARN  [main:config] - written\n'])
})

test.each<[LogLevel, number]>([
  ['TRACE', 5],
  ['DEBUG', 4],
  ['INFO', 3],
  ['WARN', 2],
  ['ERROR', 1],
  ['OFF', 0],
])('at level %s, %d of the five levels are written', (level, count) => {
  const { logger, lines } = makeLogger(level)
  logger.trace('t')
  logger.debug('d')
  logger.info('i')
  logger.warn('w')
  logger.error('e')
  expect(lines).toHaveLength(count)
})

test('fields are written in a form that can be parsed', () => {
  const { logger, lines } = makeLogger()
  logger.info('m', {
    word: 'a',
    words: 'two words',
    empty: '',
    id: 0x100000dfeea0000n,
    none: null,
    missing: undefined,
    list: [1, 2n],
  })
  expect(lines[0]?.split(' - ')[2]).toBe('m word=a words="two words" empty="" id=0x100000dfeea0000 none=null list=[1,"0x2"]\n')
})

test('a session id is printed unsigned', () => {
  const { logger, lines } = makeLogger()
  logger.info('m', { id: -1n })
  expect(lines[0]).toContain('id=0xffffffffffffffff')
})

test('untrusted text cannot start a new line', () => {
  const { logger, lines } = makeLogger()
  logger.info('path /a\n2026 fake line\u001b[31m', { data: 'x\r\ny' })
  expect(lines[0]?.match(/\n/g)).toHaveLength(1)
  expect(lines[0]).toContain('path /a\\n2026 fake line\\u001b[31m data="x\\r\\ny"')
})

test('a StartupError shows its causes without stack traces', () => {
  const { logger, lines } = makeLogger()
  const cause = new Error('dataDir is not set')
  logger.error('Invalid config, exiting abnormally', { error: new StartupError('Error processing zoo.cfg', 2, { cause }) })
  expect(lines[0]?.split(' - ')[2]).toBe(
    'Invalid config, exiting abnormally\nError processing zoo.cfg\nCaused by: dataDir is not set\n',
  )
})

test('a programming error has a stack trace, even as the cause of a StartupError', () => {
  const { logger, lines } = makeLogger()
  logger.error('a', { error: new Error('boom') })
  logger.error('b', { error: new StartupError('refused', 1, { cause: new TypeError('undefined is not a function') }) })
  expect(lines[0]).toMatch(/Error: boom\n {4}at /)
  expect(lines[1]).toMatch(/refused\nCaused by: TypeError: undefined is not a function\n {4}at /)
})

test('a circular chain of causes is cut off', () => {
  const { logger, lines } = makeLogger()
  const error = new StartupError('round and round', 1)
  error.cause = error
  logger.error('x', { error })
  expect(lines[0]?.match(/round and round/g)).toHaveLength(10)
})

test('a failing sink does not affect the server, and the lost lines are reported later', () => {
  let isBroken = true
  const lines: string[] = []
  const write = (line: string): void => {
    if (isBroken) throw Object.assign(new Error('write EPIPE'), { code: 'EPIPE' })
    lines.push(line)
  }
  const logger = new ConsoleLogger({ level: 'INFO', clock: { nowMs: () => 0 }, write })
  logger.info('lost')
  logger.info('lost, too')
  isBroken = false
  logger.info('back')
  logger.info('normal')
  expect(lines.map((line) => line.replaceAll(/^.*? - /gm, ''))).toEqual([
    'WARN  [main:log] - 2 lines of this log could not be written\nINFO  [main:server] - back\n',
    'INFO  [main:server] - normal\n',
  ])
})

test.each([
  ['info', 'INFO'],
  ['WARNING', 'WARN'],
  ['all', 'TRACE'],
  [' Debug ', 'DEBUG'],
  ['loud', null],
])('the level %j is %s', (text, level) => {
  expect(parseLogLevel(text)).toBe(level)
})

test('a long message, field or error is truncated', () => {
  const { logger, lines } = makeLogger()
  const long = 'x'.repeat(1_000_000)
  logger.warn(long, { path: long, list: [long], error: new Error(long) })
  expect(lines[0]?.match(/\[\d+ characters cut\]/g)).toHaveLength(4)
  expect(lines[0]?.length).toBeLessThan(33_000)
})

test('no message, field or error can begin a line or send an escape sequence', () => {
  const { logger, lines } = makeLogger()
  const text = 'a\u001b[2J\u0085\u2028\u202e\nforged'
  logger.warn(text, { word: 'a\u001b[2J\u009b', text, list: [text], error: new Error(text) })
  const [first, second, ...frames] = (lines[0] ?? '').trimEnd().split('\n')
  const shown = 'a\\u001b[2J\\u0085\\u2028\\u202e\\nforged'
  expect(first?.split(' - ').at(-1)).toBe(`${shown} word=a\\u001b[2J\\u009b text="${shown}" list=["${shown}"]`)
  expect(second).toBe(`Error: ${shown}`)
  expect(frames.filter((frame) => !frame.startsWith('    at '))).toEqual([])
})

test('a JSON line is one object, with the fields, the stack trace and the causes', () => {
  const { logger, lines } = makeLogger('INFO', Date.UTC(2026, 10, 20, 18, 6, 0, 123))
  logger.format = 'json'
  logger.setMyId(2)
  const message = 'a "path"\n\u2028\u009b'
  const error = new Error('outer', { cause: new TypeError('inner') })
  logger.forComponent('config').error(message, { level: 5, session: 255n, path: '/a b', absent: undefined, error })
  logger.linesLost(3)
  expect(lines).toEqual([expect.stringMatching(/^[ -~]+\n$/), expect.stringMatching(/^[ -~]+\n$/)])
  const common = { time: '2026-11-20T18:06:00.123Z', myid: 2 }
  expect(lines.map((line): unknown => JSON.parse(line))).toEqual([
    {
      ...common,
      level: 'ERROR',
      component: 'config',
      message,
      fields: { level: 5, session: '0xff', path: '/a b' },
      error: expect.stringMatching(/^Error: outer\n +at .*\nCaused by: TypeError: inner\n/s),
    },
    { ...common, level: 'WARN', component: 'log', message: '3 lines of this log could not be written' },
  ])
})
