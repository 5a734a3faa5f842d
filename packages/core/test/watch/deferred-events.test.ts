// Two tables get the same random requests and changes. One defers every event for two or more watchers, and delivers at random moments.

import { SeededRandom } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { AclTable } from '../../src/acl/acl-table.ts'
import { WatchTable } from '../../src/watch/watch-table.ts'
import { WATCH_PERSISTENT, WATCH_STANDARD } from '../../src/watch/watcher.ts'
import { RecordingWatcher, TextWatches } from './recording-watcher.ts'

const PATHS = ['/', '/a', '/a/b', '/c']

function deferringTable(acls = new AclTable()): WatchTable {
  const table = new WatchTable(1, acls, (count) => count > 1)
  table.deferred.onWaiting = () => {}
  return table
}

class Side {
  readonly watches: TextWatches
  readonly watchers = Array.from({ length: 5 }, () => new RecordingWatcher())
  /** The events that watchers had received at the time of each reply. */
  readonly replies: unknown[] = []
  private readonly random: SeededRandom

  constructor(table: WatchTable, seed: number) {
    this.watches = new TextWatches(table)
    this.random = new SeededRandom(seed)
  }

  act(zxid: number): void {
    const { watches, random, watchers } = this
    const index = random.below(watchers.length)
    const watcher = watchers[index] as RecordingWatcher
    const path = PATHS[random.below(PATHS.length)] as string
    const choice = random.below(40)
    if (choice < 12) watches.addData(watcher, path, WATCH_STANDARD)
    else if (choice < 20) watches.addChild(watcher, path, WATCH_STANDARD)
    else if (choice < 23) watches.addPersistent(watcher, path, choice > 20)
    else if (choice < 26) this.replies.push(watches.remove(watcher, path, 7, WATCH_PERSISTENT))
    else if (choice < 27) {
      watches.table.removeWatcher(watcher)
      watchers[index] = new RecordingWatcher()
    } else if (choice < 30) {
      watches.table.catchUp(watcher)
      this.replies.push([...watcher.notifications])
    } else if (choice < 34 || path === '/') watches.dataChanged(path, zxid)
    else if (choice < 37) watches.created(path, zxid)
    else watches.deleted(path, zxid)
  }
}

test('deferring events changes neither their order relative to replies nor the remaining watches', () => {
  let longestQueue = 0
  for (let seed = 1; seed <= 100; seed++) {
    const plain = new Side(new WatchTable(1), seed)
    const deferring = new Side(deferringTable(), seed)
    const { deferred } = deferring.watches.table
    const random = new SeededRandom(seed + 1e6)
    for (let zxid = 1; zxid <= 300; zxid++) {
      plain.act(zxid)
      deferring.act(zxid)
      longestQueue = Math.max(longestQueue, deferred.count)
      if (random.below(1 + (seed % 10)) === 0) deferred.notifySome(1 + random.below(3))
    }
    deferred.notifySome(Number.POSITIVE_INFINITY)
    const outcome = ({ replies, watchers, watches: { table } }: Side): unknown[] => [
      replies,
      watchers.map(({ notifications }) => notifications),
      [table.dataCount, table.childCount, table.dataPathCount],
    ]
    expect(outcome(deferring), `seed ${seed}`).toEqual(outcome(plain))
  }
  expect(longestQueue).toBeGreaterThan(10)
})

test('the queue is bounded', () => {
  const watches = new TextWatches(deferringTable())
  const watchers = [new RecordingWatcher(), new RecordingWatcher()]
  for (const watcher of watchers) watches.addPersistent(watcher, '/a', false)
  for (let zxid = 1; zxid <= 1000; zxid++) watches.dataChanged('/a', zxid)
  expect([watches.table.deferred.count, ...watchers.map(({ notifications }) => notifications.length)]).toEqual([256, 744, 744])
})

test('the ACL of a deleted node filters its deferred event, and is released afterwards', () => {
  const acls = new AclTable()
  const aclId = acls.idFor([{ perms: 1, scheme: 'digest', id: 'alice:hash' }])
  const sizeWithList = acls.size
  const watches = new TextWatches(deferringTable(acls))
  const alice = new RecordingWatcher()
  const bob = new RecordingWatcher()
  bob.forbidden.add(aclId)
  for (const watcher of [alice, bob]) watches.addData(watcher, '/a', WATCH_STANDARD)
  watches.deleted('/a', 1, aclId)
  acls.release(aclId)
  expect([alice.take(), acls.size]).toEqual([[], sizeWithList])
  watches.table.deferred.notifySome(10)
  expect([alice.take(), bob.take(), acls.size]).toEqual([['deleted /a'], [], sizeWithList - 1])
})
