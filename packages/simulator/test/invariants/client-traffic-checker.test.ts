import { ByteWriter, ErrorCode, EventType, Op, type Stat, writeStat, Xid } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ClientTrafficChecker } from '../../src/invariants/client-traffic-checker.ts'
import { ConnectionRetentionChecker } from '../../src/invariants/connection-retention.ts'
import { NodeHistory } from '../../src/invariants/node-history.ts'
import { ZabHistoryMonitor } from '../../src/invariants/replicated-history.ts'
import { SessionExpiryChecker } from '../../src/invariants/session-lifetimes.ts'
import type { TransactionBytes } from '../../src/probe/probe.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'
import type { ServerNode } from '../../src/world/server-node.ts'
import { World } from '../../src/world/world.ts'
import { createBytes, deleteBytes, expiryBytes, sessionBytes, setDataBytes } from './sample-transaction.ts'

const PORT = 40_000
const TIME_MS = 1_750_000_000_000
/** The Stat of `/p` after transaction 3. */
const PARENT_STAT: Stat = {
  czxid: 2,
  mzxid: 2,
  ctime: TIME_MS,
  mtime: TIME_MS,
  version: 0,
  cversion: 1,
  aversion: 0,
  ephemeralOwner: 0n,
  dataLength: 0,
  numChildren: 1,
  pzxid: 3,
}

type Write = (out: ByteWriter) => void

function frame(write: Write): Uint8Array {
  const body = new ByteWriter()
  const out = new ByteWriter()
  write(body)
  out.writeBuffer(body.written())
  return out.toBytes()
}

/** A connection of session 7, which transaction 1 has opened. The transactions 2 and 3 have created `/p` and `/p/a`. */
function setting(isReadOnly = false) {
  const history = new ZabHistoryMonitor()
  const nodes = new NodeHistory()
  history.onCommitted = (transaction) => nodes.committed(transaction)
  history.beganAlone('server', 0)
  const commit = (bytes: TransactionBytes): void => {
    history.proposed('server', 0, bytes)
    history.leaderCommits('server', bytes.zxid)
  }
  for (const bytes of [sessionBytes(1, Op.createSession), createBytes(2, '/p'), createBytes(3, '/p/a')]) commit(bytes)
  const retention = new ConnectionRetentionChecker(new World(1), scenarioWithFeatures(1), nodes, history)
  const lifetimes = new SessionExpiryChecker(new World(1), scenarioWithFeatures(1), nodes)
  const connections = new ClientTrafficChecker(history, nodes, retention, lifetimes, (action) => action())
  const tap = connections.opened({ machine: { name: 'server' } } as ServerNode, PORT)
  const handshake = (isRequest: boolean): Uint8Array =>
    frame((out) => {
      out.writeInt(0)
      if (isRequest) out.writeNumber(0)
      out.writeInt(4000)
      out.writeLong(7n)
      out.writeBuffer(new Uint8Array(16))
      out.writeBoolean(isReadOnly)
    })
  tap.clientSent(handshake(true))
  tap.serverSent(handshake(false))
  tap.clientReceived(handshake(false).length)
  const ask = (xid: number, op: number, path = '', isWatched = false): void =>
    tap.clientSent(
      frame((out) => {
        out.writeInt(xid)
        out.writeInt(op)
        out.writeString(path)
        out.writeBoolean(isWatched)
      }),
    )
  /** Sends the reply in two pieces, and returns its length. */
  const reply = (xid: number, zxid: number, write: Write = () => {}, code: number = ErrorCode.OK): number => {
    const bytes = frame((out) => {
      out.writeInt(xid)
      out.writeNumber(zxid)
      out.writeInt(code)
      write(out)
    })
    tap.serverSent(bytes.subarray(0, 6))
    tap.serverSent(bytes.subarray(6))
    return bytes.length
  }
  const ping = (zxid: number): void => {
    ask(Xid.ping, Op.ping)
    reply(Xid.ping, zxid)
  }
  const list = (zxid: number, names: readonly string[], isWatched = false): void => {
    ask(9, Op.getChildren, '/p', isWatched)
    reply(9, zxid, (out) => {
      out.writeInt(names.length)
      for (const name of names) out.writeString(name)
    })
  }
  return { connections, tap, commit, ask, reply, ping, list }
}

test('no server answers a ping or a read of an expired session, even at an older zxid', () => {
  const { commit, ping, list } = setting()
  ping(3)
  commit(expiryBytes(4))
  expect(() => ping(3)).toThrow(
    /^no two connected owners: server answers a ping of the session 7, although transaction 0x4 has expired/,
  )
  expect(() => list(3, ['a'])).toThrow(/^no two connected owners/)
})

test('a reply that was created before the session expired may be sent afterwards', () => {
  const { connections, commit, ask, reply, ping } = setting()
  ask(Xid.ping, Op.ping)
  connections.answering(PORT, Xid.ping)
  commit(expiryBytes(4))
  expect(() => reply(Xid.ping, 3)).not.toThrow()
  expect(() => ping(3)).toThrow(/^no two connected owners/)
})

test('a server in read-only mode may answer an expired session', () => {
  const { commit, ping } = setting(true)
  commit(expiryBytes(4))
  expect(() => ping(3)).not.toThrow()
})

test('a child list must match the model at the zxid of its reply', () => {
  const { commit, list } = setting()
  commit(createBytes(4, '/p/b'))
  commit(deleteBytes(5, '/p/a'))
  list(3, ['a'])
  list(4, ['b', 'a'])
  list(5, ['b'])
  expect(() => list(5, ['a', 'b'])).toThrow(/^reads equal the model/)
  expect(() => list(6, ['b'])).toThrow(/^reads are committed/)
})

test('every field of a Stat is checked, and so is the absence of a node', () => {
  const { ask, reply } = setting()
  const exists = (write: Write, code?: number): void => {
    ask(9, Op.exists, '/p')
    reply(9, 3, write, code)
  }
  exists((out) => writeStat(out, PARENT_STAT))
  for (const [field, value] of Object.entries(PARENT_STAT)) {
    const wrong = { ...PARENT_STAT, [field]: typeof value === 'bigint' ? value + 1n : value + 1 }
    expect(() => exists((out) => writeStat(out, wrong)), field).toThrow(/^reads equal the model/)
  }
  expect(() => exists(() => {}, ErrorCode.NO_NODE)).toThrow(/^reads equal the model/)
})

test.each([true, false])('a reply with the zxid of a change needs its event first (sent: %s)', (isSent) => {
  const { commit, list, reply, ping } = setting()
  list(3, ['a'], true)
  commit(setDataBytes(4, '/p/a', 'x', 1))
  commit(deleteBytes(5, '/p/a'))
  commit(createBytes(6, '/p/b'))
  ping(4)
  if (!isSent) return expect(() => ping(5)).toThrow(/^watch before data/)
  reply(Xid.notification, 5, (out) => {
    out.writeInt(EventType.nodeChildrenChanged)
    out.writeInt(3)
    out.writeString('/p')
  })
  // The watch has fired, so the next change needs no event.
  expect(() => ping(6)).not.toThrow()
})

test('the whole reply to a proposed write must reach the client', () => {
  const check = (missingBytes: number): void => {
    const { connections, tap, ask, reply } = setting()
    // The sample transactions have the cxid 1.
    ask(1, Op.create, '/p/a')
    tap.clientReceived(reply(1, 3) - missingBytes)
    tap.clientClosed()
    connections.checkProposalsAnswered()
  }
  check(0)
  expect(() => check(1)).toThrow(/^proposed writes are answered/)
})
