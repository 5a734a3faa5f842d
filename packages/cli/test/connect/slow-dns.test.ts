import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { DNS_PROBLEM, sendFourLetterWord, tcpConnectProblem } from '../../src/connect/four-letter-client.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }))
afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

/** Every name resolves to loopback after `delayMs`. */
function resolver(delayMs: number) {
  const dns = process.getBuiltinModule('node:dns/promises')
  const answer = (_name: string) => new Promise((resolve) => setTimeout(resolve, delayMs, [{ address: '127.0.0.1', family: 4 }]))
  return vi.spyOn(dns, 'lookup').mockImplementation(answer as typeof dns.lookup)
}

async function listen(): Promise<number> {
  const server = createServer((socket) => socket.on('error', () => {}).once('data', () => socket.end('imok')))
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

test('with a dead name server before a working one, a server is reachable, and its name is looked up once in 30 s', async () => {
  const lookup = resolver(5000)
  const port = await listen()
  const problem = tcpConnectProblem('slow.test', port)
  await vi.advanceTimersByTimeAsync(5000)
  expect(await problem).toBeNull()
  expect((await sendFourLetterWord({ host: 'slow.test', port, isSecure: false }, 'ruok')).text).toBe('imok')
  expect(lookup).toHaveBeenCalledTimes(1)

  await vi.advanceTimersByTimeAsync(30_000)
  lookup.mockRejectedValue(Object.assign(new Error('gone'), { code: 'ENOTFOUND' }))
  expect(await tcpConnectProblem('slow.test', port)).toBe('the host name cannot be resolved')
  // A quick outcome is kept only for a moment.
  await vi.advanceTimersByTimeAsync(1)
  lookup.mockResolvedValue([{ address: '127.0.0.1', family: 4 }] as never)
  expect(await tcpConnectProblem('slow.test', port)).toBeNull()
})

test('a probe needs one lookup if DNS is only a little slow', async () => {
  const lookup = resolver(400)
  const port = await listen()
  const problem = tcpConnectProblem('far.test', port)
  await vi.advanceTimersByTimeAsync(400)
  expect(await problem).toBeNull()
  expect(lookup).toHaveBeenCalledTimes(1)
})

test('a lookup that hangs is reported as such, is not repeated, and its late answer is used', async () => {
  const lookup = resolver(20_000)
  const port = await listen()
  const problem = tcpConnectProblem('hanging.test', port)
  await vi.advanceTimersByTimeAsync(11_000)
  expect([await problem, await tcpConnectProblem('hanging.test', port)]).toEqual([DNS_PROBLEM, DNS_PROBLEM])
  await vi.advanceTimersByTimeAsync(9000)
  expect(await tcpConnectProblem('hanging.test', port)).toBeNull()
  expect(lookup).toHaveBeenCalledTimes(1)
})
