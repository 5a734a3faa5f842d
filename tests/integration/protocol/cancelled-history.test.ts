// Tests that a history query ends when its caller disconnects. A disconnect sends only a FIN, as a half-close does.

import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { tcpRequest } from '../../../packages/server/src/admin/console/tcp-request.ts'
import { nodeRuntime } from '../../../packages/server/src/runtime/node/node-runtime.ts'
import type { Threads } from '../../../packages/server/src/runtime/threads.ts'
import { inlineHistory } from '../../support/inline-history.ts'
import { until } from '../../support/waiting.ts'
import { ADMIN } from '../admin-properties.ts'
import { HOST, ServerFixture } from '../server-fixture.ts'

const QUERY = `/history?question=${encodeURIComponent(JSON.stringify({ ask: 'story', path: '/' }))}`

/** Queries that search in silence until they are stopped or released. */
class SlowQueries implements Threads {
  readonly running = new Set<() => void>()

  start(...[module, command, data, on]: Parameters<Threads['start']>): ReturnType<Threads['start']> {
    let thread: ReturnType<Threads['start']> | null = null
    const release = (): void => {
      thread = inlineHistory.start(module, command, data, on)
    }
    this.running.add(release)
    return { post: (message) => thread?.post(message), stop: () => this.running.delete(release) && on.end(null) }
  }
}

function portOf(server: ServerFixture): number {
  return Number(new URL(server.adminUrl).port)
}

function send(server: ServerFixture, target: string): Socket {
  const socket = connect(portOf(server), HOST)
  socket.write(`GET ${target} HTTP/1.0\r\nHost: ${HOST}\r\nAuthorization: ip\r\n\r\n`)
  return socket
}

/** Resolves when the query has its place in the queue. All bytes have been read then, so closing sends no reset. */
async function enqueue(server: ServerFixture): Promise<Socket> {
  const socket = send(server, QUERY)
  expect(String(await new Promise((resolve) => socket.once('data', resolve)))).toMatch(/^HTTP\/1.1 200/)
  return socket
}

test('cancelled queries leave the queue, whether they run or wait', async () => {
  const threads = new SlowQueries()
  await using server = await ServerFixture.start(ADMIN, { runtime: { threads } })
  const sockets: Socket[] = []
  while (sockets.length < 8) sockets.push(await enqueue(server))
  const status = async (): Promise<number> => {
    const response = await fetch(server.adminUrl + QUERY, { headers: { Authorization: 'ip' } })
    await response.body?.cancel()
    return response.status
  }
  expect(await status()).toBe(429)
  for (const socket of sockets.splice(1)) socket.destroy()
  await until(async () => (await status()) === 200, 'the queue has room')
  await until(() => threads.running.size === 1, 'the first query runs')
  sockets[0]?.destroy()
  await until(() => threads.running.size === 0, 'no query runs')
})

test('a client that only half-closes gets its answer', async () => {
  const threads = new SlowQueries()
  await using server = await ServerFixture.start(ADMIN, { runtime: { threads } })
  const socket = (await enqueue(server)).pause().end()
  await until(
    () => threads.running.size === 1 && socket.read(0) === null && socket.readableLength > 1,
    'the server has probed twice',
  )
  for (const release of threads.running) release()
  const lines = (await text(socket)).trim().split('\n')
  expect(lines.map((line): unknown => JSON.parse(line)).at(-1)).toMatchObject({ item: 'story' })
})

test('a query of the console stops when its caller gives up, as a closed tab or another member does', async () => {
  const threads = new SlowQueries()
  await using server = await ServerFixture.start({ ...ADMIN, 'console.password': 'secret' }, { runtime: { threads } })
  const signIn = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: '{"password":"secret"}' }
  const [cookie] = (await fetch(`${server.adminUrl}/console/api/sign-in`, signIn)).headers.get('set-cookie')?.split(';') ?? []
  const request = `GET /console/api/story?path=/ HTTP/1.0\r\nHost: ${HOST}:${portOf(server)}\r\nCookie: ${cookie}\r\n\r\n`
  const caller = new AbortController()
  const limits = { timeoutMs: 600_000, replyBytesMax: 1000, ended: caller.signal }
  const answer = tcpRequest(nodeRuntime(), { host: HOST, port: portOf(server) }, request, limits)
  await until(() => threads.running.size === 1, 'the query runs')
  caller.abort()
  await expect(answer).rejects.toThrow('cancelled')
  await until(() => threads.running.size === 0, 'no query runs')
})
