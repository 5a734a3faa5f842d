// The session of a client whose replies back up, or whose requests arrive slowly.

import { Op } from '@tskeeper/protocol/server'
import { describe, expect, onTestFinished, test } from 'vitest'
import { bareRequest, createRequest, readRequest, setDataRequest, VirtualServer } from './virtual-server.ts'

const TIMEOUT_MS = 3000
const PING_XID = -2
const PING = bareRequest(PING_XID, Op.ping)
const LARGE = new Uint8Array(300_000)

const get = (path: string, isWatched = false) => readRequest(1, Op.getData, path, isWatched)
const many = (count: number, request: Uint8Array) => Array.from({ length: count }, () => request)
const WRITE = setDataRequest(2, '/other')
const write = (bytes: number) => setDataRequest(3, '/other', new Uint8Array(bytes))

type Load = [name: string, requests: Uint8Array[], settings: Record<string, number>]

const READS: Load[] = [
  ['one small reply', [get('/small')], {}],
  ['one large reply', [get('/large')], {}],
  ['a burst of reads', many(800, get('/small')), {}],
  ['a burst of reads with watches', many(800, get('/small', true)), {}],
]
/** Requests that take up to `jute.maxbuffer` together. */
const UPLOADS: [name: string, requests: Uint8Array[]][] = [
  ['a write of 100 KB', [write(100_000)]],
  ['a write of nearly 1 MiB', [write(1_048_000)]],
  ['20 writes of 50 KB', many(20, write(50_000))],
  ['150 reads and a write of 900 KB', [...many(150, get('/other')), write(900_000)]],
  ['2,000 short reads', many(2000, get('/other'))],
]
/** Each of these makes the server pause the socket for a reason of its own. */
const HELD: Load[] = [
  ['a write behind many reads', [WRITE, ...many(800, get('/small')), WRITE], {}],
  ['a write behind large reads', [WRITE, ...many(40, get('/large')), WRITE], {}],
  ['globalOutstandingLimit', many(8, WRITE), { globalOutstandingLimit: 2 }],
  ['requestThrottleLimit', many(8, WRITE), { requestThrottleLimit: 1 }],
]

describe.each([{}, { ioThreads: 1 }])('with %o', (threads) => {
  async function start(settings = {}) {
    const server = await VirtualServer.start({ tickTime: 500, ...threads, ...settings })
    onTestFinished(() => server.stop())
    const client = server.connect(TIMEOUT_MS)
    client.send(createRequest(1, '/large', LARGE), createRequest(2, '/small', new Uint8Array(1000)), createRequest(3, '/other'))
    server.settle()
    client.takeBytes()
    client.isReading = false
    /** Lets this many timeouts pass, and acts three times in each. */
    const pass = (timeouts: number, act = () => {}) => {
      for (let count = 0; count < 3 * timeouts; count++) {
        act()
        server.settle()
        server.advance(TIMEOUT_MS / 3)
      }
    }
    const isExpired = () => server.metric('stale_sessions_expired') > 0
    return { server, client, pass, isExpired }
  }

  test.each([...READS, ...HELD])('pings keep a session alive, and are answered later: %s', async (_, requests, settings) => {
    const { server, client, pass, isExpired } = await start(settings)
    client.send(...requests)
    pass(12, () => client.send(PING))
    expect([isExpired(), client.isClosed]).toEqual([false, false])
    client.startReading()
    server.settle()
    const xids = [...requests, ...many(36, PING)].map((request) => Buffer.from(request).readInt32BE())
    expect(client.takeReplies().map(({ xid }) => xid)).toEqual(xids)
  })

  test.each([...READS, ...HELD])('unread replies do not keep a silent client alive: %s', async (_, requests, settings) => {
    const { client, pass, isExpired } = await start(settings)
    client.send(...requests)
    pass(2)
    expect(isExpired()).toBe(true)
  })

  describe.each(READS)('behind %s', (_, reads) => {
    test.each(UPLOADS)('%s hides no pings', async (_name, uploads) => {
      const { server, client, pass, isExpired } = await start()
      client.send(...reads)
      server.settle()
      client.send(...uploads)
      pass(10, () => client.send(PING))
      expect([isExpired(), client.isClosed]).toEqual([false, false])
      client.startReading()
      server.settle()
      expect(client.takeReplies()).toHaveLength(reads.length + uploads.length + 30)
    })
  })

  test('a large write hides no pings behind a list that the server builds in steps', async () => {
    const { server, client, pass, isExpired } = await start()
    client.startReading()
    client.send(...Array.from({ length: 12_000 }, (_, index) => createRequest(1, `/other/a-long-name-${index}`)))
    server.settle()
    client.isReading = false
    client.send(readRequest(1, Op.getChildren, '/other', true), write(100_000))
    pass(4, () => client.send(PING))
    expect([isExpired(), client.isClosed]).toEqual([false, false])
  })

  test.each(HELD)('unread replies do not end the wait for a stalled disk: %s', async (_, requests, settings) => {
    const { server, client, pass, isExpired } = await start(settings)
    server.isDiskHeld = true
    client.send(...many(150, get('/small', true)), ...requests)
    pass(7, () => client.send(PING))
    expect([isExpired(), client.isClosed]).toEqual([false, false])
  })

  test.each([0, 1])('taking replies keeps a session alive whose pings are unread, with %i writes ahead', async (writeCount) => {
    const { server, client, pass, isExpired } = await start()
    client.send(...many(writeCount, WRITE), ...many(20, get('/large')))
    server.settle()
    client.send(...many(2, write(600_000)))
    pass(4, () => {
      client.send(PING)
      client.handler.onDrain()
    })
    expect([isExpired(), client.isClosed]).toEqual([false, false])
    pass(2)
    expect(isExpired()).toBe(true)
  })

  test('a client that only reads events expires, even with half a request in the input', async () => {
    const { server, client, pass, isExpired } = await start()
    const writer = server.connect()
    const paths = Array.from({ length: 6 }, (_, index) => `/n${index}`)
    client.send(...paths.map((path) => readRequest(1, Op.exists, path, true)))
    client.deliver(new Uint8Array(2))
    pass(2, () => {
      client.startReading()
      client.isReading = false
      writer.send(createRequest(1, paths.pop() ?? ''))
    })
    expect(isExpired()).toBe(true)
  })

  test.each([
    [2048, 64 + 1024],
    [256, 1000 / 4],
    [32, 64],
  ])(
    'of requests of %i bytes, the server takes %i KiB from a client that does not read, and then expires it',
    async (bytes, taken) => {
      const { server, client, pass, isExpired } = await start()
      client.send(get('/large'))
      server.settle()
      let kibibytes = 0
      for (; client.isRead && kibibytes < 2000; kibibytes += 2) {
        client.send(...many(2048 / bytes, get('/'.padEnd(bytes - 17, 'x'))))
        server.settle()
      }
      expect([kibibytes, client.takeReplies().length]).toEqual([taken, 1])
      pass(2, () => client.send(PING))
      expect(isExpired()).toBe(true)
    },
  )

  test('a request that arrives slowly keeps its session alive until its bytes stop', async () => {
    const { server, client, pass, isExpired } = await start()
    client.deliver(Uint8Array.of(0, 8, 0, 0))
    pass(12, () => client.deliver(new Uint8Array(10_000)))
    expect([isExpired(), client.isClosed]).toEqual([false, false])
    expect(server.ask('cons')).toContain('recved=4,sent=4')
    pass(1)
    expect(isExpired()).toBe(true)
  })

  test('a client that closes its side behind unread replies still gets all of them', async () => {
    const { server, client } = await start()
    client.send(get('/large'))
    client.send(WRITE, PING)
    client.handler.onEnd()
    server.settle()
    client.startReading()
    server.settle()
    expect([client.takeReplies().map(({ xid }) => xid), client.isClosed]).toEqual([[1, 2, PING_XID], true])
  })
})
