import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { until } from '../../../../tests/support/waiting.ts'
import { runCommand } from '../../src/run-command.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] }))
afterEach(() => void vi.useRealTimers())

const ANSWER = '{"item":"reach","reach":null,"replaced":null}\n'

async function member(respond: (response: ServerResponse, isProbe: boolean) => void): Promise<string> {
  const server = createServer((request, response) => respond(response, request.url === '/history')).listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

test.each([
  ['before its answer', false],
  ['within its answer', true],
])('a member that stops responding %s times out, and the next one answers', async (_name, hasBegun) => {
  let isAsked = false
  const paused = await member((response, isProbe) => {
    if (hasBegun && !isProbe) response.write('{"item":')
    isAsked = true
  })
  const running = await member((response) => response.end(ANSWER))
  const environment = new FakeEnvironment()
  const code = runCommand(['history', '/a', '--admin', `${paused},${running}`], environment)
  await until(() => isAsked)
  vi.advanceTimersByTime(6000)
  expect([await code, environment.stdout]).toEqual([0, 'The logs hold no transaction.\n'])
  expect(environment.stderr).toBe(`${paused} does not answer: it was silent for 5 s\n`)
})

test('a slow member does not time out while it answers probes', async () => {
  const waiting: ServerResponse[] = []
  let probeCount = 0
  const busy = await member((response, isProbe) => {
    if (!isProbe) return void waiting.push(response)
    // The connection stays open until the command has read the reply.
    response.socket?.on('close', () => probeCount++).write('HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n')
  })
  const environment = new FakeEnvironment()
  const code = runCommand(['history', '/a', '--admin', busy], environment)
  await until(() => waiting.length > 0)
  for (let count = 1; count <= 10; count++) {
    vi.advanceTimersByTime(2000)
    await until(() => probeCount === count)
  }
  waiting[0]?.end(ANSWER)
  expect([await code, environment.stderr]).toEqual([0, ''])
})
