// Each ACL that no other node has takes a new id, so a workload that keeps creating and deleting such nodes uses ids up.

import { expect, test } from 'vitest'
import { ACL_ID } from '../../src/nodes/node-fields.ts'
import { restore, SnapshotInProgress } from '../tree/snapshot-bytes.ts'
import { PreparerFixture } from '../txn/preparer-fixture.ts'

const aclOf = (id: string) => [{ perms: 31, scheme: 'ip', id }]

test('a server that has used up its ACL ids gives no node a wrong one, and has new ids after a restart', () => {
  const bench = new PreparerFixture()
  bench.database.acls.lastId = 2 ** 31 - 3
  bench.run(bench.create('/last', '', 0, 1n, aclOf('10.0.0.1')))
  const snapshot = new SnapshotInProgress(bench.database).finish()
  expect(() => bench.create('/surplus', '', 0, 1n, aclOf('10.0.0.2'))).toThrow('restart the server')

  const restarted = restore(snapshot)
  const { acls, tree } = restarted
  expect(acls.list(tree.nodes.getInt(restarted.find('/last'), ACL_ID))).toEqual(aclOf('10.0.0.1'))
  expect(acls.idFor(aclOf('10.0.0.2'))).toBeLessThan(10)
})
