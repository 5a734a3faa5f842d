import { expect, test } from 'vitest'
import { asError, messageOf } from '../src/callback-errors.ts'
import { isZooKeeperError, type LogFields, silentLogger, whenAborted } from '../src/portable.ts'
import { loggerOf } from '../src/warning-logger.ts'
import { VirtualWorld } from './virtual-world.ts'

function fail(): never {
  throw new Error('broken')
}

test.each([
  ['throws', fail],
  ['rejects', () => Promise.reject(new Error('broken'))],
])('a client whose logger and listener always %s reconnects, and warns once for each message', async (_, log: () => unknown) => {
  const world = new VirtualWorld()
  const warnings: string[] = []
  const client = world.client('a:2181', {
    logger: { trace: log, debug: log, info: log, warn: log, error: log },
    runtime: { ...world.runtime, warn: (message) => void warnings.push(message) },
  })
  client.on('state', log)
  await Promise.all([client.connect(), world.run(10)])
  world.server('a:2181').last.breakOff()
  await world.run(3_000)
  expect([client.state, world.server('a:2181').attempts.length]).toEqual(['connected', 2])
  expect(warnings.filter((text) => text.includes('"connected"'))).toEqual(['client: the logger failed to write "connected"'])
})

test('a logger that fails on a circular error gets the error as text', () => {
  const lines: string[] = []
  const error = (message: string, fields?: LogFields): void => void lines.push(JSON.stringify({ message, ...fields }))
  const circular = new Error('round')
  Object.assign(circular, { self: circular })
  const logger = { ...silentLogger, error }
  const client = new VirtualWorld().client('a:2181', { logger })
  expect(client.logger).toBe(logger)
  loggerOf(client).error('failed', { error: circular })
  expect(lines).toEqual(['{"message":"failed","error":"round"}'])
})

test('thrown values that cannot be inspected are described and logged', () => {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  const world = new VirtualWorld()
  const warnings: string[] = []
  const warn = (message: string, cause: unknown): void => void warnings.push(`${message}: ${String(cause)}`)
  const { logger } = world.client('a:2181', { runtime: { ...world.runtime, warn } })
  for (const error of [proxy, Object.create(null), Object.defineProperty(new Error('hidden'), 'message', { get: fail })]) {
    expect([messageOf(asError(error)), isZooKeeperError(error)]).toEqual(['a value that has no text', false])
    logger.error('failed', { error })
    expect(warnings.splice(0)).toEqual(['client: failed: null'])
  }
})

test('a callback that throws does not keep the others of its signal from running', () => {
  const controller = new AbortController()
  const calls: string[] = []
  whenAborted(controller.signal, fail)
  whenAborted(controller.signal, () => void calls.push('second'))
  controller.abort()
  expect(calls).toEqual(['second'])
})

test('a client goes on after a failed attempt whose error is its own cause', async () => {
  const world = new VirtualWorld()
  const client = world.client()
  const server = world.server('a:2181')
  server.mode = 'silent'
  const connecting = client.connect()
  await world.run(10)
  server.mode = 'accept'
  const error = new Error('round')
  server.last.breakOff(Object.assign(error, { cause: error }))
  await Promise.all([connecting, world.run(3_000)])
  expect(client.state).toBe('connected')
})
