// The memory that clients make a server hold, measured by a fake meter. The limit is 400 MiB, of which the data may use 340.

import { TransactionPreparer } from '@tskeeper/core'
import {
  type Acl,
  ByteWriter,
  CreateMode,
  ErrorCode,
  OPEN_ACL,
  Op,
  writeAuthPacket,
  writeCreateRequest,
  writeDeleteRequest,
  writeMultiRequest,
  writeSetAclRequest,
} from '@tskeeper/protocol/server'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { fakeMemoryMeter, MIB } from '../fake-memory.ts'
import { bareRequest, setDataRequest, type VirtualClient, VirtualServer } from './virtual-server.ts'

const MEGABYTE = 1_000_000
const UNFINISHED = Buffer.concat([Buffer.of(0, 15, 0, 0), Buffer.alloc(900_000)])
/** Ways to make the server hold 1 MiB. */
const HOLDING = [
  ['unread data', (client: VirtualClient) => client.send(pathRequest(Op.getData, '/big'))],
  ['unfinished requests', (client: VirtualClient) => client.deliver(UNFINISHED)],
] as const

let usedMib = 0
let server: VirtualServer
let writer: VirtualClient

async function start(settings: Readonly<Record<string, number>> = {}): Promise<void> {
  usedMib = 100
  server = await VirtualServer.start(
    // So that a session may own nodes with long names.
    { 'closeSessionTxn.enabled': 'false', ...settings },
    0,
    undefined,
    fakeMemoryMeter(() => usedMib * MIB),
  )
  writer = server.connect()
  create('/big', new Uint8Array(MEGABYTE))
}

beforeEach(() => start())

afterEach(() => server.stop())

function request(op: number, write: (out: ByteWriter) => void): Uint8Array {
  const out = new ByteWriter()
  out.writeBytes(bareRequest(1, op))
  write(out)
  return out.toBytes()
}

function pathRequest(op: number, path: string, isWatched = false): Uint8Array {
  return request(op, (out) => {
    out.writeString(path)
    out.writeBoolean(isWatched)
  })
}

function multiRead(megabytes: number): Uint8Array {
  const ops = Array.from({ length: megabytes }, () => ({ op: Op.getData, request: { path: '/big', watch: false } }))
  return request(Op.multiRead, (out) => writeMultiRequest(out, ops))
}

function create(path: string, data: Uint8Array | null, flags: number = CreateMode.persistent): void {
  expect(
    ask(
      writer,
      request(Op.create, (out) => writeCreateRequest(out, { path, data, acl: OPEN_ACL, flags })),
    ),
  ).toBe(ErrorCode.OK)
}

function ask(client: VirtualClient, frame: Uint8Array): number | undefined {
  client.send(frame)
  server.settle()
  return client.takeReplies()[0]?.err
}

function askWithoutReading(frame: Uint8Array): VirtualClient {
  const client = server.connect()
  client.isReading = false
  client.send(frame)
  server.settle()
  return client
}

test('the connection with the oldest unread multiRead is closed to free memory for a client that reads', () => {
  // 40 MiB are free, so buffers may take 70.
  usedMib = 300
  const slow = [askWithoutReading(multiRead(30)), askWithoutReading(multiRead(30))]
  expect(slow.map(({ isClosed }) => isClosed)).toEqual([false, false])
  expect(ask(server.connect(), multiRead(30))).toBe(ErrorCode.OK)
  expect(slow.map(({ isClosed }) => isClosed)).toEqual([true, false])
  expect(server.logger.text('warn')).toMatch(/Closing .*unread replies.*it uses 300 of 400 MiB \(memoryLimit\)/)
})

test('replies that have been read no longer count', () => {
  usedMib = 300
  const clients = Array.from({ length: 5 }, () => {
    const client = askWithoutReading(multiRead(30))
    client.startReading()
    return client
  })
  expect(clients.map((client) => client.takeReplies()[0]?.err)).toEqual(clients.map(() => ErrorCode.OK))
  expect(clients.filter(({ isClosed }) => isClosed)).toEqual([])
})

test('a reply that is too large for the free memory gets an error, and the connection stays open', () => {
  usedMib = 340
  const client = server.connect()
  expect([ask(client, multiRead(50)), ask(client, multiRead(20))]).toEqual([ErrorCode.SYSTEM_ERROR, ErrorCode.OK])
  expect(server.logger.text('warn')).toMatch(/no memory for a reply of \d+ bytes or more .*\(memoryLimit\)/)
})

test('a multiRead gets an error if a write would force it to answer more parts early than memory allows', () => {
  usedMib = 371
  const client = server.connect()
  client.send(multiRead(60))
  writer.send(setDataRequest(2, '/big'))
  server.settle()
  expect(client.takeReplies()[0]?.err).toBe(ErrorCode.SYSTEM_ERROR)
  expect(Number(/a reply of (\d+) bytes/.exec(server.logger.text('warn'))?.[1])).toBeLessThan(16 * MEGABYTE)
})

test.each(HOLDING)('many connections with %s stay within the memory limit for buffers', (_, act) => {
  usedMib = 399
  const clients = Array.from({ length: 50 }, () => {
    const client = server.connect(20_000)
    client.isReading = false
    act(client)
    server.advance(250)
    return client
  })
  // Each connection holds 1 MiB. The limit is 8 MiB, and the guard checks after every 4 MiB.
  expect(clients.filter(({ isClosed }) => !isClosed).length).toBeLessThanOrEqual(13)
  expect(clients.at(-1)?.isClosed).toBe(false)
})

test('new connections get no memory until the closed ones have released theirs', () => {
  usedMib = 399
  const getData = (): VirtualClient => askWithoutReading(pathRequest(Op.getData, '/big'))
  const clients = Array.from({ length: 50 }, getData)
  expect(clients.filter((client) => client.takeBytes().length > 0).length).toBeLessThan(16)
  server.advance(250)
  expect(getData().takeReplies()[0]?.err).toBe(ErrorCode.OK)
})

test('a list of long names is accounted for, and counts once however many clients wait for it', () => {
  for (let count = 0; count < 400; count++) create(`/big/${count}`.padEnd(50_001, 'x'), null, CreateMode.ephemeral)
  usedMib = 340
  const clients = Array.from({ length: 4 }, () => askWithoutReading(pathRequest(Op.getChildren, '/big')))
  for (const client of clients) client.startReading()
  expect(clients.map((client) => client.takeBytes().length)).toEqual(clients.map(() => 24 + 20 * MEGABYTE))
  usedMib = 399
  expect(ask(writer, pathRequest(Op.getChildren, '/big'))).toBe(ErrorCode.SYSTEM_ERROR)
  expect(
    ask(
      writer,
      request(Op.getEphemerals, (out) => out.writeString('/')),
    ),
  ).toBe(ErrorCode.SYSTEM_ERROR)
})

test('a long list of ephemeral nodes is built in chunks, never in one large buffer', () => {
  for (let count = 0; count < 60; count++) create(`/big/${count}`.padEnd(50_000, 'x'), null, CreateMode.ephemeral)
  const ensure = vi.spyOn(ByteWriter.prototype, 'ensure')
  onTestFinished(() => ensure.mockRestore())
  writer.send(request(Op.getEphemerals, (out) => out.writeString('/')))
  server.settle()
  expect(Math.max(...ensure.mock.contexts.map((out) => (out as ByteWriter).bytes.length))).toBeLessThanOrEqual(MIB)
  expect(writer.takeBytes().length).toBe(24 + 60 * 50_004)
})

test('the connection with the most watches is closed when memory runs out, and not before', () => {
  const watch = (client: VirtualClient, from: number, to: number): void => {
    for (let at = from; at < to; at++) ask(client, pathRequest(Op.exists, `/${at}`.padEnd(MEGABYTE, 'x'), true))
  }
  const greedy = server.connect()
  const modest = server.connect()
  usedMib = 360
  watch(greedy, 0, 10)
  expect(greedy.isClosed).toBe(false)
  usedMib = 371
  watch(modest, 0, 2)
  expect([greedy.isClosed, modest.isClosed]).toEqual([true, false])
  expect(server.logger.text('warn')).toMatch(/Closing .*its watches take \d+ KiB.*\(memoryLimit\)/)
})

test.each(HOLDING)('%s count against the memory limit in an I/O thread too', async (_, act) => {
  await server.stop()
  await start({ ioThreads: 1 })
  usedMib = 399
  const clients = Array.from({ length: 30 }, () => {
    const client = server.connect(20_000)
    client.isReading = false
    act(client)
    server.settle()
    server.advance(250)
    return client
  })
  expect(clients.filter(({ isClosed }) => !isClosed).length).toBeLessThanOrEqual(13)
  expect(clients.at(-1)?.isClosed).toBe(false)
})

function createWithAcl(path: string, acl: readonly Acl[]): Uint8Array {
  return request(Op.create, (out) => writeCreateRequest(out, { path, data: null, acl, flags: CreateMode.persistent }))
}

function codesOf(...requests: Uint8Array[]): number[] {
  writer.send(...requests)
  server.settle()
  return writer.takeReplies().map(({ err }) => err)
}

test('new ACLs are refused when they fill a third of the heap, and accepted again after a delete', () => {
  // This takes about 4 of the 10 MiB.
  const aclOf = (hash: string): Acl[] => [
    ...OPEN_ACL,
    ...Array.from({ length: 22_000 }, (_, user) => ({ perms: 1, scheme: 'digest', id: `user${user}:${hash}` })),
  ]
  const setAcl = request(Op.setACL, (out) => writeSetAclRequest(out, { path: '/big', acl: aclOf('c'), version: -1 }))
  expect(codesOf(createWithAcl('/a', aclOf('a')), createWithAcl('/b', aclOf('b')))).toEqual([ErrorCode.OK, ErrorCode.OK])
  expect(codesOf(createWithAcl('/c', aclOf('c')), setAcl)).toEqual([ErrorCode.SYSTEM_ERROR, ErrorCode.SYSTEM_ERROR])
  expect(server.logger.text('error')).toContain('refuses new ACLs, since ACLs have reached their limit of 10 MiB')
  expect(codesOf(createWithAcl('/same', aclOf('a')))).toEqual([ErrorCode.OK])
  const deletion = request(Op.delete, (out) => writeDeleteRequest(out, { path: '/b', version: -1 }))
  expect(codesOf(deletion)).toEqual([ErrorCode.OK])
  expect(codesOf(setAcl)).toEqual([ErrorCode.OK])
})

test('short requests whose ACLs expand to long ones are prepared a few at a time', () => {
  const logins = Array.from({ length: 500 }, (_, user) =>
    request(Op.auth, (out) => writeAuthPacket(out, { type: 0, scheme: 'digest', auth: Buffer.from(`user${user}:password`) })),
  )
  codesOf(...logins)
  const acl = Array.from({ length: 31 }, (_, index) => ({ perms: index + 1, scheme: 'auth', id: '' }))
  const prepare = vi.spyOn(TransactionPreparer.prototype, 'prepare')
  onTestFinished(() => prepare.mockRestore())
  server.isDiskHeld = true
  expect(codesOf(...Array.from({ length: 10 }, (_, index) => createWithAcl(`/n${index}`, acl)))).toEqual([])
  expect(prepare).toHaveBeenCalledTimes(3)
  server.isDiskHeld = false
  expect(codesOf()).toEqual(Array(10).fill(ErrorCode.OK))
})
