import { expect, test } from 'vitest'
import { ManualTime } from '../../../../tests/support/manual-time.ts'
import { sortWaitQueue } from '../../src/wait-queue/contender-node.ts'
import { WAIT_QUEUE_MARKERS } from '../../src/wait-queue/node-name-layout.ts'
import { manualClient, statOf } from '../support/manual-client.ts'

const LINE = { directory: '/l', kinds: ['lock-'] }

test('a wait queue is sorted by sequence number across the wraparound, and unrelated nodes are ignored', async () => {
  const names = ['a-lock--2147483647', 'b-lock-2147483647', 'stranger', 'c-lock--2147483648', 'd-latch-0000000000']
  const line = await sortWaitQueue(manualClient(new ManualTime()), LINE, names, null)
  expect(line.map(({ name }) => name)).toEqual(['b-lock-2147483647', 'c-lock--2147483648', 'a-lock--2147483647'])
})

test('nodes with the same number are sorted by czxid, and deleted ones are dropped', async () => {
  const created = new Map([
    ['/l/z-lock-2147483646', 3n],
    ['/l/y-lock-2147483647', 4n],
    ['/l/a-lock-2147483647', 9n],
    ['/l/m-lock-2147483647', 7n],
  ])
  const zk = manualClient(new ManualTime(), {
    exists: (path) => {
      const czxid = created.get(path)
      return Promise.resolve(czxid === undefined ? null : statOf(czxid))
    },
  })
  const names = [...created.keys(), '/l/gone-lock-2147483647'].map((path) => path.slice(3)).sort()
  const line = await sortWaitQueue(zk, LINE, names, null)
  expect(line.map(({ name }) => name[0]).join('')).toBe('zyma')
})

test("Curator's downgraded reader stays ahead of a writer that was created before it", async () => {
  // The list still shows Curator's writer, which is deleted a moment later.
  const created = new Map([
    ['/l/ours-__WRIT__0000000006', 6n],
    ['/l/reader-__READ__0000000005', 7n],
  ])
  const names = ['ours-__WRIT__0000000006', 'reader-__READ__0000000005', 'writer-__WRIT__0000000005']
  expect(await sortedWith(created, names)).toEqual(['reader-__READ__0000000005', 'ours-__WRIT__0000000006'])
})

test('a writer that downgrades during the sort still blocks the nodes of an exhausted counter', async () => {
  const created = new Map([
    ['/l/a-lock-2147483647', 5n],
    ['/l/b-lock--2147483648', 6n],
    ['/l/c-lock-2147483647', 7n],
  ])
  const names = ['writer-__WRIT__2147483646', 'a-lock-2147483647', 'b-lock--2147483648', 'c-lock-2147483647']
  expect(await sortedWith(created, names.toReversed())).toEqual(names)
})

async function sortedWith(created: ReadonlyMap<string, bigint>, names: readonly string[]): Promise<string[]> {
  const zk = manualClient(new ManualTime(), {
    exists: (path) => {
      const czxid = created.get(path)
      return Promise.resolve(czxid === undefined ? null : statOf(czxid))
    },
  })
  return (await sortWaitQueue(zk, { directory: '/l', kinds: WAIT_QUEUE_MARKERS }, names, null)).map(({ name }) => name)
}
