import { Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ClientGuarantees, SessionView } from '../../src/invariants/client-guarantees.ts'
import { NodeHistory } from '../../src/invariants/node-history.ts'
import { readTransaction } from '../../src/invariants/transaction.ts'
import type { TransactionBytes } from '../../src/probe/probe.ts'
import { createBytes, deleteBytes, sessionBytes, setDataBytes } from './sample-transaction.ts'

/** A history in which transactions 11 and 12 write #1 and #2 to `/r`, and 14 deletes `/gone`. */
function setting() {
  const nodes = new NodeHistory()
  const commit = (bytes: TransactionBytes): void => nodes.committed(readTransaction(bytes, 0, 'a'))
  commit(createBytes(10, '/r'))
  commit(setDataBytes(11, '/r', '#1', 1))
  commit(setDataBytes(12, '/r', '#2', 2))
  commit(createBytes(13, '/gone'))
  commit(deleteBytes(14, '/gone'))
  const promises = new ClientGuarantees(nodes)
  return { nodes, commit, promises, session: new SessionView('c'), other: new SessionView('d') }
}

const FIRST = { mzxid: 11, version: 1, data: '#1' }
const SECOND = { mzxid: 12, version: 2, data: '#2' }

test('correct answers pass', () => {
  const { promises, session } = setting()
  promises.read(promises.beginRequest(session, false), '/r', FIRST, 11, 0)
  promises.wrote(promises.beginRequest(session, true), '#2', 12)
  promises.read(promises.beginRequest(session, false), '/r', SECOND, 12, 0)
  promises.read(promises.beginRequest(session, false), '/gone', null, 12, 0)
  promises.deleted(promises.beginRequest(session, true), '/gone', 14)
  expect(session.lastSeen).toBe(14)
})

test('an acknowledged write without a committed transaction is a violation', () => {
  const { promises, session } = setting()
  expect(() => promises.wrote(promises.beginRequest(session, true), '#3', 13)).toThrow(/^no acknowledged write is lost/)
  expect(() => promises.wrote(promises.beginRequest(session, true), '#1', 12)).toThrow(/^no acknowledged write is lost/)
  expect(() => promises.deleted(promises.beginRequest(session, true), '/r', 14)).toThrow(/^no acknowledged write is lost/)
})

test('a write that was sent after the reply to another must have a later zxid', () => {
  const { promises, session, other } = setting()
  promises.wrote(promises.beginRequest(session, true), '#2', 12)
  expect(() => promises.wrote(promises.beginRequest(other, true), '#1', 11)).toThrow(/^linearizable writes/)
})

test('the writes of a session keep their order', () => {
  const { promises, session } = setting()
  const first = promises.beginRequest(session, true)
  const second = promises.beginRequest(session, true)
  promises.wrote(second, '#1', 11)
  expect(() => promises.wrote(first, '#2', 12)).toThrow(/^session order/)
})

test('a session must not see an older state again', () => {
  const { promises, session, other } = setting()
  promises.read(promises.beginRequest(session, false), '/r', SECOND, 12, 0)
  expect(() => promises.read(promises.beginRequest(session, false), '/r', FIRST, 12, 0)).toThrow(/^sequential reads/)
  expect(() => promises.read(promises.beginRequest(session, false), '/r', null, 12, 0)).toThrow(/^sequential reads/)
  promises.read(promises.beginRequest(other, false), '/r', FIRST, 11, 0)
})

test('after a sync, a session must see every write that was acknowledged before the sync began', () => {
  const { promises, session, other } = setting()
  promises.wrote(promises.beginRequest(other, true), '#2', 12)
  const { newestAcknowledged } = promises.beginRequest(session, false)
  expect(() => promises.read(promises.beginRequest(session, false), '/r', FIRST, 11, newestAcknowledged)).toThrow(
    /^linearizable sync/,
  )
})

test('reading an uncommitted change, or one newer than the zxid of the reply, is a violation', () => {
  const { promises, session } = setting()
  const unknown = { mzxid: 15, version: 3, data: '#3' }
  expect(() => promises.read(promises.beginRequest(session, false), '/r', unknown, 15, 0)).toThrow(/^reads are committed/)
  expect(() => promises.read(promises.beginRequest(session, false), '/r', SECOND, 11, 0)).toThrow(/^reads are committed/)
})

test('a watch event must arrive before the client sees the change', () => {
  const { promises, session } = setting()
  const watch = { path: '/r', mzxid: 11, hasFired: false }
  session.watches.push(watch)
  expect(() => promises.read(promises.beginRequest(session, false), '/r', SECOND, 12, 0)).toThrow(/^watch before data/)
  watch.hasFired = true
  promises.read(promises.beginRequest(session, false), '/r', SECOND, 12, 0)
})

test('a value that is written twice and an impossible transaction are violations', () => {
  const { commit } = setting()
  expect(() => commit(setDataBytes(15, '/r', '#1', 3))).toThrow(/^writes happen once/)
  expect(() => commit(setDataBytes(15, '/r', '#9', 5))).toThrow(/^transactions make sense/)
  expect(() => commit(createBytes(15, '/r'))).toThrow(/^transactions make sense/)
  expect(() => commit(deleteBytes(15, '/gone'))).toThrow(/^transactions make sense/)
})

test('a session that was reported as expired must eventually be closed', () => {
  const { commit, promises, session } = setting()
  promises.expired(session, 7n)
  // A local session, which only its server knows, does not count.
  promises.checkEnded()
  commit(sessionBytes(19, Op.createSession))
  expect(() => promises.checkEnded()).toThrow(/^sessions end/)
  commit(sessionBytes(20, Op.closeSession))
  promises.checkEnded()
})

test('ephemeral nodes are gone with their session', () => {
  const { commit, promises, session } = setting()
  expect(() => commit(createBytes(14, '/e', '#e', true))).toThrow(/^ephemerals have a session/)
  commit(sessionBytes(14, Op.createSession))
  commit(createBytes(15, '/e', '#f', true))
  commit(sessionBytes(16, Op.closeSession))
  promises.read(promises.beginRequest(session, false), '/e', null, 16, 0)
  expect(() => promises.read(promises.beginRequest(session, false), '/e', { mzxid: 15, version: 0, data: '#f' }, 17, 0)).toThrow(
    /^sequential reads/,
  )
})
