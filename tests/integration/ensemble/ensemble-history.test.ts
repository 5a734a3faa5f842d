// Checks that the history checker finds each kind of broken guarantee. Each test plants one into a correct history.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { EnsembleHistory, judgeHistory, type LoadKind, type LoadOperation } from '../../support/ensemble-history.ts'
import type { DumpedNode } from '../../support/tree.ts'

interface Written {
  readonly operation: LoadOperation
  readonly zxid: number
}

/** Builds histories. By default each request has its answer before the next one starts. */
class Scene {
  readonly history = new EnsembleHistory()
  readonly #nodes = new Map<string, DumpedNode>()
  #nowMs = 0

  /** A write with its answer. */
  write(session: number, kind: LoadKind, path: string, value: string | null, zxid: number, version = 0): Written {
    const operation = this.#send(session, kind, path, value)
    this.#answer(operation, zxid)
    operation.version = version
    if (kind === 'delete') this.#nodes.delete(path)
    else this.show(path, value ?? '', zxid, version)
    return { operation, zxid }
  }

  /** Adds creates that all start before the first answer: session, name and zxid of each, in the order of sending. */
  createTogether(...creates: readonly (readonly [session: number, name: string, zxid: number])[]): void {
    const sent = creates.map(([session, name]) => this.#send(session, 'create', `/load/${name}`, name))
    for (const [index, [, name, zxid]] of creates.entries()) {
      const operation = sent[index]
      if (operation !== undefined) this.#answer(operation, zxid)
      this.show(`/load/${name}`, name, zxid, 0)
    }
  }

  unanswered(session: number, kind: LoadKind, path: string, value: string): void {
    this.#send(session, kind, path, value)
  }

  read(session: number, kind: LoadKind, path: string, value: string, mzxid: number, zxid: number): void {
    const operation = this.#send(session, kind, path, value)
    operation.mzxid = mzxid
    this.#answer(operation, zxid)
  }

  /** Sets a node in the final tree. */
  show(path: string, value: string, mzxid: number, version: number): void {
    const stat = {
      czxid: mzxid,
      mzxid,
      ctime: 0,
      mtime: 0,
      version,
      cversion: 0,
      aversion: 0,
      ephemeralOwner: 0n,
      dataLength: value.length,
      numChildren: 0,
      pzxid: mzxid,
    }
    this.#nodes.set(path, { path, data: Buffer.from(value).toString('hex'), stat, acl: [] })
  }

  hide(path: string): void {
    this.#nodes.delete(path)
  }

  get violations(): readonly string[] {
    return judgeHistory(this.history, '/load', [...this.#nodes.values()]).violations
  }

  #send(session: number, kind: LoadKind, path: string, value: string | null): LoadOperation {
    const operation: LoadOperation = { ...this.history.record(session, kind, path, value), sentMs: this.#nowMs++ }
    this.history.operations[this.history.operations.length - 1] = operation
    return operation
  }

  #answer(operation: LoadOperation, zxid: number): void {
    this.history.acknowledged(operation, zxid)
    operation.doneMs = this.#nowMs++
  }
}

function orderlyScene(): Scene {
  const scene = new Scene()
  scene.write(0, 'create', '/load/a', 'a', 11)
  scene.write(1, 'set', '/load/s', 'one', 12, 1)
  scene.write(0, 'set', '/load/s', 'two', 13, 2)
  scene.read(1, 'read', '/load/s', 'one', 12, 12)
  scene.read(1, 'sync-read', '/load/s', 'two', 13, 13)
  return scene
}

test('a correct history passes, even with stale reads of other sessions and unanswered writes', () => {
  const scene = orderlyScene()
  scene.unanswered(0, 'set', '/load/s', 'three')
  scene.read(1, 'read', '/load/s', 'three', 14, 14)
  scene.show('/load/s', 'three', 14, 3)
  expect(scene.violations).toEqual([])
})

test('a sync that a replaced leader answers with old data is a violation', () => {
  const scene = orderlyScene()
  scene.write(0, 'set', '/load/s', 'newer', 2 ** 32 + 20, 3)
  scene.read(2, 'sync-read', '/load/s', 'two', 13, 13)
  expect(scene.violations.join()).toMatch(/came after a sync/)
})

test('concurrent requests of different sessions may take effect in any order, but those of one session may not', () => {
  const scene = orderlyScene()
  scene.createTogether([0, 'first', 15], [1, 'second', 14])
  expect(scene.violations).toEqual([])
  const oneSession = orderlyScene()
  oneSession.createTogether([0, 'first', 15], [0, 'second', 14])
  expect(oneSession.violations.join('\n')).toMatch(/the session's zxid decreased/)
})

test("the client's manual states the scope of the ordering guarantee", () => {
  const page = readFileSync(new URL('../../../docs/using/client.md', import.meta.url), 'utf8')
  expect(page).toMatch(/order holds for one session.*different sessions have no such order/is)
})

test.for<[string, (scene: Scene) => void, RegExp]>([
  ['an acknowledged create that is gone', (scene) => scene.hide('/load/a'), /lost: create \/load\/a/],
  ['an acknowledged set that is gone', (scene) => scene.show('/load/s', 'one', 12, 1), /lost: set \/load\/s "two"/],
  ['another value than the acknowledged one', (scene) => scene.show('/load/s', 'other', 13, 2), /lost: set \/load\/s "two"/],
  [
    'a node that was deleted',
    (scene) => (scene.write(0, 'delete', '/load/a', null, 14), scene.show('/load/a', 'a', 11, 0)),
    /lost: delete/,
  ],
  ['a node that nobody asked for', (scene) => scene.show('/load/x', 'x', 14, 1), /no client requested/],
  ['a session whose writes go back', (scene) => scene.write(0, 'create', '/load/b', 'b', 10), /the session's zxid decreased/],
  ['a later write in front of an earlier one', (scene) => scene.write(2, 'create', '/load/b', 'b', 10), /is ordered after it/],
  [
    'one zxid for the writes of two sessions',
    (scene) => scene.write(2, 'create', '/load/b', 'b', 13),
    /two writes have the same zxid/,
  ],
  ['a version that was skipped', (scene) => scene.write(2, 'set', '/load/s', 'b', 14, 5), /has 2 unexplained updates/],
  ['a version that comes twice', (scene) => scene.write(2, 'set', '/load/s', 'b', 14, 2), /does not rise/],
  ['a session whose reads go back', (scene) => scene.read(1, 'read', '/load/s', 'one', 12, 12), /the session's zxid decreased/],
  ['a read that misses what its zxid covers', (scene) => scene.read(2, 'read', '/load/s', 'one', 12, 13), /does not show/],
  ['a read from the future', (scene) => scene.read(2, 'read', '/load/s', 'two', 13, 12), /later than its zxid/],
  ['a read of another value', (scene) => scene.read(2, 'read', '/load/s', 'one', 13, 13), /another value/],
  ['a read of a value that nobody wrote', (scene) => scene.read(2, 'read', '/load/s', 'what', 14, 14), /explains: what/],
  ['a stale read behind a sync', (scene) => scene.read(2, 'sync-read', '/load/s', 'one', 12, 12), /came after a sync/],
])('the checker finds %s', ([, plant, expected]) => {
  const scene = orderlyScene()
  plant(scene)
  expect(scene.violations.join('\n')).toMatch(expected)
})
