// Tests a session that moves to this follower while its requests through another server are in flight. The test plays a leader
// that behaves like Apache's: it answers a revalidation at once, and turns a request through the session's old server into an
// error transaction.

import { ByteReader, ByteWriter, ErrorCode, Op, QuorumPacketType, RESUMPTION_CXID, Xid } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { create, exists, RawClient, type Request, sync } from '../raw-client.ts'
import { EPOCH, FakePeers, lead, type PeerLink, transaction } from './fake-peers.ts'

const SESSION_ID = 0x100000000000077n
const SERVER_ID = 3
/** By this time everything that was sent has arrived. */
const ARRIVAL_MS = 5

/** The requests that a follower has forwarded for its clients: the operation and the client's number of the request. */
function requestsOf(link: PeerLink): (readonly [op: number, cxid: number])[] {
  return link.received
    .filter(({ type }) => type === QuorumPacketType.request)
    .map(({ data }) => {
      const reader = new ByteReader(data)
      reader.readLong()
      const cxid = reader.readInt()
      return [reader.readInt(), cxid] as const
    })
}

function validity(isValid: boolean): Uint8Array {
  const out = new ByteWriter(9)
  out.writeLong(SESSION_ID)
  out.writeBoolean(isValid)
  return out.toBytes()
}

/** The session's request `cxid` creates a node. */
function created(zxid: number, cxid: number, path: string): Uint8Array {
  const record = (out: ByteWriter): void => {
    out.writeString(path)
    out.writeBuffer(null)
    out.writeInt(1)
    out.writeInt(31)
    out.writeString('world')
    out.writeString('anyone')
    out.writeBoolean(false)
    out.writeInt(1)
  }
  return transaction(zxid, Op.create, record, SESSION_ID, cxid)
}

/** The session's request `cxid` came through a server that the session has left. */
function moved(zxid: number, cxid: number): Uint8Array {
  return transaction(zxid, Op.error, (out) => out.writeInt(ErrorCode.SESSION_MOVED), SESSION_ID, cxid)
}

class Setting {
  readonly peers: FakePeers
  readonly link: PeerLink
  private lastZxid = EPOCH

  private constructor(peers: FakePeers, link: PeerLink) {
    this.peers = peers
    this.link = link
  }

  static async start(): Promise<Setting> {
    const peers = new FakePeers()
    const link = await lead(peers, 1)
    await peers.until(() => link.has(QuorumPacketType.ack))
    link.send([QuorumPacketType.upToDate, -1])
    await peers.until(() => peers.says('FOLLOWING in epoch'))
    return new Setting(peers, link)
  }

  /** The leader commits the transactions. */
  commit(...makers: readonly ((zxid: number) => Uint8Array)[]): void {
    for (const make of makers) {
      const zxid = ++this.lastZxid
      this.link.send([QuorumPacketType.proposal, zxid, make(zxid)], [QuorumPacketType.commit, zxid])
    }
  }

  replyToSync(): void {
    this.link.send([QuorumPacketType.sync, 0])
  }

  /** A client resumes its session here. The leader has confirmed that the session is alive. */
  async takeUp(): Promise<RawClient> {
    const { peers, link } = this
    const client = new RawClient(peers.network, peers.peer(1), SERVER_ID, SESSION_ID, [])
    await peers.until(() => link.has(QuorumPacketType.revalidate))
    link.send([QuorumPacketType.revalidate, -1, validity(true)])
    await peers.pass(ARRIVAL_MS)
    return client
  }

  /** Like `takeUp`, for a session that has no requests in flight. */
  async takeUpInTime(): Promise<RawClient> {
    const client = await this.takeUp()
    this.replyToSync()
    await this.peers.until(() => client.sessionId === SESSION_ID)
    return client
  }

  async arrive(...requests: readonly Request[]): Promise<RawClient> {
    const client = await this.takeUpInTime()
    client.send(...requests)
    await this.peers.until(() => requestsOf(this.link).length === 1 + requests.length)
    return client
  }
}

test('the reply to a request that was in flight when its session moved here is never sent to the new connection', async () => {
  const setting = await Setting.start()
  const { peers, link } = setting
  const client = await setting.takeUp()
  expect(requestsOf(link)).toEqual([[Op.sync, Xid.ping]])
  expect(client.sessionId).toBeNull()

  setting.commit((zxid) => created(zxid, 1, '/old'))
  await peers.pass(ARRIVAL_MS)
  expect(client.sessionId).toBeNull()
  setting.replyToSync()
  await peers.until(() => client.sessionId === SESSION_ID)

  client.send(create(1, '/new'), exists(2, '/old'))
  await peers.pass(ARRIVAL_MS)
  setting.commit((zxid) => created(zxid, 1, '/new'))
  await peers.until(() => client.replies.length === 2)
  expect(client.replies).toEqual([
    { xid: 1, err: ErrorCode.OK, path: '/new' },
    { xid: 2, err: ErrorCode.OK, path: null },
  ])
})

test('a forwarded sync has an xid that no transaction has, not even a createSession', async () => {
  const setting = await Setting.start()
  const client = await setting.takeUpInTime()
  client.send(sync(1), create(2, '/a'), sync(3))
  await setting.peers.until(() => requestsOf(setting.link).length === 4)
  expect(requestsOf(setting.link)).toEqual([
    [Op.sync, Xid.ping],
    [Op.sync, Xid.ping],
    [Op.create, 2],
    [Op.sync, Xid.ping],
  ])
})

test('an expired session is refused at once, and the later reply to its sync has no effect', async () => {
  const { peers, link } = await Setting.start()
  const client = new RawClient(peers.network, peers.peer(1), SERVER_ID, SESSION_ID, [])
  await peers.until(() => requestsOf(link).length === 1)
  link.send([QuorumPacketType.revalidate, -1, validity(false)])
  await peers.until(() => client.isClosed)
  expect(client.sessionId).toBe(0n)
  link.send([QuorumPacketType.sync, 0])
  await peers.pass(ARRIVAL_MS)
  expect(link.isClosed).toBe(false)
  expect(peers.says('a sync that nobody waits for')).toBe(false)
})

test("a late request through the session's old server does not close its new connection", async () => {
  const setting = await Setting.start()
  const { peers } = setting
  const client = await setting.arrive(create(1, '/a'), create(2, '/b'))
  setting.commit(
    (zxid) => moved(zxid, 1),
    (zxid) => moved(zxid, 2),
    (zxid) => created(zxid, 1, '/a'),
    (zxid) => created(zxid, 2, '/b'),
  )
  await peers.until(() => client.replies.length === 2)
  expect(client.replies.map(({ xid, path }) => [xid, path])).toEqual([
    [1, '/a'],
    [2, '/b'],
  ])
  setting.replyToSync()
  await peers.pass(ARRIVAL_MS)
  expect(client.isClosed).toBe(false)
  expect(peers.says('a sync that nobody waits for')).toBe(false)
})

test('a connection whose session has moved away is closed once the leader has answered all its requests', async () => {
  const setting = await Setting.start()
  const { peers, link } = setting
  const client = await setting.arrive(create(1, '/a'))
  setting.commit((zxid) => moved(zxid, 1))
  await peers.until(() => requestsOf(link).length === 3)
  expect(requestsOf(link).at(-1)?.[0]).toBe(Op.sync)
  expect(client.isClosed).toBe(false)
  setting.replyToSync()
  await peers.until(() => client.isClosed)
  expect(client.replies).toEqual([])
})

test('a later reply from the leader shows that the session of an earlier request has moved', async () => {
  const setting = await Setting.start()
  const { peers, link } = setting
  const client = await setting.arrive(create(1, '/a'))
  const other = new RawClient(peers.network, peers.peer(1), SERVER_ID, 0n, [])
  await peers.until(() => requestsOf(link).length === 3)
  const sessionId = sessionOf(link)
  setting.commit((zxid) => moved(zxid, 1))
  await peers.pass(ARRIVAL_MS)
  expect(client.isClosed).toBe(false)

  setting.commit((zxid) => transaction(zxid, Op.createSession, (out) => out.writeInt(2000), sessionId, 0))
  await peers.until(() => client.isClosed && other.sessionId === sessionId)
})

test.for([1, 2])('a connection opens only if its own resumption is the last of %i', async (count) => {
  const setting = await Setting.start()
  const { peers, link } = setting
  const client = new RawClient(peers.network, peers.peer(1), SERVER_ID, SESSION_ID, [])
  await peers.until(() => link.has(QuorumPacketType.revalidate))
  for (let i = 0; i < count; i++)
    setting.commit((zxid) => transaction(zxid, Op.createSession, (out) => out.writeInt(2000), SESSION_ID, RESUMPTION_CXID))
  const answer = new ByteWriter(17)
  answer.writeBytes(validity(true))
  answer.writeNumber(EPOCH + 1)
  link.send([QuorumPacketType.revalidate, -1, answer.toBytes()])
  setting.replyToSync()
  await peers.until(() => client.isClosed || client.sessionId !== null)
  expect(client.sessionId).toBe(count === 1 ? SESSION_ID : null)
})

/** The session id of the last forwarded request. */
function sessionOf(link: PeerLink): bigint {
  const last = link.received.filter(({ type }) => type === QuorumPacketType.request).at(-1)
  return new ByteReader(last?.data ?? new Uint8Array(8)).readLong()
}
