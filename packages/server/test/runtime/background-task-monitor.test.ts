import { expect, test } from 'vitest'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { BackgroundTaskMonitor } from '../../src/runtime/background-task-monitor.ts'

test('a job counts as failed until it succeeds, and only changes are logged', () => {
  const jobs = new BackgroundTaskMonitor()
  const logger = new RecordingLogger()
  jobs.succeeded('purge', logger)
  for (const problem of ['no room', 'no room', 'read-only']) jobs.failed('snapshot', logger, problem)
  jobs.failed('purge', logger, 'no descriptor')
  jobs.succeeded('purge', logger)
  expect([...jobs.failures]).toEqual([['snapshot', 'read-only']])
  expect(logger.lines).toEqual([
    'error no room',
    'error read-only',
    'error no descriptor',
    'info The background task "purge" works again',
  ])
})

test('a watched job counts as failed while it has a problem', () => {
  const jobs = new BackgroundTaskMonitor()
  const source: { problem: string | null } = { problem: 'no room' }
  jobs.monitor('audit log', source)
  expect([...jobs.failures]).toEqual([['audit log', 'no room']])
  source.problem = null
  expect(jobs.failures.size).toBe(0)
})
