// Transactions are applied between the slices of a snapshot. Loading the snapshot and replaying the log from its zxid must give
// the final tree, whichever changes the snapshot contains.

import { ByteWriter, Op } from '@tskeeper/protocol/server'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { MISSING_ACL_ID, OPEN_ACL_ID } from '../../src/acl/acl-table.ts'
import type { Database } from '../../src/database/database.ts'
import { beginSnapshot } from '../../src/database/database-snapshot.ts'
import { SeededRandom } from '../../src/index.ts'
import { ACL_ID, CZXID } from '../../src/nodes/node-fields.ts'
import { nextInPreorder } from '../../src/nodes/node-links.ts'
import { aclIdsIn, pathsIn, restore, type SnapshotContents, SnapshotInProgress } from '../tree/snapshot-bytes.ts'
import { describeDatabase, expectConsistent } from '../tree/tree-description.ts'
import { arbitraryStep, arbitrarySteps, type Step } from '../txn/arbitrary-writes.ts'
import { applyEntry, openAcl, type PreparedTransaction, PreparerFixture } from '../txn/preparer-fixture.ts'

type Change = Exclude<Step, { readonly kind: 'apply' }>

/** A workbench that keeps its log. */
class Recorded {
  readonly bench: PreparerFixture
  readonly log: PreparedTransaction[] = []

  constructor(bench = new PreparerFixture()) {
    this.bench = bench
  }

  run(step: Change): void {
    const { bench } = this
    bench.timeMs += 3
    if (step.kind === 'write') bench.identities = [...step.identities]
    const prepared =
      step.kind === 'write'
        ? bench.write(step.write, step.sessionId)
        : step.kind === 'createSession'
          ? bench.createSession(step.sessionId, step.timeoutMs)
          : step.kind === 'closeSession'
            ? bench.closeSession(step.sessionId)
            : bench.deleteContainer(step.path)
    this.record(prepared)
  }

  record(...prepared: PreparedTransaction[]): void {
    for (const transaction of prepared) {
      this.bench.apply(transaction)
      this.log.push(transaction)
    }
  }

  get database(): Database {
    return this.bench.database
  }
}

function replayed(snapshot: SnapshotContents, log: readonly PreparedTransaction[], hasDigest = true): Database {
  const database = restore(snapshot, {}, hasDigest)
  for (const { entry, header } of log) if (header.zxid > snapshot.source.zxid) applyEntry(database, entry)
  return database
}

/** Describes the database, with children in the order that clients see. */
function pathsInOrder({ tree }: Database): string[] {
  const paths: string[] = []
  for (let node = tree.root; node !== 0; node = nextInPreorder(tree.nodes, node, tree.root)) paths.push(tree.path(node))
  return paths
}

/** Checks that the snapshot plus the log equals the live database in every field. */
function expectSame(snapshot: SnapshotContents, recorded: Recorded): void {
  // Apache's server fails on a node whose ACL id is not in the table.
  expect([OPEN_ACL_ID, ...snapshot.source.aclLists.map(({ id }) => id)]).toEqual(expect.arrayContaining(aclIdsIn(snapshot.nodes)))
  const database = replayed(snapshot, recorded.log)
  expect(describeDatabase(database)).toEqual(describeDatabase(recorded.database))
  expect(pathsInOrder(database)).toEqual(pathsInOrder(recorded.database))
  expect(database.digestMismatchCount).toBe(0)
  expect(database.lastZxid).toBe(recorded.database.lastZxid)
  const { tree } = database
  for (let node = tree.root; node !== 0; node = nextInPreorder(tree.nodes, node, tree.root)) {
    expect(tree.nodes.getInt(node, ACL_ID)).not.toBe(MISSING_ACL_ID)
  }
  expectConsistent(database)
}

const changes = (steps: readonly Step[]): Change[] => steps.filter((step): step is Change => step.kind !== 'apply')

test('a fuzzy snapshot plus the log gives the final tree, for random histories', async () => {
  const slices = fc.array(fc.tuple(fc.constantFrom(0, 0, 80, 250), fc.array(arbitraryStep, { maxLength: 8 })), {
    maxLength: 25,
    size: 'max',
  })
  await fc.assert(
    fc.property(arbitrarySteps(25), slices, fc.array(arbitraryStep, { maxLength: 8 }), (before, during, after) => {
      const recorded = new Recorded()
      for (const step of changes(before)) recorded.run(step)
      const snapshot = new SnapshotInProgress(recorded.database)
      for (const [byteCount, steps] of during) {
        snapshot.writeSlice(byteCount)
        for (const step of changes(steps)) recorded.run(step)
      }
      const whole = snapshot.finish()
      for (const step of changes(after)) recorded.run(step)
      expectSame(whole, recorded)
    }),
    { numRuns: 80 },
  )
})

test('a fuzzy snapshot plus the log gives the final tree, if nodes are repeatedly deleted and recreated', async () => {
  const openCreate = (path: string): Change => ({
    ...{ kind: 'write', sessionId: 1n, identities: [] },
    write: { op: Op.create, request: { path, data: null, acl: openAcl, flags: 0 } },
  })
  const deletion = (path: string): Change => ({
    ...{ kind: 'write', sessionId: 1n, identities: [] },
    write: { op: Op.delete, request: { path, version: -1 } },
  })
  const path = fc.constantFrom('/x', '/x/y', '/x/y/z', '/w')
  const step = fc.oneof({ arbitrary: path.map(openCreate), weight: 4 }, { arbitrary: path.map(deletion), weight: 3 })
  const slices = fc.array(fc.tuple(fc.constantFrom(0, 0, 80), fc.array(step, { maxLength: 12 })), { maxLength: 15, size: 'max' })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 8 }), slices, (before, during) => {
      const recorded = new Recorded()
      for (const step of before) recorded.run(step)
      const snapshot = new SnapshotInProgress(recorded.database)
      for (const [byteCount, steps] of during) {
        snapshot.writeSlice(byteCount)
        for (const step of steps) recorded.run(step)
      }
      expectSame(snapshot.finish(), recorded)
    }),
    { numRuns: 80 },
  )
})

test('a snapshot taken during replay over another snapshot also gives the final tree', async () => {
  await fc.assert(
    fc.property(
      arbitrarySteps(25),
      fc.array(arbitraryStep, { maxLength: 20, size: 'max' }),
      fc.nat(400),
      (before, during, size) => {
        const recorded = new Recorded()
        for (const step of changes(before)) recorded.run(step)
        const first = new SnapshotInProgress(recorded.database)
        for (const step of changes(during)) {
          recorded.run(step)
          first.writeSlice(size)
        }
        const whole = first.finish()
        // A follower that was sent the first snapshot goes on with the log, and writes a snapshot of its own meanwhile.
        const database = restore(whole)
        const rest = recorded.log.filter(({ header }) => header.zxid > whole.source.zxid)
        for (const { entry } of rest.slice(0, rest.length / 2)) applyEntry(database, entry)
        const second = new SnapshotInProgress(database)
        for (const { entry } of rest.slice(rest.length / 2)) {
          applyEntry(database, entry)
          second.writeSlice(size)
        }
        expect(describeDatabase(database)).toEqual(describeDatabase(recorded.database))
        const own = second.finish()
        const again = replayed(own, recorded.log)
        expect(describeDatabase(again)).toEqual(describeDatabase(recorded.database))
        expect(again.digestMismatchCount).toBe(0)
      },
    ),
    { numRuns: 60 },
  )
})

test('a snapshot without a digest, as older releases wrote it, is replayed to the same tree', async () => {
  await fc.assert(
    fc.property(arbitrarySteps(20), fc.array(arbitraryStep, { maxLength: 20 }), (before, during) => {
      const recorded = new Recorded()
      for (const step of changes(before)) recorded.run(step)
      const snapshot = new SnapshotInProgress(recorded.database)
      for (const step of changes(during)) {
        recorded.run(step)
        snapshot.writeSlice(150)
      }
      const database = replayed(snapshot.finish(), recorded.log, false)
      expect(describeDatabase(database)).toEqual(describeDatabase(recorded.database))
    }),
    { numRuns: 50 },
  )
})

/** Three sessions at a time create and delete nodes on three levels, and end. Returns the function for one transaction. */
function sessionChurn(recorded: Recorded, random: SeededRandom): () => void {
  const { bench } = recorded
  const sessions = [1n, 2n, 3n]
  for (const id of sessions) recorded.record(bench.createSession(id, 4000))
  return () => {
    const slot = random.below(3)
    const dice = random.below(20)
    const id = sessions[slot] as bigint
    const path = `${random.pick(['', '/a', '/a', '/b', '/a/a'])}/${random.pick(['a', 'b', 'c', 'd'])}`
    if (dice < 13) recorded.record(bench.create(path, '', random.isLikely(path.endsWith('a') ? 0.2 : 0.7) ? 1 : 0, id))
    else if (dice < 16) recorded.record(bench.delete(path))
    else if (dice < 18) recorded.record(bench.setData(path, 'x'.repeat(random.below(300))))
    else {
      sessions[slot] = id + 3n
      recorded.record(bench.closeSession(id), bench.createSession(id + 3n, 4000))
    }
  }
}

test.each([false, true])('replay is exact if sessions end during a snapshot (paths listed: %s)', async (isCloseSessionListed) => {
  const property = fc.property(fc.noBias(fc.nat()), (seed) => {
    const random = new SeededRandom(seed)
    const recorded = new Recorded(new PreparerFixture({}, { isCloseSessionListed }))
    const change = sessionChurn(recorded, random)
    for (let left = 40; left > 0; left--) change()
    const first = new SnapshotInProgress(recorded.database)
    const pace = random.pick([0.1, 0.3, 0.8])
    for (let left = random.below(40); left > 0; left--) {
      if (random.isLikely(pace)) first.writeSlice(1)
      change()
    }
    const whole = first.finish()
    // A learner writes a snapshot of its own while it replays.
    const learner = restore(whole)
    const second = new SnapshotInProgress(learner)
    for (const { entry } of recorded.log.filter(({ header }) => header.zxid > whole.source.zxid)) {
      if (random.isLikely(pace)) second.writeSlice(1)
      applyEntry(learner, entry)
    }
    for (const snapshot of [whole, second.finish()]) {
      const paths = pathsIn(snapshot.nodes)
      expect(paths).toEqual([...new Set(paths)])
      // A snapshot that ends before the replay does has the digest of a tree that is still fuzzy.
      if (snapshot.digest.zxid >= whole.digest.zxid) expectSame(snapshot, recorded)
      else expect(describeDatabase(replayed(snapshot, recorded.log))).toEqual(describeDatabase(recorded.database))
    }
  })
  await fc.assert(property, { numRuns: 150, endOnFailure: true })
})

// --- the cursor's special cases ----------------------------------------------------------------

/** Siblings are walked from the newest to the oldest: /d, /c, /b, /a. */
function siblings(): Recorded {
  const recorded = new Recorded()
  for (const path of ['/a', '/b', '/c', '/c/x', '/c/y', '/d']) recorded.record(recorded.bench.create(path, path))
  return recorded
}

/** A snapshot that is paused just after this path. */
function writtenUpTo(recorded: Recorded, path: string): SnapshotInProgress {
  const snapshot = new SnapshotInProgress(recorded.database)
  const { tree } = recorded.database
  for (let node = tree.root; node !== 0; node = nextInPreorder(tree.nodes, node, tree.root)) {
    snapshot.writeSlice(1)
    if (tree.path(node) === path) return snapshot
  }
  throw new Error(`there is no ${path}`)
}

const below = (snapshot: SnapshotContents): string[] =>
  pathsIn(snapshot.nodes).filter((path) => path !== '' && !path.startsWith('/zookeeper'))

test('without concurrent changes, a snapshot has every node once, parents first', () => {
  const recorded = siblings()
  const whole = new SnapshotInProgress(recorded.database).finish()
  expect(pathsIn(whole.nodes)[0]).toBe('')
  expect(below(whole)).toEqual(['/d', '/c', '/c/y', '/c/x', '/b', '/a'])
  expectSame(whole, recorded)
})

test('if the next node is deleted, the snapshot continues with the following one', () => {
  const recorded = siblings()
  const snapshot = writtenUpTo(recorded, '/d')
  recorded.record(recorded.bench.delete('/c/x'), recorded.bench.delete('/c/y'), recorded.bench.delete('/c'))
  expect(below(snapshot.finish())).toEqual(['/d', '/b', '/a'])
  expectSame(snapshot.finish(), recorded)
})

test('if the next node is a last child and is deleted with its parent, the snapshot continues after the parent', () => {
  const recorded = siblings()
  const snapshot = writtenUpTo(recorded, '/c/y')
  recorded.record(recorded.bench.delete('/c/x'), recorded.bench.delete('/c/y'), recorded.bench.delete('/c'))
  expect(below(snapshot.finish())).toEqual(['/d', '/c', '/c/y', '/b', '/a'])
  expectSame(snapshot.finish(), recorded)
})

test('if all remaining nodes are deleted, the snapshot ends', () => {
  const recorded = siblings()
  const snapshot = writtenUpTo(recorded, '/c/x')
  recorded.record(recorded.bench.delete('/b'), recorded.bench.delete('/a'))
  expect(below(snapshot.finish())).toEqual(['/d', '/c', '/c/y', '/c/x'])
  expectSame(snapshot.finish(), recorded)
})

test('a snapshot misses new nodes at visited positions and includes others, and the log corrects both', () => {
  const recorded = siblings()
  const snapshot = writtenUpTo(recorded, '/c/y')
  const { bench } = recorded
  recorded.record(
    bench.create('/c/z'),
    bench.create('/d/e'),
    bench.create('/a/n'),
    bench.create('/e'),
    bench.setData('/a', 'new'),
  )
  expect(below(snapshot.finish())).toEqual(['/d', '/c', '/c/y', '/c/x', '/b', '/a', '/a/n'])
  expectSame(snapshot.finish(), recorded)
})

test('a node that is recreated before the snapshot reaches it is written with its new children', () => {
  const recorded = siblings()
  const snapshot = new SnapshotInProgress(recorded.database)
  const { bench } = recorded
  recorded.record(bench.create('/n'), bench.delete('/n'), bench.create('/n'), bench.create('/n/c'), bench.create('/n/c/d', '', 1))
  expect(below(snapshot.finish())).toContain('/n/c/d')
  expectSame(snapshot.finish(), recorded)
})

test('a snapshot written in the middle of a replay can be restored', async () => {
  const step = fc.tuple(fc.constantFrom('/x', '/x/y', '/x/y/z', '/w', '/v'), fc.boolean())
  const slices = fc.array(fc.tuple(fc.constantFrom(0, 0, 80), fc.array(step, { maxLength: 8 })), { maxLength: 12, size: 'max' })
  await fc.assert(
    fc.property(slices, fc.nat(20), (during, startsAfter) => {
      const recorded = new Recorded()
      const { bench } = recorded
      const first = new SnapshotInProgress(recorded.database)
      for (const [byteCount, steps] of during) {
        first.writeSlice(byteCount)
        for (const [path, isCreated] of steps) recorded.record(isCreated ? bench.create(path) : bench.delete(path))
      }
      const whole = first.finish()
      const database = restore(whole)
      let second: SnapshotInProgress | null = null
      for (const [index, { entry }] of recorded.log.entries()) {
        if (index === startsAfter) second = new SnapshotInProgress(database)
        if (index % 2 === 0) second?.writeSlice(80)
        applyEntry(database, entry)
      }
      if (second === null) return
      const restored = replayed(second.finish(), recorded.log, false)
      expect(describeDatabase(restored)).toEqual(describeDatabase(recorded.database))
      expect(pathsInOrder(restored)).toEqual(pathsInOrder(recorded.database))
    }),
    { numRuns: 200 },
  )
})

test('ACLs set after the ACL table was copied are restored from the log', () => {
  const recorded = siblings()
  const { bench } = recorded
  bench.identities = [{ scheme: 'super', id: '' }]
  const snapshot = new SnapshotInProgress(recorded.database)
  const list = (id: string) => [{ perms: 31, scheme: 'digest', id }]
  recorded.record(
    bench.create('/secret', '', 0, 1n, list('u:1')),
    bench.setAcl('/a', list('u:2')),
    bench.setAcl('/b', list('u:1')),
  )
  const whole = snapshot.finish()
  const loaded = restore(whole)
  // Until the log restores the ACL, the node denies access.
  expect(loaded.tree.nodes.getInt(loaded.find('/a'), ACL_ID)).toBe(MISSING_ACL_ID)
  // Apache's server would keep the placeholder of a node whose create it replays.
  expect(loaded.find('/secret')).toBe(0)
  expect(loaded.acls.list(MISSING_ACL_ID)).toEqual([{ perms: 0, scheme: 'world', id: 'anyone' }])
  expectSame(whole, recorded)
})

test('a restored node that gets a new ACL stays in the snapshot, even if a new node repeats its czxid', () => {
  const recorded = siblings()
  const { bench, database } = recorded
  const node = database.find('/c')
  database.tree.nodes.setNumber(node, CZXID, database.lastZxid + 1)
  database.tree.refreshDigest(node)
  const snapshot = new SnapshotInProgress(database)
  recorded.record(bench.create('/new'), bench.setAcl('/c', [{ perms: 3, scheme: 'world', id: 'anyone' }]))
  const loaded = replayed(snapshot.finish(), recorded.log)
  expect(describeDatabase(loaded)).toEqual(describeDatabase(database))
})

test('changes to an ephemeral node do not stay on its successor, if the end of its session lists no paths', () => {
  const recorded = new Recorded(new PreparerFixture({}, { isCloseSessionListed: false }))
  const { bench } = recorded
  recorded.record(bench.createSession(1n, 4000), bench.createSession(2n, 4000), bench.create('/e', 'first', 1, 1n))
  const snapshot = new SnapshotInProgress(recorded.database)
  recorded.record(bench.setData('/e', 'changed'), bench.setAcl('/e', openAcl), bench.closeSession(1n))
  recorded.record(bench.create('/e', 'second', 1, 2n))
  expectSame(snapshot.finish(), recorded)
})

test('a snapshot that has written a parent keeps one of the children that the end of a session deletes, in its place', () => {
  const recorded = new Recorded(new PreparerFixture({}, { isCloseSessionListed: false }))
  const { bench } = recorded
  recorded.record(bench.createSession(1n, 4000), bench.create('/p'), bench.create('/p/old'))
  recorded.record(bench.create('/p/e1', '', 1), bench.create('/p/e2', '', 1), bench.create('/p/new'))
  const snapshot = writtenUpTo(recorded, '/p')
  recorded.record(bench.closeSession(1n))
  expect(below(snapshot.finish())).toEqual(['/p', '/p/new', '/p/e1', '/p/old'])
  expectSame(snapshot.finish(), recorded)
})

test('sessions opened or closed after the session table was copied are restored from the log', () => {
  const recorded = new Recorded()
  const { bench } = recorded
  recorded.record(bench.createSession(1n, 4000), bench.createSession(2n, 5000), bench.create('/e', '', 1, 1n))
  const snapshot = new SnapshotInProgress(recorded.database)
  recorded.record(bench.closeSession(1n), bench.createSession(3n, 6000), bench.create('/f', '', 1, 3n), bench.closeSession(2n))
  const whole = snapshot.finish()
  expect(whole.source.sessions).toEqual([
    { id: 1n, timeoutMs: 4000 },
    { id: 2n, timeoutMs: 5000 },
  ])
  expectSame(whole, recorded)
})

test('two concurrent snapshots are independent, and a cancelled one is unregistered', () => {
  const recorded = siblings()
  const first = writtenUpTo(recorded, '/d')
  const second = writtenUpTo(recorded, '/c/y')
  const source = new SnapshotInProgress(recorded.database)
  recorded.record(recorded.bench.delete('/c/x'), recorded.bench.delete('/c/y'), recorded.bench.delete('/c'))
  expectSame(first.finish(), recorded)
  expectSame(second.finish(), recorded)
  expectSame(source.finish(), recorded)
  source.finish().source.cancel()
  expect(recorded.bench.run(recorded.bench.delete('/b'))).toBe(0)
})

test('a slice ends with the node that reaches the requested length', () => {
  const recorded = new Recorded()
  for (let i = 0; i < 200; i++) recorded.record(recorded.bench.create(`/n${i}`, 'x'.repeat(i)))
  const source = beginSnapshot(recorded.database)
  const out = new ByteWriter()
  const nodeBytesMax = 76 + '/n199'.length + 199
  for (let isDone = false; !isDone;) {
    const before = out.position
    isDone = source.writeNodes(out, 500)
    expect(out.position - before).toBeLessThan(500 + nodeBytesMax)
    if (!isDone) expect(out.position - before).toBeGreaterThanOrEqual(500)
  }
  expect(pathsIn(out.toBytes())).toHaveLength(204)
})

test('a cancelled snapshot writes nothing more', () => {
  const recorded = siblings()
  const source = beginSnapshot(recorded.database)
  const out = new ByteWriter()
  source.writeNodes(out, 1)
  source.cancel()
  source.cancel()
  const { position } = out
  expect(source.writeNodes(out, 1000)).toBe(true)
  expect(out.position).toBe(position)
  // Neither a cancelled nor a finished snapshot may stay registered with the tree.
  new SnapshotInProgress(recorded.database).finish()
  expect((Reflect.get(recorded.database.tree, 'cursors') as Set<unknown>).size).toBe(0)
})
