// Adding, looking up and removing watches, and releasing their memory.

import { EventType } from '@tskeeper/protocol/server'
import { expect, test, vi } from 'vitest'
import { byteAreaOf } from '../../src/lib/byte-area.ts'
import { finalizePathHash, updatePathHash } from '../../src/lib/path-hash.ts'
import { WatchStore } from '../../src/watch/watch-store.ts'
import { WatchTable } from '../../src/watch/watch-table.ts'
import { WATCH_PERSISTENT, WATCH_RECURSIVE, WATCH_STANDARD } from '../../src/watch/watcher.ts'
import { areaOf } from '../txn/preparer-fixture.ts'
import { RecordingWatcher, TextWatches } from './recording-watcher.ts'

const SEED = 5

function table(): TextWatches {
  return new TextWatches(new WatchTable(SEED))
}

const countsOf = ({ table }: TextWatches): [number, number, boolean] => [table.dataCount, table.childCount, table.isEmpty()]

const ALL = WATCH_STANDARD | WATCH_PERSISTENT | WATCH_RECURSIVE
/** The data modes and child modes that each watcher type of `removeWatches` removes. */
const CHILDREN = [0, WATCH_STANDARD] as const
const DATA = [WATCH_STANDARD, 0] as const
const ANY = [ALL, ALL] as const
const PERSISTENT = [WATCH_PERSISTENT, WATCH_PERSISTENT] as const
const PERSISTENT_RECURSIVE = [WATCH_RECURSIVE, 0] as const

test('a persistent watch is a data and a child watch, and a recursive one only a data watch', () => {
  const watches = table()
  const watcher = new RecordingWatcher()
  watches.addPersistent(watcher, '/a', false)
  expect(watches.modes(watcher, '/a')).toEqual([WATCH_PERSISTENT, WATCH_PERSISTENT])
  watches.addPersistent(watcher, '/b', true)
  expect(watches.modes(watcher, '/b')).toEqual([WATCH_RECURSIVE, 0])
  expect(countsOf(watches)).toEqual([2, 1, false])
})

test('adding an existing mode changes nothing, and different modes are combined', () => {
  const watches = table()
  const watcher = new RecordingWatcher()
  for (let i = 0; i < 3; i++) {
    watches.addData(watcher, '/a', WATCH_STANDARD)
    watches.addPersistent(watcher, '/a', true)
    watches.addPersistent(watcher, '/a', false)
    watches.addChild(watcher, '/a', WATCH_STANDARD)
  }
  expect(watches.modes(watcher, '/a')).toEqual([ALL, WATCH_STANDARD | WATCH_PERSISTENT])
  expect(countsOf(watches)).toEqual([1, 1, false])
  watches.created('/a/b')
  expect(watcher.take()).toEqual(['created /a/b', 'children /a'])
})

test('a watch belongs to exactly one path and one watcher', () => {
  const watches = table()
  const one = new RecordingWatcher()
  const other = new RecordingWatcher()
  watches.addData(one, '/a', WATCH_STANDARD)
  for (const path of ['/', '/a/', '/ab', '/A', '', '/a/b']) expect(watches.modes(one, path)).toEqual([0, 0])
  expect(watches.modes(other, '/a')).toEqual([0, 0])
})

test('any string can be watched, even an invalid path', () => {
  const watches = table()
  const watcher = new RecordingWatcher()
  for (const path of ['', 'x', '//', '/a/', 'no slash']) watches.addPersistent(watcher, path, true)
  watches.created('/a')
  watches.dataChanged('/a/b')
  expect(watcher.take()).toEqual([])
  watches.table.removeWatcher(watcher)
  expect(countsOf(watches)).toEqual([0, 0, true])
})

test('the table copies the path, so the request buffer can be reused', () => {
  const watches = table()
  const watcher = new RecordingWatcher()
  const request = Buffer.from('..../a....')
  watches.table.addData(watcher, byteAreaOf(request), 4, 2, WATCH_STANDARD)
  request.fill(0)
  watches.dataChanged('/a')
  expect(watcher.take()).toEqual(['data /a'])
})

test.each([
  ['children', CHILDREN, [ALL, WATCH_PERSISTENT]],
  ['data', DATA, [WATCH_PERSISTENT | WATCH_RECURSIVE, WATCH_STANDARD | WATCH_PERSISTENT]],
  ['any', ANY, [0, 0]],
  ['persistent', PERSISTENT, [WATCH_STANDARD | WATCH_RECURSIVE, WATCH_STANDARD]],
  ['persistent recursive', PERSISTENT_RECURSIVE, [WATCH_STANDARD | WATCH_PERSISTENT, WATCH_STANDARD | WATCH_PERSISTENT]],
])('removing watches of type %s removes only the modes of that type', (_type, [dataModes, childModes], left) => {
  const watches = table()
  const watcher = new RecordingWatcher()
  const other = new RecordingWatcher()
  for (const who of [watcher, other]) {
    watches.addData(who, '/a', WATCH_STANDARD)
    watches.addChild(who, '/a', WATCH_STANDARD)
    watches.addPersistent(who, '/a', false)
    watches.addPersistent(who, '/a', true)
  }
  expect(watches.remove(watcher, '/a', dataModes, childModes)).toBe(true)
  expect(watches.modes(watcher, '/a')).toEqual(left)
  expect(watches.modes(other, '/a')).toEqual([ALL, WATCH_STANDARD | WATCH_PERSISTENT])
  expect(watches.remove(watcher, '/a', dataModes, childModes)).toBe(false)
})

test('remove reports whether a watch existed at exactly that path', () => {
  const watches = table()
  const watcher = new RecordingWatcher()
  watches.addPersistent(watcher, '/a', true)
  expect(watches.remove(watcher, '/a/b', ...ANY)).toBe(false)
  expect(watches.remove(watcher, '/a', ...DATA)).toBe(false)
  expect(watches.remove(new RecordingWatcher(), '/a', ...ANY)).toBe(false)
  expect(watches.remove(watcher, '/a', ...PERSISTENT_RECURSIVE)).toBe(true)
  expect(countsOf(watches)).toEqual([0, 0, true])
  watches.created('/a/b')
  expect(watcher.take()).toEqual([])
})

test('removing a watcher removes all its watches and no others', () => {
  const watches = table()
  const gone = new RecordingWatcher()
  const stays = new RecordingWatcher()
  for (let i = 0; i < 100; i++) {
    for (const watcher of [gone, stays]) {
      watches.addData(watcher, `/n${i}`, WATCH_STANDARD)
      watches.addChild(watcher, `/n${i % 10}`, WATCH_STANDARD)
      watches.addPersistent(watcher, `/p${i % 7}`, i % 2 === 0)
    }
  }
  const [dataCount, childCount] = countsOf(watches)
  watches.table.removeWatcher(gone)
  watches.table.removeWatcher(gone)
  expect(countsOf(watches)).toEqual([dataCount / 2, childCount / 2, false])
  watches.dataChanged('/n1')
  watches.created('/p2/new')
  expect(gone.take()).toEqual([])
  expect(stays.take()).toEqual(['data /n1', 'created /p2/new', 'children /p2'])
  watches.table.removeWatcher(stays)
  expect(countsOf(watches)).toEqual([0, 0, true])
})

test('a watcher with many watches is cleaned up in steps, but leaves the counts at once', () => {
  const watches = table()
  const gone = new RecordingWatcher()
  const stays = new RecordingWatcher()
  const pathCount = 5000
  for (let i = 0; i < pathCount; i++) {
    watches.addPersistent(gone, `/n${i}`, i % 2 === 0)
    watches.addChild(gone, `/n${i}`, WATCH_STANDARD)
  }
  watches.addData(stays, '/n7', WATCH_STANDARD)
  watches.table.removeWatcher(gone)
  expect(countsOf(watches)).toEqual([1, 0, false])
  expect(watches.table.dataWatcherCount).toBe(1)
  let steps = 0
  for (; watches.table.hasLeaving; steps++) {
    // Events between the steps must not subtract a watch twice.
    watches.deleted(`/n${steps}`)
    watches.table.forgetSome(100)
  }
  expect(steps).toBeGreaterThanOrEqual(pathCount / 100)
  expect(countsOf(watches)).toEqual([0, 0, true])
  expect([watches.table.dataPathCount, watches.table.dataWatcherCount]).toEqual([0, 0])
  expect(stays.take()).toEqual(['deleted /n7'])
})

test('a recursive watch adds no work for other watches on the same or another node', () => {
  const watches = table()
  const plain = Array.from({ length: 100 }, () => new RecordingWatcher())
  for (const watcher of plain) watches.addData(watcher, '/a', WATCH_STANDARD)
  const below = new RecordingWatcher()
  watches.addPersistent(below, '/a', true)
  // The test inspects internals, to check that no event scans all watchers of the node.
  const looks = vi.spyOn(WatchStore.prototype, 'holderOf')
  watches.dataChanged('/a/b')
  expect(looks).toHaveBeenCalledTimes(1)
  looks.mockRestore()
  expect(below.take()).toEqual(['data /a/b'])
})

test('one-shot watches leave no state behind after they fire', () => {
  const watches = table()
  const watcher = new RecordingWatcher()
  watches.addData(watcher, '/a', WATCH_STANDARD)
  watches.addChild(watcher, '/a', WATCH_STANDARD)
  watches.addChild(watcher, '/', WATCH_STANDARD)
  watches.deleted('/a')
  expect(watcher.take()).toEqual(['deleted /a', 'children /'])
  expect(countsOf(watches)).toEqual([0, 0, true])
})

test('ancestors get no events without a recursive watch, also after the last one is removed', () => {
  const watches = table()
  const watcher = new RecordingWatcher()
  watches.addPersistent(watcher, '/a', true)
  watches.addPersistent(watcher, '/a', true)
  expect(watches.remove(watcher, '/a', ...PERSISTENT_RECURSIVE)).toBe(true)
  watches.addPersistent(watcher, '/a', false)
  watches.dataChanged('/a/b')
  expect(watcher.take()).toEqual([])
  watches.addPersistent(watcher, '/', true)
  watches.dataChanged('/a/b')
  expect(watcher.take()).toEqual(['data /a/b'])
})

test('a recursive watch covers descendants, but not siblings with the same name prefix', () => {
  const watches = table()
  const watcher = new RecordingWatcher()
  watches.addPersistent(watcher, '/a', true)
  for (const path of ['/a', '/a/b', '/a/b/c', '/ab', '/b/a', '/b']) watches.dataChanged(path)
  expect(watcher.take()).toEqual(['data /a', 'data /a/b', 'data /a/b/c'])
})

test('a watcher may be removed during its event, and the others still get theirs', () => {
  const watches = table()
  const leaving = new (class extends RecordingWatcher {
    override notify(frame: Uint8Array, length: number): void {
      super.notify(frame, length)
      watches.table.removeWatcher(this)
    }
  })()
  const others = [new RecordingWatcher(), new RecordingWatcher()] as const
  watches.addData(others[0], '/a', WATCH_STANDARD)
  for (const path of ['/', '/a']) watches.addPersistent(leaving, path, true)
  watches.addChild(leaving, '/a', WATCH_STANDARD)
  watches.addData(others[1], '/a', WATCH_STANDARD)
  watches.deleted('/a')
  expect([leaving.take(), others[0].take(), others[1].take()]).toEqual([['deleted /a'], ['deleted /a'], ['deleted /a']])
  expect(countsOf(watches)).toEqual([0, 0, true])
})

test('paths whose hashes collide are kept apart', () => {
  const watches = table()
  const byHash = new Map<number, string>()
  const watcher = new RecordingWatcher()
  const hashOf = (path: string): number => finalizePathHash(updatePathHash(SEED, areaOf(path).view, 0, path.length))
  let pair: [string, string] | null = null
  for (let i = 0; pair === null; i++) {
    const path = `/${i.toString(36)}`
    const other = byHash.get(hashOf(path))
    if (other !== undefined) pair = [other, path]
    byHash.set(hashOf(path), path)
  }
  const [first, second] = pair
  watches.addData(watcher, first, WATCH_STANDARD)
  watches.addData(watcher, second, WATCH_STANDARD)
  watches.addPersistent(watcher, first, false)
  watches.dataChanged(second)
  expect(watcher.take()).toEqual([`data ${second}`])
  watches.dataChanged(second)
  watches.dataChanged(first)
  expect(watcher.take()).toEqual([`data ${first}`])
  expect(watches.modes(watcher, first)).toEqual([WATCH_PERSISTENT, WATCH_PERSISTENT])
  watches.addData(watcher, second, WATCH_STANDARD)
  expect(watches.remove(watcher, first, ...ANY)).toBe(true)
  expect([watches.modes(watcher, first), watches.modes(watcher, second)]).toEqual([
    [0, 0],
    [WATCH_STANDARD, 0],
  ])
  watches.dataChanged(second)
  expect(watcher.take()).toEqual([`data ${second}`])
  expect(countsOf(watches)).toEqual([0, 0, true])
})

test('the memory of a watch is released with the watch, not only with its watcher', () => {
  const watches = table()
  const watcher = new RecordingWatcher()
  watches.addPersistent(watcher, '/kept', false)
  for (let i = 0; i < 100; i++) {
    watches.addData(watcher, `/n${i}`, WATCH_STANDARD)
    watches.addChild(watcher, `/n${i}`, WATCH_STANDARD)
    if (i % 2 === 0) watches.deleted(`/n${i}`)
    else watches.remove(watcher, `/n${i}`, ...ANY)
  }
  // Memory must not accumulate for a client that stays connected for months.
  expect(watches.table.listing.countPathsOf(watcher)).toBe(1)
  watches.remove(watcher, '/kept', ...PERSISTENT)
  expect(watches.table.listing.countPathsOf(watcher)).toBe(0)
})

test('the paths with data watches are listed with their watchers', () => {
  const watches = table()
  const one = new RecordingWatcher('one')
  const other = new RecordingWatcher('other')
  watches.addData(one, '/a', WATCH_STANDARD)
  watches.addData(other, '/a', WATCH_PERSISTENT)
  watches.addPersistent(one, '/é', true)
  watches.addChild(other, '/only-children', WATCH_STANDARD)
  const byPath = [...watches.table.listing.dataWatches()].flatMap((found) => (found === null ? [] : [[found[0], [...found[1]]]]))
  expect(byPath.sort()).toEqual([
    ['/a', [one, other]],
    ['/é', [one]],
  ])
  const byWatcher = [...watches.table.listing.dataWatchers()].map(([watcher, paths]) => [watcher, [...paths]])
  expect(byWatcher).toEqual([
    [one, ['/a', '/é']],
    [other, ['/a', null]],
  ])
  expect([watches.table.dataPathCount, watches.table.dataWatcherCount]).toEqual([2, 2])
})

test('the listing gives the paths of a watcher, and the watchers and modes of a path', () => {
  const watches = table()
  const one = new RecordingWatcher('one')
  const other = new RecordingWatcher('other')
  watches.addPersistent(one, '/é', false)
  watches.addData(one, '/é', WATCH_STANDARD)
  watches.addChild(other, '/é', WATCH_STANDARD)
  watches.addData(one, '/b', WATCH_STANDARD)
  expect([...watches.table.listing.watchersAt('/é')]).toEqual([
    [one, WATCH_PERSISTENT | WATCH_STANDARD, WATCH_PERSISTENT],
    [other, 0, WATCH_STANDARD],
  ])
  expect([...watches.table.listing.watchersAt('/c')]).toEqual([])
  expect([...watches.table.listing.pathsOf(one)].sort()).toEqual(['/b', '/é'])
  expect([watches.table.listing.countPathsOf(one), watches.table.listing.countPathsOf(other)]).toEqual([2, 1])
  watches.table.removeWatcher(one)
  expect([[...watches.table.listing.pathsOf(one)], watches.table.listing.countPathsOf(one)]).toEqual([[], 0])
})

test('onFired gets the type and recipient count of each delivered event only', () => {
  const watches = table()
  const fired: [number, number][] = []
  watches.table.onFired = (type, watcherCount) => fired.push([type, watcherCount])
  const watchers = [new RecordingWatcher(), new RecordingWatcher(), new RecordingWatcher()]
  watchers[2]?.forbidden.add(7)
  for (const watcher of watchers) {
    watches.addData(watcher, '/a', WATCH_STANDARD)
    watches.addChild(watcher, '/a', WATCH_STANDARD)
  }
  watches.dataChanged('/b')
  watches.dataChanged('/a', 1, 7)
  watches.created('/a/b')
  expect(fired).toEqual([
    [EventType.nodeDataChanged, 2],
    [EventType.nodeChildrenChanged, 3],
  ])
})

test('the first watch in the table can be on the empty path', () => {
  const watches = table()
  const watcher = new RecordingWatcher()
  watches.addData(watcher, '', WATCH_STANDARD)
  expect([watches.modes(watcher, ''), [...watches.table.listing.pathsOf(watcher)]]).toEqual([[WATCH_STANDARD, 0], ['']])
})

test('an event that removes other watchers of its path still reaches the rest exactly once', () => {
  const watches = new TextWatches(new WatchTable(1))
  const watchers = Array.from({ length: 6 }, () => new RecordingWatcher())
  for (const [index, watcher] of watchers.entries())
    watches.addData(watcher, '/a', index % 2 === 0 ? WATCH_STANDARD : WATCH_PERSISTENT)
  const ending = watchers[1] as RecordingWatcher
  ending.notify = () => {
    for (const watcher of watchers.slice(1, 4)) watches.table.removeWatcher(watcher)
  }
  watches.dataChanged('/a')
  expect([watchers.map((watcher) => watcher.take().length), watches.table.dataCount]).toEqual([[1, 0, 0, 0, 1, 1], 1])
})
