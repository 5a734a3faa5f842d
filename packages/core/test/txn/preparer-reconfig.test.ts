import { ByteReader, ByteWriter, ErrorCode, Op, type ReconfigRequest, writeReconfigRequest } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { superIdentity } from '../../src/acl/auth-id.ts'
import { parseMembershipText } from '../../src/membership/membership.ts'
import { makeQuorumVerifier } from '../../src/membership/quorum-verifier.ts'
import { LeaderReconfigValidator, type ReconfigValidator } from '../../src/membership/reconfig.ts'
import type { PreparerOptions } from '../../src/txn/change-preparer.ts'
import { describeNode } from '../tree/tree-description.ts'
import { PreparerFixture } from './preparer-fixture.ts'

/** The ensemble from which the expected bytes were captured: three voters and an observer. */
const CAPTURED =
  'server.1=127.0.0.1:24281:24381:participant\nserver.2=127.0.0.1:24282:24382:participant\n' +
  'server.3=127.0.0.1:24283:24383:participant\nserver.4=127.0.0.1:24284:24384:observer\nversion=200000000'
const WITHOUT_THREE =
  'server.1=127.0.0.1:24281:24381:participant\nserver.2=127.0.0.1:24282:24382:participant\n' +
  'server.4=127.0.0.1:24284:24384:observer\nversion=200000003'
/** The transaction with which Apache's leader proposed that server 3 leaves, without its digest. */
const CAPTURED_TXN =
  '0100000e9de00000' +
  '00000002' +
  '0000000200000003' +
  '000001a1f9a97080' +
  '00000010' +
  '000000112f7a6f6f6b65657065722f636f6e666967'

function authority(): ReconfigValidator {
  const committed = makeQuorumVerifier(parseMembershipText(CAPTURED, false))
  return new LeaderReconfigValidator(
    { committed, lastSeen: committed, isQuorumSynced: () => true },
    { isStandaloneEnabled: true, isMultiAddressEnabled: false },
  )
}

function leader(options: Partial<PreparerOptions> = {}): PreparerFixture {
  const bench = new PreparerFixture({}, { isReconfigEnabled: true, reconfigAuthority: authority(), ...options })
  bench.preparer.lastZxid = 0x200000002
  return bench
}

function prepare(bench: PreparerFixture, fields: Partial<ReconfigRequest>, isSuper = true): { code: number; entry: Uint8Array } {
  const record = new ByteWriter()
  writeReconfigRequest(record, { joiningServers: null, leavingServers: null, newMembers: null, curConfigId: -1, ...fields })
  const out = new ByteWriter()
  const requester = { sessionId: 0x0100000e9de00000n, identities: isSuper ? [superIdentity] : [] }
  const input = new ByteReader(record.toBytes())
  const code = bench.preparer.prepare(Op.reconfig, requester, 2, 0x1a1f9a97080, input, out)
  return { code, entry: out.toBytes() }
}

function apply(bench: PreparerFixture, entry: Uint8Array): void {
  bench.database.apply(entry, new DataView(entry.buffer, entry.byteOffset, entry.byteLength), 0, entry.length)
}

test('a reconfig produces the same transaction as on an Apache leader', () => {
  const { code, entry } = prepare(leader(), { leavingServers: '3' })
  expect(code).toBe(ErrorCode.OK)
  const text = Buffer.from(WITHOUT_THREE)
  const length = text.length.toString(16).padStart(8, '0')
  expect(Buffer.from(entry).toString('hex').slice(0, -24)).toBe(`${CAPTURED_TXN}${length}${text.toString('hex')}ffffffff`)
})

test('the preparer exposes the proposed configuration until the next request', () => {
  const bench = leader()
  prepare(bench, { leavingServers: '3' })
  expect([...(bench.preparer.proposedConfig?.voters ?? [])]).toEqual([1, 2])
  expect(bench.preparer.proposedConfig?.version).toBe(0x200000003)
  expect(prepare(bench, { leavingServers: '2' }).code).toBe(ErrorCode.RECONFIG_IN_PROGRESS)
  expect(bench.preparer.proposedConfig).toBeNull()
})

test('the config node gets the new text, the zxid as its mzxid, and version -1', () => {
  const bench = leader()
  apply(bench, prepare(bench, { leavingServers: '3' }).entry)
  const { data, stat } = describeNode(bench.database.tree, bench.database.find('/zookeeper/config'))
  expect(data).toBe(Buffer.from(WITHOUT_THREE).toString('hex'))
  expect(stat).toMatchObject({ mzxid: 0x200000003, version: -1, czxid: 0 })
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('a valid reconfig is refused without WRITE permission on the config node', () => {
  const bench = leader()
  expect(prepare(bench, { leavingServers: '3' }, false).code).toBe(ErrorCode.NO_AUTH)
  expect(prepare(bench, { leavingServers: '3' }).code).toBe(ErrorCode.OK)
})

test('an invalid reconfig is reported before the permission is checked', () => {
  expect(prepare(leader(), { leavingServers: 'x' }, false).code).toBe(ErrorCode.BAD_ARGUMENTS)
})

test('with ACLs skipped anybody may change the members', () => {
  expect(prepare(leader({ isAclSkipped: true }), { leavingServers: '3' }, false).code).toBe(ErrorCode.OK)
})

test('a refused change gets its zxid and an error transaction', () => {
  const bench = leader()
  const { entry } = prepare(bench, { curConfigId: 5 })
  expect(Buffer.from(entry).toString('hex').slice(56)).toBe('ffffffffffffff99')
  expect(bench.preparer.lastZxid).toBe(0x200000003)
})

test('reconfig fails with RECONFIGDISABLED if it is turned off, and with UNIMPLEMENTED without an ensemble', () => {
  expect(prepare(leader({ isReconfigEnabled: false }), { leavingServers: '3' }).code).toBe(ErrorCode.RECONFIG_DISABLED)
  const alone = new PreparerFixture({}, { isReconfigEnabled: true })
  expect(prepare(alone, { leavingServers: '3' }).code).toBe(ErrorCode.UNIMPLEMENTED)
})

test('a leader with a full disk refuses a change, and tries its disk only for a caller with the permission', () => {
  let tryCount = 0
  const bench = leader({ reconfigAuthority: Object.assign(authority(), { isDiskUnwritable: () => ++tryCount > 0 }) })
  expect([prepare(bench, { leavingServers: '3' }, false).code, tryCount]).toEqual([ErrorCode.NO_AUTH, 0])
  expect(prepare(bench, { leavingServers: '3' }).code).toBe(ErrorCode.SYSTEM_ERROR)
})
