import { parseMembershipText } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import { checkOtherEnsembles } from '../../src/doctor/checks/membership.ts'
import { withoutOtherEnsembles } from '../../src/survey/other-ensembles.ts'
import { exampleEnsembleInfo, exampleMember, MEMBER_LINES } from '../doctor/example-info.ts'

function problemsWith(...clusterIds: number[]) {
  const members = clusterIds.map((id, index) => exampleMember(index + 1, {}, { cluster_id: id, epoch: 1 }))
  return withoutOtherEnsembles(members, parseMembershipText(MEMBER_LINES, true)).flatMap(({ adminProblem }) => adminProblem ?? [])
}

test('a server with the same list is foreign only if a leader and its quorum serve another cluster', () => {
  expect(problemsWith(7, 7, 8)).toEqual(['the server at zk3:2181 belongs to another ensemble: its cluster ID is 8 instead of 7'])
  expect([problemsWith(7, 7, 0), problemsWith(0, 7, 8), problemsWith(7, 8, 8)].flat()).toEqual([])
})

test('doctor names each address of another ensemble once', () => {
  const seen = { foreign_servers: [{ address: '10.0.0.9', cluster_id: 8, server_id: 3, is_dialled: true }] }
  const findings = checkOtherEnsembles(exampleEnsembleInfo([1, 2].map((id) => exampleMember(id, {}, seen))))
  expect(findings.map(({ problem }) => problem)).toEqual([
    'Another ensemble (cluster ID 8) answers at 10.0.0.9, the address of server 3, as seen by server 1 and server 2.',
  ])
})
