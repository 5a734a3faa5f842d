import { expect, test } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { RecentLogBuffer } from '../../src/admin/recent-log-buffer.ts'
import { namingNodes } from '../../src/runtime/log-node-paths.ts'

const SUPER_USER = { isUnrestricted: true, mayKnow: () => true }

test('lines are forwarded to the logger, and the last 200 of level info or higher are kept, newest first', () => {
  const target = new RecordingLogger()
  const log = new RecentLogBuffer(target, new ManualClock())
  log.debug('a detail')
  for (let i = 0; i < 250; i++) log.info(`line ${i}`)
  log.warn('the disk is slow')
  log.error('cannot write', { error: new Error('no space left'), file: 'log.1' })
  expect(target.lines).toHaveLength(253)
  const lines = log.lines(SUPER_USER)
  expect(lines).toHaveLength(200)
  expect(lines.slice(0, 3).map(({ level, text }) => `${level} ${text}`)).toEqual([
    'error cannot write: no space left',
    'warn the disk is slow',
    'info line 249',
  ])
  expect(lines.at(-1)?.text).toBe('line 52')
})

test('a long line is shortened in the middle', () => {
  const log = new RecentLogBuffer(new RecordingLogger(), new ManualClock())
  log.warn(`scheme ${'x'.repeat(1_000_000)} from /10.0.0.1`)
  expect(log.lines(SUPER_USER)[0]?.text).toMatch(/^scheme x{4089}\[991830 characters cut\]x{4081} from \/10.0.0.1$/)
})

test.each([
  [true, true, 'about /a/b and "/a/b/\\"c"'],
  [true, false, 'about (hidden) and (hidden)'],
  [false, true, 'about (hidden) and (hidden)'],
])('with paths that were public (%s) and may be known now (%s), a line reads: %s', (wasPublic, mayKnow, expected) => {
  const log = new RecentLogBuffer(new RecordingLogger(), new ManualClock())
  log.isPublic = () => wasPublic
  const message = `about /a/b and ${JSON.stringify('/a/b/"c')}`
  log.warn(message, namingNodes(['/a/b', '/a/b/"c']))
  expect(log.lines({ isUnrestricted: false, mayKnow: () => mayKnow })[0]?.text).toBe(expected)
  expect(log.lines(SUPER_USER)[0]?.text).toBe(message)
})
