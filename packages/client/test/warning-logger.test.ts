import { silentLogger } from '@tskeeper/protocol/basics'
import { expect, test, vi } from 'vitest'
import { nodeRuntime } from '../src/runtime/node-runtime.ts'
import { clientLogger, warn, warnOfIncident } from '../src/warning-logger.ts'

function clientWithDefaultLogger() {
  const emitted: string[] = []
  const time = { nowMs: 0 }
  const clock = { ...nodeRuntime().clock, monotonicMs: () => time.nowMs }
  const runtime = { ...nodeRuntime(), clock, warn: (message: string) => void emitted.push(message) }
  return { client: { runtime, logger: clientLogger(undefined, runtime) }, emitted, time }
}

test('a flood of one kind of incident is limited, and hides no other warning', () => {
  const { client, emitted } = clientWithDefaultLogger()
  for (let job = 0; job < 1_000; job++) warnOfIncident(client, 'lost claim', `job ${job}`)
  for (let round = 0; round < 3; round++) warnOfIncident(client, 'refused pin', 'no pin')
  warn('a mistake', client)
  expect(emitted).toEqual(['job 0', 'job 1', 'job 2', 'job 3', 'job 4', 'no pin', 'a mistake'].map((text) => `client: ${text}`))
})

test('an incident that recurs later is reported again, with the number of omitted ones', () => {
  const { client, emitted, time } = clientWithDefaultLogger()
  for (time.nowMs of [0, 1, 59_999, 60_000]) warnOfIncident(client, 'lost claim', 'job')
  expect(emitted).toEqual(['client: job', 'client: job (2 similar warnings were left out; a logger gets all)'])
})

test('a custom logger gets each incident with its fields', () => {
  const { client, emitted } = clientWithDefaultLogger()
  const logger = { ...silentLogger, warn: vi.fn() }
  for (let round = 0; round < 10; round++) warnOfIncident({ ...client, logger }, 'lost claim', 'job', { path: '/a' })
  expect(logger.warn.mock.calls).toEqual(Array(10).fill(['job', { path: '/a' }]))
  expect(emitted).toEqual([])
})
