import { expect, test } from 'vitest'
import { connect, type Logger, silentLogger } from '../../src/portable.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

/** A logger that collects error messages. */
function errorsTo(lines: string[]): Logger {
  return { ...silentLogger, error: (message) => void lines.push(message) }
}

test('a client that gets no session logs the connection errors once', async () => {
  const world = new VirtualWorld()
  const lines: string[] = []
  const unknown = Object.assign(new Error('getaddrinfo ENOTFOUND typo'), { code: 'ENOTFOUND' })
  const resolver = { resolve: (_host: string, done: (error: Error, addresses: string[]) => void): void => done(unknown, []) }
  const client = world.client('typo', { runtime: { ...world.runtime, resolver }, logger: errorsTo(lines) })
  void outcomeOf(client.connect())
  await world.run(4_999)
  expect(lines).toEqual([])
  await world.run(60_000)
  expect(lines).toEqual([
    expect.stringMatching(/no session after 5 seconds.*typo:2181: getaddrinfo ENOTFOUND typo .*spelt right/),
  ])
  await client.close()
  expect(world.timerCount).toBe(0)
})

test('a client that connects in time logs no error, even if it later loses the connection', async () => {
  const world = new VirtualWorld()
  const lines: string[] = []
  const client = world.client('a:2181', { logger: errorsTo(lines) })
  await Promise.all([client.connect(), world.run(10)])
  world.server('a:2181').mode = 'refuse'
  world.server('a:2181').last.breakOff()
  await world.run(60_000)
  expect(lines).toEqual([])
})

test('the error for a refused handshake lists the possible causes, including the connection limit', async () => {
  const world = new VirtualWorld()
  const server = world.server('a:2181')
  server.mode = 'stall'
  const client = outcomeOf(connect('a', { runtime: world.runtime, deadlineMs: 1_000 }))
  for (let elapsedMs = 0; elapsedMs <= 1_000; elapsedMs += 100) {
    await world.run(100)
    server.last.breakOff()
  }
  expect(client.error).toMatchObject({ code: 'TIMEOUT', message: expect.stringContaining('(maxClientCnxns)') as string })
})

test('connect waits for 30 seconds by default, or for the given deadline', async () => {
  const world = new VirtualWorld()
  for (const name of ['a:2181', 'b:2181']) world.server(name).mode = 'refuse'
  const options = { runtime: world.runtime, sessionTimeoutMs: 9_000 }
  const plain = outcomeOf(connect('a,b', options))
  const patient = outcomeOf(connect('a,b', { ...options, deadlineMs: Number.POSITIVE_INFINITY }))
  const signalled = outcomeOf(connect('a,b', { ...options, signal: new AbortController().signal }))
  const long = outcomeOf(connect('a,b', { ...options, sessionTimeoutMs: 60_000 }))
  await world.run(29_999)
  expect(plain.isSettled).toBe(false)
  await world.run(30_000)
  const reason = expect.stringMatching(
    /within 30000 ms; the last attempts: .:2181: connection refused; .:2181: connection refused/,
  )
  expect(plain.error).toMatchObject({ code: 'TIMEOUT', message: reason })
  expect([patient, signalled, long].map(({ isSettled }) => isSettled)).toEqual([false, false, false])
  await world.run(1)
  expect(long.error).toMatchObject({ code: 'TIMEOUT' })
})
