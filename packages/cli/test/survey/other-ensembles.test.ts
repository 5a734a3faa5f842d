import { parseMembershipText } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import { type RestoreStatus, withoutStrangers } from '../../src/backup/restore-status.ts'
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

/** Server 1 is named, has the cluster ID 7 and no quorum. Another cluster serves at the address of server 2. */
function surveyWithoutQuorum(hasMetIt: boolean) {
  const seen = hasMetIt ? [{ address: '10.0.0.9', cluster_id: 8, server_id: 2, is_dialled: true }] : []
  const members = [
    exampleMember(1, {}, { cluster_id: 7, epoch: null, foreign_servers: seen }),
    exampleMember(2, {}, { cluster_id: 8, epoch: 1 }),
  ]
  return withoutOtherEnsembles(members, parseMembershipText(MEMBER_LINES, true))
}

test('without a quorum, a server is foreign if the named one has met its ensemble', () => {
  expect(surveyWithoutQuorum(true).map(({ diagnosis }) => diagnosis?.cluster_id)).toEqual([7, undefined])
  expect(surveyWithoutQuorum(false).map(({ diagnosis }) => diagnosis?.cluster_id)).toEqual([7, 8])
})

test('a restore counts the member whose address a stranger has as absent', () => {
  const members = [1, 2].map((id) => ({ id, state: 'up', node_count: 5 * id }))
  expect(
    withoutStrangers({ server_id: 1, members } as unknown as RestoreStatus, surveyWithoutQuorum(true)).members,
  ).toMatchObject([
    { state: 'up', node_count: 5 },
    { state: 'silent', node_count: null, problem: expect.stringContaining('has the cluster ID 8, but server 1 has 7') },
  ])
})

test('doctor names each address of another ensemble once', () => {
  const seen = { foreign_servers: [{ address: '10.0.0.9', cluster_id: 8, server_id: 3, is_dialled: true }] }
  const findings = checkOtherEnsembles(exampleEnsembleInfo([1, 2].map((id) => exampleMember(id, {}, seen))))
  expect(findings.map(({ problem }) => problem)).toEqual([
    'Another ensemble (cluster ID 8) answers at 10.0.0.9, the address of server 3, as seen by server 1 and server 2.',
  ])
})
