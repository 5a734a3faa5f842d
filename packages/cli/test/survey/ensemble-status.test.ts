import { parseMembershipText, parseSrvrAnswer } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import { checkDataConsistency, checkLeaderContact, isLeaderContactKnown } from '../../src/doctor/checks/replication.ts'
import { type ArchiveStatus, isArchiveInSync } from '../../src/survey/archive-status.ts'
import { areDigestsComparable } from '../../src/survey/digest-comparison.ts'
import type { ServerDiagnosis } from '../../src/survey/ensemble-info.ts'
import { countsTowardQuorum, ensembleStatusOf } from '../../src/survey/ensemble-status.ts'
import { exampleEnsembleInfo, exampleMember, unreachableMember } from '../doctor/example-info.ts'

const OLD = 0x100000005
const START = 0x200000000

/** Server 1 leads epoch 2, which has no write yet. */
function idle(...changed: Partial<ServerDiagnosis>[]) {
  const follower = { last_zxid: OLD, epoch: 2, learner_ids: [] }
  const usual = [{ last_zxid: START, epoch: 2, learner_ids: [2, 3] }, follower, follower]
  return exampleEnsembleInfo(usual.map((each, index) => exampleMember(index + 1, {}, { ...each, ...changed[index] })))
}

function apache(...zxids: number[]) {
  const answers = zxids.map((zxid, index) => parseSrvrAnswer(`Zxid: ${zxid}\nMode: ${index === 0 ? 'leader' : 'follower'}\n`))
  return exampleEnsembleInfo(answers.map((client, index) => exampleMember(index + 1, { diagnosis: null, client })))
}

const lags = (...given: Parameters<typeof ensembleStatusOf>) => ensembleStatusOf(...given).members.map(({ lag }) => lag)
const digests = (...values: number[]) => ({ digests: values.map((digest, index) => ({ zxid: index + 1, digest })) })

test('an idle ensemble is in sync before the first write of its epoch', () => {
  expect(lags(idle())).toEqual([0, 0, 0])
  expect(ensembleStatusOf(idle()).members[2]?.isCompleteAt(OLD)).toBe(true)
  expect(lags(apache(START, OLD, START), 2)).toEqual([0, 0, 0])
  expect(lags(apache(START, OLD, OLD))).toEqual([0, 0, 0])
})

test('a follower of an older epoch is not in sync, and its backup is not complete', () => {
  const info = idle({}, {}, { epoch: 1 })
  expect(lags(info)).toEqual([0, 0, null])
  expect(ensembleStatusOf(info).members[2]?.isCompleteAt(OLD)).toBe(false)
  expect(checkLeaderContact(info)).toMatchObject([
    { problem: 'Server 3 is not in sync. It is still in epoch 1, but epoch 2 has begun.' },
  ])
})

test('a leader is not in sync once a member follows a later epoch', () => {
  expect(ensembleStatusOf(idle({}, { epoch: 3 })).leader?.whyDetached).toContain('epoch 3 has begun')
})

test('a follower that is unheard or whose disk hangs is no spare voter', () => {
  const hung = { hung_disk: { operation: 'sync', path: '/data', duration: 6000 } }
  for (const info of [idle({ learner_ids: [2] }), idle({}, {}, hung)]) {
    const { members, hasQuorum, voters } = ensembleStatusOf(info)
    expect([members.map(countsTowardQuorum), hasQuorum, voters?.spareCount]).toEqual([[true, true, false], true, 0])
  }
})

test('a quorum is in doubt only if the voters that could not be asked may be one', () => {
  const unknown = (id: number) =>
    exampleMember(id, { diagnosis: null, client: { kind: 'unasked' }, endpoint: { id, client: null, admin: null } })
  expect(ensembleStatusOf(exampleEnsembleInfo([unreachableMember(1), unknown(2), unknown(3)]))).toMatchObject({
    hasQuorum: false,
    quorumDoubt: { text: expect.stringContaining('too few voters could be asked') },
  })
  expect(ensembleStatusOf(exampleEnsembleInfo([unreachableMember(1), unreachableMember(2), unknown(3)])).quorumDoubt).toBeNull()
})

test('an observer is in contact through its master', () => {
  const observer = { server_state: 'observer', master_id: 1 }
  expect(lags(idle({ learner_ids: [2] }, { learner_ids: [3] }, observer))).toEqual([0, 0, 0])
  expect(lags(idle({ learner_ids: [] }, { learner_ids: [3] }, observer))).toEqual([0, null, null])
})

test("Apache's members are judged by their zxids and the leader's count of followers", () => {
  expect(lags(apache(START, OLD, OLD - 1))).toEqual([0, 0, 1])
  expect(lags(apache(START, OLD, OLD), 1)).toEqual([0, null, null])
})

test('the minority is named at a zxid that all report, even if it leads', () => {
  expect(checkDataConsistency(idle(digests(1, 9, 9), digests(1, 2, 3), digests(1, 2)))).toMatchObject([
    { severity: 'error', problem: 'The data of server 1 differ from those of the majority, by the digests at zxid 0x2.' },
  ])
})

test('without a majority no member is blamed', () => {
  expect(checkDataConsistency(idle(digests(1), digests(2)))).toMatchObject([
    { problem: expect.stringContaining('no digest has a majority: server 1 against server 2') },
  ])
})

test('lag and a repaired difference are not corruption', () => {
  expect(checkDataConsistency(idle(digests(9, 2, 3), digests(1, 2), digests(1, 2, 3, 4)))).toEqual([])
})

test("a member's own mismatch is a warning unless all members agree", () => {
  const alarmed = { ...digests(1), digest_differs: true }
  expect(checkDataConsistency(idle({}, alarmed, digests(1)))).toMatchObject([{ severity: 'warning' }])
  expect(checkDataConsistency(idle(digests(1), alarmed, digests(1)))).toEqual([])
})

test("status and backup learn of a member's own mismatch", () => {
  expect(ensembleStatusOf(idle({}, { digest_differs: true })).dataWarnings).toEqual([
    expect.stringContaining('of server 2 differs'),
  ])
})

test('observers that have copied a corrupt leader make no majority', () => {
  const members = [9, 1, 1, 9, 9].map((digest, index) => exampleMember(index + 1, {}, digests(digest)))
  const lines = [1, 2, 3, 4, 5].map((id) => `server.${id}=zk${id}:2888:3888:${id > 3 ? 'observer' : 'participant'}`)
  const { difference } = ensembleStatusOf({ members, membership: parseMembershipText(lines.join('\n'), true) })
  expect(difference?.minority.map(({ id }) => id)).toEqual([1, 4, 5])
})

test('a follower that names no learners vouches only for an observer that it feeds', () => {
  const fedBy = (id: number) => idle({ learner_ids: [2] }, { learner_ids: null }, { server_state: 'observer', master_id: id })
  expect([lags(fedBy(1))[2], lags(fedBy(2))[2]]).toEqual([null, 0])
})

test('doctor passes contact and data only if the reports prove them', () => {
  const uncounted = apache(START, OLD, OLD)
  expect([idle(), uncounted, { ...uncounted, followerCount: 2 }].map(isLeaderContactKnown)).toEqual([true, false, true])
  expect(checkLeaderContact({ ...uncounted, followerCount: 1 })).toHaveLength(2)
  expect([digests(), digests(1)].map((third) => areDigestsComparable(idle(digests(1, 2), digests(1), third)))).toEqual([
    false,
    true,
  ])
})

test.each([
  [{ lag: 3, lagMs: 1000 }, undefined, true],
  [{ lag: 3, lagMs: 48_000 }, 'broadcast', false],
  [{ lag: null, lagMs: 1000 }, undefined, false],
  [{ lag: null, lagMs: null }, 'broadcast', true],
] as const)('an archive with the report %o in the phase %s is in sync: %s', (report, phase, isInSync) => {
  expect(isArchiveInSync({ isUp: true, ...report } as ArchiveStatus, phase)).toBe(isInSync)
})
