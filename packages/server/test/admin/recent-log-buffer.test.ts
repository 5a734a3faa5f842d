import { expect, test } from 'vitest'
import { ManualClock } from '../../../protocol/test/basics/manual-runtime.ts'
import { RecordingLogger } from '../../../protocol/test/basics/recording-logger.ts'
import { RecentLogBuffer } from '../../src/admin/recent-log-buffer.ts'

test('lines are forwarded to the logger, and the last 200 of level info or higher are kept, newest first', () => {
  const target = new RecordingLogger()
  const log = new RecentLogBuffer(target, new ManualClock())
  log.debug('a detail')
  for (let i = 0; i < 250; i++) log.info(`line ${i}`)
  log.warn('the disk is slow')
  log.error('cannot write', { error: new Error('no space left'), file: 'log.1' })
  expect(target.lines).toHaveLength(253)
  const lines = log.lines()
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
  expect(log.lines()[0]?.text).toMatch(/^scheme x{4089}\[991830 characters cut\]x{4081} from \/10.0.0.1$/)
})
