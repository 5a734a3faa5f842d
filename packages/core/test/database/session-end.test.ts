// Two databases get the same random requests. One ends each session in steps of one node, and the other in a single step.

import { SeededRandom } from '@tskeeper/protocol/basics'
import { ByteWriter, ErrorCode, Op, txnType } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { beginSnapshot } from '../../src/database/database-snapshot.ts'
import { runRemainingSteps } from '../../src/lib/stepwise-work.ts'
import { ephemeralsOwnedBy, nodesBelow, PointInTimeWalk } from '../../src/tree/point-in-time-walk.ts'
import { WATCH_STANDARD, type Watcher } from '../../src/watch/watcher.ts'
import { describeDatabase, expectConsistent } from '../tree/tree-description.ts'
import { applyEntry, type PreparedTransaction, PreparerFixture } from '../txn/preparer-fixture.ts'
import { TextWatches } from '../watch/recording-watcher.ts'

const PARENTS = ['/a', '/a/b', '/c']
const LEAVES = ['', ...PARENTS].flatMap((parent) => ['x', 'y', 'z'].map((name) => `${parent}/${name}`))
const PATHS = ['/', ...PARENTS, ...LEAVES]
const SEEDS = Number(process.env['TSKEEPER_SCHEDULES'] ?? 40)

/** Records each event as text, with its zxid. */
class OrderedWatcher implements Watcher {
  lastEventSerial = 0
  readonly output: string[] = []

  notify(frame: Uint8Array, length: number): void {
    this.output.push(eventText(frame, length))
  }

  mayRead(): boolean {
    return true
  }
}

function eventText(frame: Uint8Array, length: number): string {
  const bytes = Buffer.from(frame.subarray(0, length))
  return `${bytes.toString('hex', 8, 16)} ${bytes.readInt32BE(20)} ${bytes.toString('utf8', 32)}`
}

class Side {
  readonly bench: PreparerFixture
  readonly watches: TextWatches
  readonly watchers = [new OrderedWatcher(), new OrderedWatcher()]
  readonly pending: PreparedTransaction[] = []
  readonly log: Uint8Array[] = []
  private readonly random: SeededRandom
  session = 1n
  /** If set, sessions end in steps, and this runs after each step. */
  onStep: (() => void) | null = null

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    this.bench = new PreparerFixture({}, { isCloseSessionListed: seed % 2 === 0 })
    this.watches = new TextWatches(this.bench.database.watches)
    for (const name of ['', '/zookeeper_limits', '/zookeeper_stats'])
      this.pending.push(this.bench.create(`/zookeeper/quota/a${name}`))
    this.bench.preparer.transactionBytesMax = 90
  }

  act(): void {
    const { random } = this
    const choice = random.below(10)
    if (choice < 6) this.pending.push(this.write())
    else if (choice < 8) this.watch()
    else this.apply(random.below(12))
  }

  apply(count: number): void {
    for (const prepared of this.pending.splice(0, count)) {
      if (this.onStep === null || prepared.header.type !== Op.closeSession) this.bench.apply(prepared)
      else this.applyInSteps(prepared, this.onStep)
      this.log.push(prepared.entry)
    }
  }

  private applyInSteps({ entry, header }: PreparedTransaction, onStep: () => void): void {
    const steps = this.bench.database.applyInSteps(entry, new DataView(entry.buffer, entry.byteOffset), 0, entry.length)
    while (steps.next(false).done !== true) onStep()
    this.bench.preparer.view.applied(header.zxid)
  }

  private write(): PreparedTransaction {
    const { bench, random } = this
    const choice = random.below(30)
    if (choice < 13) return bench.create(pick(random, LEAVES), 'e', 1, this.session + BigInt(choice === 0))
    if (choice < 18) return bench.create(pick(random, choice === 13 ? LEAVES : PARENTS))
    if (choice < 24) return bench.delete(pick(random, choice < 21 ? LEAVES : PARENTS))
    if (choice < 28) return bench.setData(pick(random, PATHS), 'd'.repeat(random.below(5)))
    return bench.closeSession(this.session++)
  }

  private watch(): void {
    const { watches, random } = this
    const watcher = pick(random, this.watchers)
    const path = pick(random, PATHS)
    const choice = random.below(16)
    if (choice < 7) watches.addData(watcher, path, WATCH_STANDARD)
    else if (choice < 11) watches.addChild(watcher, path, WATCH_STANDARD)
    else if (choice < 13) watches.addPersistent(watcher, path, choice === 11)
    else watches.remove(watcher, path, 7, 7)
  }

  snapshot(): string {
    const out = new ByteWriter()
    const source = beginSnapshot(this.bench.database)
    while (!source.writeNodes(out, 100));
    return Buffer.from(out.written()).toString('hex')
  }
}

function pick<T>(random: SeededRandom, choices: readonly T[]): T {
  return choices[random.below(choices.length)] as T
}

function slicedSide(seed: number): Side {
  const side = new Side(seed)
  side.bench.database.tree.sliceNodes = 3
  side.onStep = () => {}
  return side
}

function tidyAll({ database }: PreparerFixture): void {
  while (database.cleanUp(3));
}

test('transactions, trees, snapshots and events are the same whether a session ends at once or in steps', () => {
  let stepCount = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const sides = [new Side(seed), slicedSide(seed)] as const
    const [plain, sliced] = sides
    const { database } = sliced.bench
    sliced.onStep = () => {
      stepCount++
      database.cleanUp(1)
    }
    for (let step = 0; step < 400; step++) for (const side of sides) side.act()
    for (const side of sides) side.apply(side.pending.length)
    tidyAll(sliced.bench)
    expect(describeDatabase(database), `seed ${seed}`).toEqual(describeDatabase(plain.bench.database))
    expect(sliced.snapshot()).toBe(plain.snapshot())
    expect(Buffer.concat(sliced.log).equals(Buffer.concat(plain.log)), `seed ${seed}`).toBe(true)
    expect(sliced.watchers.map(({ output }) => output)).toEqual(plain.watchers.map(({ output }) => output))
    expectConsistent(database)
    expect([database.digestMismatchCount, database.tree.nodes.slabs.usedBytes]).toEqual([
      0,
      plain.bench.database.tree.nodes.slabs.usedBytes,
    ])
  }
  expect(stepCount).toBeGreaterThan(100)
})

test('replaying a log over a tree that already contains it gives the same tree, whether sessions end at once or in steps', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const [plain, sliced] = [new Side(seed), slicedSide(seed)].map((side) => {
      for (let step = 0; step < 300; step++) side.act()
      side.apply(side.pending.length)
      const { database } = side.bench
      for (const entry of side.log.slice(seed % 100)) {
        const view = new DataView(entry.buffer, entry.byteOffset)
        if (side.onStep === null || txnType(view, 0) !== Op.closeSession) applyEntry(database, entry)
        else runRemainingSteps(database.applyInSteps(entry, view, 0, entry.length))
      }
      tidyAll(side.bench)
      return describeDatabase(database)
    })
    expect(sliced, `seed ${seed}`).toEqual(plain)
  }
})

test('a frozen walk visits each node that existed at its start exactly once', () => {
  let metCount = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const side = slicedSide(seed)
    const { database } = side.bench
    const { tree } = database
    const random = new SeededRandom(seed + 1e6)
    const change = (): void => {
      for (let left = random.below(30); left > 0; left--) side.act()
      database.cleanUp(random.below(4))
    }
    for (let round = 0; round < 12; round++) {
      change()
      const { nodes, ephemerals } = describeDatabase(database)
      const below = Object.keys(nodes).filter((path) => path.startsWith('/a/'))
      if (below.length === 0) continue
      const [range, expected] = pick(random, [
        [nodesBelow(tree, database.find('/a'), true), below],
        [nodesBelow(tree, database.find('/a'), false), below.filter((path) => !path.startsWith('/a/b/'))],
        [ephemeralsOwnedBy(tree, side.session), ephemerals[String(side.session)] ?? []],
      ] as const)
      const met: string[] = []
      const walk = new PointInTimeWalk(tree, range, (node) => met.push(tree.path(node)))
      do change()
      while (walk.advance())
      expect(met.sort(), `seed ${seed}`).toEqual(expected)
      metCount += met.length
    }
  }
  expect(metCount).toBeGreaterThan(100)
})

test('a pending session end has one record for each parent, and later writes see the updated parents', () => {
  const bench = new PreparerFixture({}, { isCloseSessionListed: true })
  bench.database.tree.sliceNodes = 8
  const parents = Array.from({ length: 50 }, (_, index) => `/p${index}`)
  for (const parent of parents) {
    bench.run(bench.create(parent))
    for (const session of [1n, 2n]) bench.run(bench.create(`${parent}/of-${session}`, 'e', 1, session))
  }
  const pending = [bench.closeSession(1n)]
  expect(bench.preparer.view.size).toBe(parents.length)
  pending.push(bench.delete('/p0'), bench.closeSession(2n), bench.delete('/p0'), bench.delete('/p1'), bench.setData('/p2', 'x'))
  expect(pending.map((prepared) => bench.run(prepared))).toEqual([0, ErrorCode.NOT_EMPTY, 0, 0, 0, 0])
  tidyAll(bench)
  expectConsistent(bench.database)
  expect([bench.database.digestMismatchCount, bench.stat('/p2').numChildren, bench.stat('/p3').cversion]).toEqual([0, 0, 4])
})

test('counting a quota in slices gives the same usage as counting it at once, despite concurrent changes', () => {
  const stats = '/zookeeper/quota/a/zookeeper_stats'
  let countedCount = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const sides = [new Side(seed), slicedSide(seed)] as const
    const { database } = sides[1].bench
    for (const { bench } of sides) bench.preparer.transactionBytesMax = 1000
    const random = new SeededRandom(seed + 1e6)
    sides[1].onStep = () => database.tree.quotas.countSome(random.below(2))
    for (let round = 0; round < 10; round++) {
      for (const { bench, pending } of sides) pending.push(bench.delete(stats), bench.create(stats, 'count=0,bytes=0'))
      for (let step = 0; step < 60; step++) {
        const isWritten = random.below(100) === 0
        for (const side of sides) {
          side.act()
          if (isWritten) side.pending.push(side.bench.setData(stats, 'count=77,bytes=77'))
        }
        if (database.tree.quotas.isCounting) countedCount++
        if (random.below(6) === 0) database.tree.quotas.countSome(1)
      }
      const [plain, sliced] = sides.map(({ bench }) => {
        tidyAll(bench)
        return describeDatabase(bench.database)
      })
      expect(sliced, `seed ${seed}`).toEqual(plain)
    }
  }
  expect(countedCount).toBeGreaterThan(1000)
})
