import { expect, test } from 'vitest'
import { describeSession, type SessionListDeps } from '../../../src/admin/console/session-list.ts'
import { FakeServerView } from '../fake-server-view.ts'
import { SampleTree } from './sample-tree.ts'

const SECRET = [{ scheme: 'digest', id: 'u:h', perms: 31 }]

function partsOf(tree: SampleTree): SessionListDeps {
  return { view: new FakeServerView(), database: tree.database, connections: [], tree: tree.readBy() }
}

test('for a session with many nodes, the first are listed and the rest counted, without blocking clients', async () => {
  const tree = new SampleTree().add('/open').add('/closed', { acl: SECRET })
  const names = Array.from({ length: 6000 }, (_, index) => `n${String((index * 7) % 6000).padStart(4, '0')}`)
  for (const name of names) tree.add(`/open/${name}`, { owner: 5n }).add(`/closed/${name}`, { owner: 5n })
  tree.database.sessions.set(5n, 10_000)
  let pauses = 0
  const pause = async (): Promise<void> => {
    pauses++
    // Concurrent creates and deletes must not break the listing.
    tree.delete(`/closed/${names[pauses]}`)
  }
  const reply = await describeSession(partsOf(tree), '0x5', pause)
  expect(reply?.session).toMatchObject({ id: '0x5', ephemeralCount: 12_000, connection: null })
  expect(reply?.ephemerals.paths).toEqual(
    names
      .toSorted()
      .map((name) => `/open/${name}`)
      .slice(0, 500),
  )
  expect((reply?.ephemerals.total ?? 0) - (reply?.ephemerals.hiddenCount ?? 0)).toBe(6000)
  expect(pauses).toBeGreaterThanOrEqual(11)
  expect(reply?.watches).toEqual({ total: 0, paths: [], hiddenCount: 0 })
})

test('an unknown session is not described', async () => {
  const deps = partsOf(new SampleTree())
  const pause = (): Promise<void> => Promise.resolve()
  expect(await describeSession(deps, '0x5', pause)).toBeNull()
  expect(await describeSession(deps, 'x', pause)).toBeNull()
})
