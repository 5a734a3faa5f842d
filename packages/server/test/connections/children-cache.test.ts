import { CrossThreadTreeReader, NodeField } from '@tskeeper/core'
import { ByteReader, ByteWriter, Op } from '@tskeeper/protocol/server'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { openAcl, PreparerFixture } from '../../../core/test/txn/preparer-fixture.ts'
import { ChildrenCache, type ChildrenCacheLimits } from '../../src/connections/children-cache.ts'
import { createRequest, readRequest, VirtualServer } from '../requests/virtual-server.ts'

const namesOf = (prefix: string): string[] => Array.from({ length: 20 }, (_, index) => `${prefix}${index + 10}`)

class Stage {
  readonly bench = new PreparerFixture()
  readonly cache: ChildrenCache
  /** The number of cache misses. */
  buildCount = 0

  constructor(isLong: boolean, limits: Partial<ChildrenCacheLimits> = {}) {
    const { tree } = this.bench.database
    if (isLong) tree.sliceNodes = 8
    this.cache = new ChildrenCache(tree, { countMax: 400, bytesMax: 1 << 20, ...limits })
    const writeName = tree.nodes.writeName.bind(tree.nodes)
    tree.nodes.writeName = (...parameters) => {
      this.buildCount += 1 / 20
      writeName(...parameters)
    }
  }

  fill(path: string, names: readonly string[]): void {
    for (const name of names) this.bench.run(this.bench.create(`${path}/${name}`))
  }

  parents(...paths: readonly string[]): void {
    for (const path of paths) {
      this.bench.run(this.bench.create(path))
      this.fill(path, namesOf('n'))
    }
  }

  list(path: string): string[] {
    const { database } = this.bench
    const out = new ByteWriter()
    const long = this.cache.writeOrDefer(database.tree, database.find(path), out)
    while (long?.isComplete === false) long.step()
    for (const chunk of long?.chunks ?? []) out.writeBytes(chunk)
    const input = new ByteReader(out.toBytes())
    return Array.from({ length: input.readInt() }, () => input.readString() ?? '').sort()
  }

  buildsFor(...paths: readonly string[]): number {
    this.buildCount = 0
    for (const path of paths) this.list(path)
    return Math.round(this.buildCount)
  }
}

afterEach(() => void vi.restoreAllMocks())

describe.each([
  ['short', false],
  ['long', true],
])('%s lists', (_name, isLong) => {
  test('a new node does not get the cached children of a deleted node whose record it reuses in the same multi', () => {
    const stage = new Stage(isLong)
    const { bench } = stage
    const paths = ['a', 'b', 'c', 'd']
    bench.run(
      bench.multi(
        ...paths.map((name) => ({ op: Op.create, request: { path: `/${name}`, data: null, acl: openAcl, flags: 0 as const } })),
      ),
    )
    const records = new Set<number>()
    for (const name of paths) {
      stage.fill(`/${name}`, namesOf(name))
      records.add(bench.database.find(`/${name}`))
      expect(stage.list(`/${name}`)).toEqual(namesOf(name))
      for (const child of namesOf(name)) bench.run(bench.delete(`/${name}/${child}`))
      bench.run(bench.delete(`/${name}`))
    }
    expect(records.size).toBeLessThan(paths.length)
  })

  test('a change of the children invalidates the cached list even if the cversion is at its maximum and stays the same', () => {
    const stage = new Stage(isLong)
    const { bench } = stage
    stage.parents('/p')
    bench.database.tree.nodes.setChildren(bench.database.find('/p'), 2 ** 31 - 1, 20)
    const cversion = (): number => bench.database.tree.nodes.getInt(bench.database.find('/p'), NodeField.CVERSION)
    const before = cversion()
    stage.list('/p')
    bench.run(bench.delete('/p/n10'))
    stage.fill('/p', ['other'])
    expect(cversion()).toBe(before)
    expect(stage.list('/p')).toEqual([...namesOf('n').slice(1), 'other'])
  })

  test.each([
    ['no limit is reached', {}, 3],
    ['the number of lists', { countMax: 2 }, 6],
    ['the bytes', { bytesMax: 300 }, 6],
  ])('lists are built again when they exceed a limit: %s', (_limit, limits, buildCount) => {
    const stage = new Stage(isLong, limits)
    stage.parents('/a', '/b', '/c')
    expect(stage.buildsFor('/a', '/b', '/c', '/c', '/a', '/b', '/c')).toBe(buildCount)
  })

  test.each([{ countMax: 0 }, { bytesMax: 100 }])('nothing is cached with %o', (limits) => {
    const stage = new Stage(isLong, limits)
    stage.parents('/a')
    expect([stage.buildsFor('/a', '/a'), stage.cache.byteCount]).toEqual([2, 0])
  })
})

test('a list that is too long for one turn does not grow the buffer of the connection', () => {
  const stage = new Stage(false)
  stage.parents('/p')
  for (const prefix of ['a', 'b', 'c']) stage.fill('/p', namesOf(prefix.repeat(50_000)))
  const { database } = stage.bench
  const out = new ByteWriter(1024)
  expect(stage.cache.writeOrDefer(database.tree, database.find('/p'), out)).not.toBeNull()
  expect([out.position, out.bytes.length]).toEqual([0, 1024])
})

test.each([
  [400, 1],
  [0, 2],
])('an I/O thread obeys maxGetChildrenResponseCacheSize=%i', async (size, buildCount) => {
  const server = await VirtualServer.start({ ioThreads: 1, maxGetChildrenResponseCacheSize: size })
  const client = server.connect()
  client.send(createRequest(1, '/p'), ...namesOf('/p/n').map((path) => createRequest(1, path)))
  server.settle()
  const builds = vi.spyOn(CrossThreadTreeReader.prototype, 'writeChildNames')
  client.send(readRequest(2, Op.getChildren, '/p'), readRequest(3, Op.getChildren, '/p'))
  expect(builds).toHaveBeenCalledTimes(buildCount)
  await server.stop()
})
