import { ByteWriter, Op, Perm, type TxnBody } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { Database } from '../../src/database/database.ts'
import { MissedEventsWriter } from '../../src/database/missed-events.ts'
import { closeSessionOf, createOf, deleteOf, entry, SESSION, setAclOf, setDataOf } from '../tree/transactions.ts'
import { databaseOptions, openAcl } from '../txn/preparer-fixture.ts'

const OPEN_SESSION: TxnBody = { type: Op.createSession, txn: { timeoutMs: 1000 } }
const CLOSED = [{ perms: Perm.all, scheme: 'digest', id: 'owner:hash' }]

function stage() {
  const database = new Database(databaseOptions({ recentBytesMax: 1024 * 1024 }))
  database.createReservedNodes()
  const apply = (body: TxnBody, clientId = SESSION) => {
    const bytes = entry(database.lastZxid + 1, body, { clientId })
    database.apply(bytes, new DataView(bytes.buffer), 0, bytes.length)
    return database.lastZxid
  }
  const search = (since: number, path: string, pageCountMax = 100) => {
    const out = new ByteWriter()
    const events = new MissedEventsWriter(
      database,
      { sessionId: SESSION, since, persistent: [], recursive: [path], mayRead: () => true },
      out,
    )
    return { isComplete: events.write(pageCountMax), pages: events.pageCount, bytes: out.position }
  }
  /** The reply for a watch on one node, as text, to a client that may read only open nodes; null for a gap. */
  const resume = (since: number, path: string) => {
    const out = new ByteWriter()
    const watches = { sessionId: SESSION, since, persistent: [path], recursive: [], mayRead: () => false }
    return new MissedEventsWriter(database, watches, out).write(100) ? new TextDecoder().decode(out.toBytes()) : null
  }
  return { database, apply, search, resume }
}

test('a session gets no changes from before its start, or from a server that is behind the client', () => {
  const { apply, search } = stage()
  const created = apply(createOf('/a', 1), 2n)
  expect(search(created, '/').isComplete).toBe(false)
  const began = apply(OPEN_SESSION)
  expect([0, began, began + 1].map((since) => search(since, '/').isComplete)).toEqual([false, true, false])
})

test('a search reads only the pages that concern its paths, and writes nothing if there are too many', () => {
  const { apply, search } = stage()
  const since = apply(OPEN_SESSION)
  apply(createOf('/quiet', 1))
  apply(createOf('/busy', 2))
  for (let version = 1; version <= 50; version++) apply(setDataOf('/busy', 'x'.repeat(12_000), version))
  expect(['/none', '/quiet', '/busy'].map((path) => search(since, path).pages)).toEqual([0, 1, 5])
  expect(search(since, '/busy', 4)).toEqual({ isComplete: false, pages: 4, bytes: 0 })
})

test('the memory for recent changes is bounded', () => {
  const { database, apply, search } = stage()
  const since = apply(OPEN_SESSION)
  for (let index = 1; index <= 200; index++) apply(createOf(`/${index}`.padEnd(65_000, 'x'), index, { data: 'x'.repeat(16_384) }))
  expect(database.recent.pages.reduce((sum, page) => sum + page.records.bytes.length, 0)).toBe(1024 * 1024)
  expect([since, since + 191, since + 192].map((zxid) => search(zxid, '/').isComplete)).toEqual([false, false, true])
})

test('the end of a session with very many nodes is reported as a gap', () => {
  const { apply, search } = stage()
  apply(OPEN_SESSION)
  for (let index = 1; index <= 5001; index++) apply(createOf(`/${index}`, index, { isEphemeral: true }), 2n)
  const closed = apply(closeSessionOf(null), 2n)
  expect([closed - 1, closed].map((since) => search(since, '/').isComplete)).toEqual([false, true])
})

test('a reconfiguration is reported as a gap to watches that cover the config node', () => {
  const { database, apply, search } = stage()
  const since = apply(OPEN_SESSION)
  database.setConfig('server.1=a:1:2', apply(createOf('/zoo', 1)), 0)
  const paths = ['/', '/zookeeper', '/zookeeper/config', '/zoo']
  expect(paths.map((path) => search(since, path).isComplete)).toEqual([false, false, false, true])
})

test('a standalone server records changes only while a session has a persistent watch', () => {
  const { database, apply, search } = stage()
  const began = apply(OPEN_SESSION)
  apply(OPEN_SESSION, 2n)
  database.recent.keepOnlyFor([2n])
  apply(createOf('/kept', 1))
  expect(search(began, '/').isComplete).toBe(true)
  apply(closeSessionOf(null), 2n)
  const { position } = database.recent.pages[0]?.records ?? {}
  const unkept = apply(createOf('/unkept', 2))
  expect([database.recent.pages[0]?.records.position, search(began, '/').isComplete]).toEqual([position, false])
  database.recent.keepFor(SESSION)
  apply(createOf('/later', 3))
  expect(search(unkept, '/later')).toMatchObject({ isComplete: true, pages: 1 })
})

test.each([
  ['its own name', ['/p/n'], '/p/n'],
  ['the name of its parent', ['/p/d', '/p/d/n'], '/p/d/n'],
])('the value of a deleted node below an unreadable one is withheld when %s is reused', (_, paths, watched) => {
  const { apply, resume } = stage()
  apply(OPEN_SESSION)
  for (const path of ['/p', ...paths]) apply(createOf(path, 1))
  const since = apply(setDataOf(watched, 'seen', 1))
  apply(setDataOf(watched, 'SECRET', 2))
  for (const path of paths.toReversed()) apply(deleteOf(path))
  apply(createOf(paths[0] ?? '', 3, { data: 'new' }))
  expect(resume(since, watched)).toContain('SECRET')
  apply(setAclOf('/p', CLOSED, 1))
  expect(resume(since, watched)).toContain(watched)
  expect(resume(since, watched)).not.toContain('SECRET')
  expect(resume(since, paths[0] ?? '')).toContain('new')
})

test('a node that was written while unreadable causes a gap once it is readable again', () => {
  const { apply, resume } = stage()
  apply(OPEN_SESSION)
  const since = apply(createOf('/n', 1))
  apply(setAclOf('/n', CLOSED, 1))
  apply(setDataOf('/n', 'withheld', 1))
  expect(resume(since, '/n')).not.toContain('/n')
  apply(setAclOf('/n', openAcl, 2))
  expect(resume(since, '/n')).toBeNull()
  apply(setDataOf('/n', 'newer', 2))
  expect(resume(since, '/n')).toContain('newer')
})
