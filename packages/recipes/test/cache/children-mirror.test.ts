// The views of a directory, which apply single changes, against a listing after each of many random transactions.

import { inspect } from 'node:util'
import { decodeText, type TransactionOperation } from '@tskeeper/client'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ChildrenCache, Group, ServiceRegistry } from '../../src/index.ts'
import { World } from '../support/test-world.ts'

/** Each step writes some children in one transaction. Ids repeat among the nodes, and port 0 disables an instance. */
const STEPS = fc.array(
  fc.uniqueArray(fc.record({ name: fc.nat(99).map(String), id: fc.nat(30), port: fc.nat(3), isDeleted: fc.boolean() }), {
    selector: ({ name }) => name,
    maxLength: 100,
  }),
  { minLength: 20, maxLength: 40 },
)

async function next<T>(views: AsyncIterator<T>): Promise<T> {
  const result = await views.next()
  return result.done ? expect.unreachable() : result.value
}

test('each view shows its own moment, however late it is read', async () => {
  await using world = await World.start()
  const zk = await world.client()
  let runs = 0
  const property = fc.property(STEPS, fc.integer({ min: 1, max: 12 }), async (steps, readEvery) => {
    const service = `service-${runs++}`
    const path = await zk.create(`/services/${service}`, '', { withParents: true })
    await using cache = new ChildrenCache(zk, path)
    await using provider = new ServiceRegistry(zk, '/services').provider(service, { payload: () => null })
    const views = cache.changes()[Symbol.asyncIterator]()
    const groups = new Group(zk, path).changes()
    const model = new Map<string, string>()
    const members = new Set<string>()
    const checks = [] as (() => void)[]
    await Promise.all([next(views), next(groups)])
    for (const [index, step] of steps.entries()) {
      const marker = `step-${index}`
      const writes = [...step, { name: marker, id: 0, port: 1, isDeleted: false }]
      const operations = writes.map(({ name, id, port, isDeleted }): TransactionOperation => {
        const data = JSON.stringify({ name, id: String(id), address: marker, port, enabled: port > 0 })
        if (isDeleted && model.delete(name)) return { type: 'delete', path: `${path}/${name}` }
        const isNew = !model.has(name)
        const node = { path: `${path}/${name}`, data }
        model.set(name, data)
        return isNew ? { type: 'create', ...node } : { type: 'set', ...node }
      })
      await zk.multi(operations)

      while (cache.get(marker) === null) await next(views)
      while (!members.has(marker)) {
        const { joined, left } = await next(groups)
        for (const id of left) expect(members.delete(id)).toBe(true)
        for (const id of joined) expect(members.size).toBeLessThan(members.add(id).size)
      }
      expect(members).toEqual(new Set(model.keys()))
      const expected = new Map(model)
      const latest = await cache.ready()
      checks.push(() =>
        expect(new Map([...latest.children].map(([name, { data }]) => [name, decodeText(data)]))).toEqual(expected),
      )
      if (index % readEvery !== 0) continue
      for await (const instances of provider.changes()) if (instances.some(({ name }) => name === marker)) break
      const { instances } = provider
      const enabled = [...model.values()].map((text) => JSON.parse(text)).filter((instance) => instance.enabled)
      checks.push(() => {
        expect(instances.map(({ id }) => id)).toEqual(enabled.map(({ id }) => id).sort())
        const placeOf = ({ name, address }: { name: string; address: string }): string => `${name} ${address}`
        expect(instances.map(placeOf).sort()).toEqual(enabled.map(placeOf).sort())
      })
    }
    await groups.return()
    for (const check of checks) check()
  })
  await fc.assert(property, { numRuns: 15 })
})

test('a view prints and compares as a plain object', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/directory/child', '', { withParents: true })
  await using cache = new ChildrenCache(zk, '/directory')
  const view = await cache.ready()
  const plain = { children: cache.children, gap: false }
  expect(view).toStrictEqual(plain)
  expect(inspect(view)).toBe(inspect(plain))
  expect(JSON.stringify(view)).toBe(JSON.stringify(plain))
})
