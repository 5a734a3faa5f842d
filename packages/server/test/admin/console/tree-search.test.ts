import { Perm } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import type { SearchReply } from '../../../src/admin/console/api.ts'
import { searchTree } from '../../../src/admin/console/tree-search.ts'
import { SampleTree } from './sample-tree.ts'

const OPS = { scheme: 'digest', id: 'ops:hash' }

interface Conditions {
  readonly identities?: readonly (typeof OPS)[]
  readonly pause?: () => void
  readonly ended?: AbortSignal
}

function search(sample: SampleTree, text: string, conditions: Conditions = {}): Promise<SearchReply> {
  const { identities = [], pause = (): void => {}, ended = new AbortController().signal } = conditions
  const { tree } = sample.database
  return searchTree(text, { tree, reader: sample.readBy(...identities), pause: async () => pause(), ended })
}

test('the search matches names and data, ignoring case', async () => {
  const sample = new SampleTree()
    .add('/Orders')
    .add('/a', { data: `${'x'.repeat(50)}orders=7` })
    .add('/a/b', { data: 'none' })
  expect(await search(sample, 'oRDers')).toEqual({
    found: [
      { path: '/Orders', isNamed: true, excerpt: null },
      { path: '/a', isNamed: false, excerpt: `…${'x'.repeat(40)}orders=7` },
    ],
    nodeCount: 4,
    lockedCount: 0,
    isComplete: true,
  })
})

test('a text with a slash is matched against whole paths', async () => {
  const sample = new SampleTree().add('/brokers').add('/brokers/ids').add('/brokers/ids/0').add('/ids')
  expect((await search(sample, 'ers/ids')).found.map(({ path }) => path)).toEqual(['/brokers/ids', '/brokers/ids/0'])
})

test('a protected node is found only with an identity that its ACL names', async () => {
  const acl = [{ ...OPS, perms: Perm.all }]
  const sample = new SampleTree().add('/vault', { acl, data: 'gold' }).add('/vault/gold').add('/golden')
  const pathsOf = ({ found }: SearchReply): string[] => found.map(({ path }) => path)
  const byAnyone = await search(sample, 'gold')
  expect([pathsOf(byAnyone), byAnyone.lockedCount]).toEqual([['/golden'], 1])
  expect(pathsOf(await search(sample, 'gold', { identities: [OPS] }))).toEqual(['/golden', '/vault', '/vault/gold'])
})

test('the search yields to clients and survives their deletes', async () => {
  const sample = new SampleTree()
  for (let index = 0; index < 9000; index++) sample.add(`/n${index}`)
  let pauses = 0
  const reply = await search(sample, 'n12', {
    pause: () => {
      pauses++
      // The walk goes from the newest to the oldest: the next node is one of these.
      if (pauses === 1) for (let index = 7000; index < 8500; index++) sample.delete(`/n${index}`)
    },
  })
  expect(pauses).toBeGreaterThan(1)
  // n12, n120 to n129 and n1200 to n1299.
  expect([reply.found.length, reply.isComplete]).toEqual([111, true])
})

test('a search stops when its caller disconnects', async () => {
  const sample = new SampleTree()
  for (let index = 0; index < 9000; index++) sample.add(`/n${index}`)
  const visitor = new AbortController()
  const reply = await search(sample, 'nowhere', { ended: visitor.signal, pause: () => visitor.abort() })
  expect(reply.isComplete).toBe(false)
  expect(reply.nodeCount).toBeLessThan(9000)
})

test('a search fails if the tree is replaced', async () => {
  const sample = new SampleTree()
  for (let index = 0; index < 2000; index++) sample.add(`/n${index}`)
  const pause = (): void => {
    sample.successor = new SampleTree().database
  }
  await expect(search(sample, 'nowhere', { pause })).rejects.toThrow('replaced its data')
})
