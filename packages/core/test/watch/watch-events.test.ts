// Which operations fire which kinds of watches, in which order, and how ACLs filter the events.

import { type Acl, EventType, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { WATCH_STANDARD } from '../../src/watch/watcher.ts'
import { areaOf, openAcl, PreparerFixture } from '../txn/preparer-fixture.ts'
import { RecordingWatcher, TextWatches } from './recording-watcher.ts'

type Kind = 'data' | 'child' | 'persistent' | 'recursive'

const kinds: readonly Kind[] = ['data', 'child', 'persistent', 'recursive']

interface Watched {
  readonly bench: PreparerFixture
  readonly watches: TextWatches
}

/** The tree / - /p - /p/n - /p/n/c, and the watches of its database. */
function planted(): Watched {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/p'), bench.create('/p/n'), bench.create('/p/n/c'))
  return { bench, watches: new TextWatches(bench.database.watches) }
}

function watch(watches: TextWatches, kind: Kind, path: string, watcher = new RecordingWatcher(kind)): RecordingWatcher {
  if (kind === 'data') watches.addData(watcher, path, WATCH_STANDARD)
  else if (kind === 'child') watches.addChild(watcher, path, WATCH_STANDARD)
  else watches.addPersistent(watcher, path, kind === 'recursive')
  return watcher
}

/** The events that each kind of watch on /p/n gets for an operation. Each kind is tested in its own database. */
function toldOf(
  operate: (bench: PreparerFixture) => void,
  prepare: (bench: PreparerFixture) => void = () => {},
): Record<Kind, string[]> {
  const entries = kinds.map((kind) => {
    const { bench, watches } = planted()
    prepare(bench)
    const watcher = watch(watches, kind, '/p/n')
    operate(bench)
    return [kind, watcher.take()] as const
  })
  return Object.fromEntries(entries) as Record<Kind, string[]>
}

const run = (bench: PreparerFixture, ...prepared: ReturnType<PreparerFixture['create']>[]): void => {
  for (const transaction of prepared) expect(transaction.code).toBe(0)
  bench.apply(...prepared)
}

const emptied = (bench: PreparerFixture): void => run(bench, bench.delete('/p/n/c'))
const gone = (bench: PreparerFixture): void => run(bench, bench.delete('/p/n/c'), bench.delete('/p/n'))
const nothing = { data: [], child: [], persistent: [], recursive: [] }

test('the node is created', () => {
  for (const flags of [0, 1] as const) {
    expect(toldOf((bench) => run(bench, bench.create('/p/n', '', flags)), gone)).toEqual({
      data: ['created /p/n'],
      child: [],
      persistent: ['created /p/n'],
      recursive: ['created /p/n'],
    })
  }
})

test('the node is deleted', () => {
  const all = ['deleted /p/n']
  expect(toldOf((bench) => run(bench, bench.delete('/p/n')), emptied)).toEqual({
    data: all,
    child: all,
    persistent: all,
    recursive: all,
  })
})

test('the data of the node is set, to another value or the same', () => {
  for (const data of ['other', '', null]) {
    expect(toldOf((bench) => run(bench, bench.setData('/p/n', data)))).toEqual({
      data: ['data /p/n'],
      child: [],
      persistent: ['data /p/n'],
      recursive: ['data /p/n'],
    })
  }
})

test('a child of the node is created', () => {
  expect(toldOf((bench) => run(bench, bench.create('/p/n/new')))).toEqual({
    data: [],
    child: ['children /p/n'],
    persistent: ['children /p/n'],
    recursive: ['created /p/n/new'],
  })
})

test('a child of the node is deleted', () => {
  expect(toldOf((bench) => run(bench, bench.delete('/p/n/c')))).toEqual({
    data: [],
    child: ['children /p/n'],
    persistent: ['children /p/n'],
    recursive: ['deleted /p/n/c'],
  })
})

test('setting the data of a child fires only a recursive watch', () => {
  expect(toldOf((bench) => run(bench, bench.setData('/p/n/c', 'x')))).toEqual({ ...nothing, recursive: ['data /p/n/c'] })
})

test('a deeper change fires only a recursive watch, and never as a children event', () => {
  const recursive = ['created /p/n/c/d', 'data /p/n/c/d', 'deleted /p/n/c/d']
  const operate = (bench: PreparerFixture): void =>
    run(bench, bench.create('/p/n/c/d'), bench.setData('/p/n/c/d', 'x'), bench.delete('/p/n/c/d'))
  expect(toldOf(operate)).toEqual({ ...nothing, recursive })
})

test('setACL, check and failed writes fire no watch', () => {
  expect(toldOf((bench) => run(bench, bench.setAcl('/p/n', openAcl)))).toEqual(nothing)
  expect(toldOf((bench) => run(bench, bench.multi({ op: Op.check, request: { path: '/p/n', version: 0 } })))).toEqual(nothing)
  const fail = (bench: PreparerFixture): void => {
    const failed = [bench.delete('/p/n'), bench.setData('/p/n', 'x', 9), bench.create('/p/n')]
    for (const { code } of failed) expect(code).not.toBe(0)
    const multi = bench.multi(
      { op: Op.setData, request: { path: '/p/n', data: null, version: -1 } },
      { op: Op.delete, request: { path: '/none', version: -1 } },
    )
    bench.apply(...failed, multi)
  }
  expect(toldOf(fail)).toEqual(nothing)
})

test('expired containers, TTL nodes and ephemeral nodes fire watches like ordinary deletes', () => {
  const all = ['deleted /p/n']
  const every = { data: all, child: all, persistent: all, recursive: all }
  const container = (bench: PreparerFixture): void => {
    gone(bench)
    run(bench, bench.create('/p/n', '', 4))
  }
  expect(toldOf((bench) => run(bench, bench.deleteContainer('/p/n')), container)).toEqual(every)
  const ephemeral = (bench: PreparerFixture): void => {
    gone(bench)
    run(bench, bench.create('/p/n', '', 1, 7n))
  }
  expect(toldOf((bench) => run(bench, bench.closeSession(7n)), ephemeral)).toEqual(every)
})

test('a reconfiguration is a change of the data of /zookeeper/config', () => {
  const { bench, watches } = planted()
  const watcher = watch(watches, 'data', '/zookeeper/config')
  bench.identities = [{ scheme: 'super', id: '' }]
  run(bench, bench.setData('/zookeeper/config', 'version=1'))
  expect(watcher.take()).toEqual(['data /zookeeper/config'])
})

test('updates of quota usage fire no watch', () => {
  const { bench, watches } = planted()
  run(bench, bench.create('/zookeeper/quota/p'), bench.create('/zookeeper/quota/p/zookeeper_limits', 'count=9,bytes=9'))
  run(bench, bench.create('/zookeeper/quota/p/zookeeper_stats'))
  const watcher = watch(watches, 'persistent', '/zookeeper/quota/p/zookeeper_stats')
  run(bench, bench.create('/p/another', 'x'))
  expect(bench.data('/zookeeper/quota/p/zookeeper_stats')).toBe('count=4,bytes=1')
  expect(watcher.take()).toEqual([])
})

test('data and child events of the root have the path /', () => {
  for (const [kind, notifications] of [
    ['data', ['data /']],
    ['child', ['children /']],
    ['persistent', ['children /', 'data /', 'children /']],
    ['recursive', ['created /x', 'data /', 'deleted /x']],
  ] as const) {
    const { bench, watches } = planted()
    const watcher = watch(watches, kind, '/')
    run(bench, bench.create('/x'), bench.setData('/', 'y'), bench.delete('/x'))
    expect(watcher.take()).toEqual(notifications)
  }
})

test('a one-shot watch gets one event, a persistent one gets them all', () => {
  const { bench, watches } = planted()
  const once = watch(watches, 'data', '/p/n')
  const always = watch(watches, 'persistent', '/p/n')
  run(bench, bench.setData('/p/n', '1'), bench.setData('/p/n', '2'))
  expect([once.take(), always.take()]).toEqual([['data /p/n'], ['data /p/n', 'data /p/n']])
})

test('a one-shot watch that is set again gets the next event, too', () => {
  const { bench, watches } = planted()
  const watcher = new RecordingWatcher()
  for (let i = 0; i < 5; i++) {
    watch(watches, 'data', '/p/n', watcher)
    run(bench, bench.setData('/p/n', String(i)))
  }
  expect(watcher.take()).toHaveLength(5)
})

test('a recursive watch gets the events of all descendants, and a persistent watch only children events', () => {
  const bench = new PreparerFixture()
  const watches = new TextWatches(bench.database.watches)
  bench.apply(bench.create('/w'))
  const recursive = watch(watches, 'recursive', '/w')
  const persistent = watch(watches, 'persistent', '/w')
  run(bench, bench.create('/w/y'), bench.setData('/w/y', ''), bench.create('/w/y/z'), bench.setData('/w', ''))
  run(bench, bench.delete('/w/y/z'), bench.delete('/w/y'), bench.delete('/w'), bench.create('/w'))
  expect(recursive.take()).toEqual([
    ...['created /w/y', 'data /w/y', 'created /w/y/z', 'data /w'],
    ...['deleted /w/y/z', 'deleted /w/y', 'deleted /w', 'created /w'],
  ])
  expect(persistent.take()).toEqual(['children /w', 'data /w', 'children /w', 'deleted /w', 'created /w'])
})

// --- one connection, several watches -----------------------------------------------------------

test('a connection with a data and a child watch gets one event for a delete', () => {
  const { bench, watches } = planted()
  const watcher = new RecordingWatcher()
  for (const kind of kinds) watch(watches, kind, '/p/n', watcher)
  watch(watches, 'recursive', '/p', watcher)
  watch(watches, 'recursive', '/', watcher)
  emptied(bench)
  // Recursive watches get created and deleted events for the child, and the other watches get children events.
  expect(watcher.take()).toEqual(['deleted /p/n/c', 'children /p/n'])
  run(bench, bench.delete('/p/n'))
  expect(watcher.take()).toEqual(['deleted /p/n'])
  run(bench, bench.create('/p/n'), bench.setData('/p/n', 'x'))
  expect(watcher.take()).toEqual(['created /p/n', 'data /p/n'])
})

test('a one-shot watch is used up even if another watch of the connection delivered the event', () => {
  const { bench, watches } = planted()
  const watcher = new RecordingWatcher()
  for (const kind of ['data', 'child', 'persistent'] as const) watch(watches, kind, '/p/n', watcher)
  emptied(bench)
  run(bench, bench.delete('/p/n'))
  watches.remove(watcher, '/p/n', 2, 2)
  expect(watches.modes(watcher, '/p/n')).toEqual([0, 0])
  expect(bench.database.watches.isEmpty()).toBe(true)
})

// --- order -------------------------------------------------------------------------------------

test('events come in the order of the transactions, and for each: data watches, child watches, the parent’s child watches', () => {
  const bench = new PreparerFixture()
  bench.apply(bench.create('/p'), bench.create('/p/n'))
  const watches = new TextWatches(bench.database.watches)
  const journal: [string, string][] = []
  const [child, data, parent, above] = ['child', 'data', 'parent', 'above'].map((name) => new RecordingWatcher(name, journal))
  watches.addChild(child as RecordingWatcher, '/p/n', WATCH_STANDARD)
  watches.addData(data as RecordingWatcher, '/p/n', WATCH_STANDARD)
  watches.addChild(parent as RecordingWatcher, '/p', WATCH_STANDARD)
  watches.addPersistent(above as RecordingWatcher, '/', true)
  run(bench, bench.delete('/p/n'), bench.create('/p/n'))
  expect(journal).toEqual([
    ['above', 'deleted /p/n'],
    ['data', 'deleted /p/n'],
    ['child', 'deleted /p/n'],
    ['parent', 'children /p'],
    ['above', 'created /p/n'],
  ])
})

test('events follow the order of the parts in a multi, and the order of the nodes at the end of a session', () => {
  const { bench, watches } = planted()
  const watcher = watch(watches, 'recursive', '/')
  const children = watch(watches, 'persistent', '/')
  const create = (path: string) => ({ op: Op.create, request: { path, data: null, acl: openAcl, flags: 1 } }) as const
  const multi = bench.multi(create('/z'), create('/a'), { op: Op.setData, request: { path: '/z', data: null, version: 0 } })
  bench.apply(multi)
  expect(watcher.take()).toEqual(['created /z', 'created /a', 'data /z'])
  expect(children.take()).toEqual(['children /', 'children /'])
  run(bench, bench.closeSession(1n))
  expect(watcher.take()).toEqual(['deleted /z', 'deleted /a'])
  expect(children.take()).toEqual(['children /', 'children /'])
})

test('every event carries the zxid of the transaction that caused it', () => {
  const { bench, watches } = planted()
  const watcher = watch(watches, 'persistent', '/p')
  run(bench, bench.create('/p/e', '', 1, 7n), bench.create('/p/f', '', 1, 7n), bench.closeSession(7n), bench.setData('/p', ''))
  expect(watcher.notifications.map(({ type, zxid }) => [type, zxid])).toEqual([
    [EventType.nodeChildrenChanged, 4],
    [EventType.nodeChildrenChanged, 5],
    [EventType.nodeChildrenChanged, 6],
    [EventType.nodeChildrenChanged, 6],
    [EventType.nodeDataChanged, 7],
  ])
})

test('an event is sent after the tree has changed and before the reply to the write', () => {
  const { bench, watches } = planted()
  const seen: (string | null)[] = []
  const watcher = new (class extends RecordingWatcher {
    override notify(frame: Uint8Array, length: number): void {
      super.notify(frame, length)
      seen.push(bench.exists('/p/new') ? bench.data('/p/new') : null)
    }
  })()
  watch(watches, 'recursive', '/p', watcher)
  run(bench, bench.create('/p/new', 'first'), bench.setData('/p/new', 'second'))
  expect(seen).toEqual(['first', 'second'])
})

// --- events are filtered by ACL ----------------------------------------------------------------

const secret: readonly Acl[] = [{ perms: 31, scheme: 'digest', id: 'owner:hash' }]

/** /s and /s/n, readable only by their owner, and a watcher of each kind with another identity. */
function guarded(path: string): [PreparerFixture, Record<Kind, RecordingWatcher>] {
  const bench = new PreparerFixture()
  bench.identities = [{ scheme: 'digest', id: 'owner:hash' }]
  run(bench, bench.create('/s', '', 0, 1n, secret), bench.create('/s/n', '', 0, 1n, secret))
  const watches = new TextWatches(bench.database.watches)
  const secretId = bench.database.acls.copy().find(({ acl }) => acl[0]?.scheme === 'digest')?.id ?? 0
  const entries = kinds.map((kind) => {
    const watcher = watch(watches, kind, path)
    watcher.forbidden.add(secretId)
    return [kind, watcher] as const
  })
  return [bench, Object.fromEntries(entries) as Record<Kind, RecordingWatcher>]
}

test('a watcher without read permission gets no event, but its one-shot watch is used up', () => {
  const [bench, watchers] = guarded('/s/n')
  run(bench, bench.setData('/s/n', 'x'), bench.delete('/s/n'))
  for (const kind of kinds) expect(watchers[kind].take()).toEqual([])
  // The one-shot watches are used up, and the persistent ones remain.
  const watches = new TextWatches(bench.database.watches)
  const left = kinds.map((kind) => watches.modes(watchers[kind], '/s/n'))
  expect(left).toEqual([
    [0, 0],
    [0, 0],
    [2, 2],
    [4, 0],
  ])
})

test('events are filtered by the current ACL: that of the created or deleted node, or of the parent for children events', () => {
  const [bench, watchers] = guarded('/s/n')
  run(bench, bench.delete('/s/n'))
  run(bench, bench.create('/s/n'))
  expect(kinds.map((kind) => watchers[kind].take())).toEqual([[], [], ['created /s/n'], ['created /s/n']])
  run(bench, bench.create('/s/n/c', '', 0, 1n, secret))
  // The child is secret, the list of children is not.
  expect(kinds.map((kind) => watchers[kind].take())).toEqual([[], [], ['children /s/n'], []])
  run(bench, bench.setAcl('/s/n', secret), bench.delete('/s/n/c'), bench.delete('/s/n'))
  expect(kinds.map((kind) => watchers[kind].take())).toEqual([[], [], [], []])
})

test('a recursive watch gets events for a readable child of an unreadable parent', () => {
  const [bench, watchers] = guarded('/s')
  run(bench, bench.create('/s/open'))
  expect(kinds.map((kind) => watchers[kind].take())).toEqual([[], [], [], ['created /s/open']])
})

test('read permission is checked when the event fires, not when the watch is set', () => {
  const [bench, watchers] = guarded('/s/n')
  watchers.persistent.forbidden.clear()
  run(bench, bench.setData('/s/n', 'x'))
  expect(watchers.persistent.take()).toEqual(['data /s/n'])
})

// --- after a reconnect -------------------------------------------------------------------------

test('an event found during setWatches goes only to that watcher, with zxid -1', () => {
  const { bench, watches } = planted()
  const one = watch(watches, 'data', '/p/n')
  const other = watch(watches, 'data', '/p/n')
  const path = areaOf('/p/n')
  bench.database.watches.notifyNow(one, EventType.nodeDataChanged, path, 0, 4)
  bench.database.watches.notifyNow(one, EventType.nodeDeleted, path, 0, 4)
  expect(one.notifications.map(({ zxid }) => zxid)).toEqual([-1, -1])
  expect([one.take(), other.take()]).toEqual([['data /p/n', 'deleted /p/n'], []])
  run(bench, bench.setData('/p/n', 'x'))
  expect([one.take(), other.take()]).toEqual([['data /p/n'], ['data /p/n']])
})
