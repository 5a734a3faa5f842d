// An I/O thread reports its answers late. A client counts its session's timeout from such an answer, so the server must, too.

import { expect, onTestFinished, test, vi } from 'vitest'
import { ClientConnection } from '../../../src/connections/listener/client-connection.ts'
import { IoThreads } from '../../../src/connections/threads/io-threads.ts'
import { existsRequest, VirtualServer } from '../../requests/virtual-server.ts'

test('a read renews the session even if the server closes the connection before the thread has reported it', async () => {
  const server = await VirtualServer.start({ ioThreads: 1, tickTime: 500 })
  const received = vi.spyOn(ClientConnection.prototype, 'onData')
  onTestFinished(async () => {
    received.mockRestore()
    await server.stop()
  })
  const client = server.connect(9000)
  const connection = received.mock.contexts[0] as ClientConnection
  server.advance(2500)
  // No turn follows, so only the thread can have answered.
  client.send(existsRequest(1, '/'))
  expect(client.takeReplies().map(({ xid }) => xid)).toEqual([1])
  connection.refuse('the server is short of memory')
  server.settle()
  server.advance(8900)
  expect(server.metric('global_sessions')).toBe(1)
  server.advance(1100)
  expect(server.metric('global_sessions')).toBe(0)
})

test('a read renews the session even if the main thread wakes from a pause before the thread that has answered it', async () => {
  const server = await VirtualServer.start({ ioThreads: 1, tickTime: 500 })
  onTestFinished(() => server.stop())
  const client = server.connect(9000)
  server.advance(2500)
  // The thread's timer for its report does not fire.
  const after = vi.spyOn(server.time, 'after').mockImplementationOnce(() => ({ cancel: () => {} }))
  client.send(existsRequest(1, '/'))
  expect(client.takeReplies().map(({ xid }) => xid)).toEqual([1])
  expect(after).toHaveBeenCalledOnce()
  server.advance(8900)
  expect(server.metric('global_sessions')).toBe(1)
  server.advance(10_000)
  expect(server.metric('global_sessions')).toBe(0)
})

test('each request for reports is answered in order, after the reads that preceded it', async () => {
  const served = vi.spyOn(IoThreads.prototype, 'serve')
  const server = await VirtualServer.start({ ioThreads: 1 })
  onTestFinished(async () => {
    served.mockRestore()
    await server.stop()
  })
  const threads = served.mock.contexts[0] as IoThreads
  const client = server.connect()
  const reported = vi.spyOn(threads['deps'], 'onTotals')
  client.send(existsRequest(1, '/'))
  const sampling = threads.samplePaths(() => {})
  const counts: number[] = []
  threads.afterReports(() => counts.push(reported.mock.calls.length))
  server.settle()
  await sampling
  expect(counts).toEqual([2])
})

test('a report without reads leaves the sizes of replies alone', async () => {
  const server = await VirtualServer.start({ ioThreads: 2, tickTime: 500 })
  onTestFinished(() => server.stop())
  server.connect(1000).send(existsRequest(1, '/'))
  // The expiry of the session asks both threads for a report.
  server.advance(2000)
  expect(server.metric('global_sessions')).toBe(0)
  expect(server.metric('min_client_response_size')).toBe(84)
  expect(server.metric('last_client_response_size')).toBe(84)
})
