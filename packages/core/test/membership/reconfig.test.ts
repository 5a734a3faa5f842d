import { ErrorCode, type ReconfigRequest } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { formatMembership, parseMembershipText } from '../../src/membership/membership.ts'
import { makeQuorumVerifier, type QuorumVerifier } from '../../src/membership/quorum-verifier.ts'
import { epochToExceedForReconfig, LeaderReconfigValidator, type ReconfigRules } from '../../src/membership/reconfig.ts'

const ZXID = 0x200000003
const THREE =
  'server.1=10.0.0.1:2888:3888:participant;0.0.0.0:2181\n' +
  'server.2=10.0.0.2:2888:3888:participant;0.0.0.0:2181\n' +
  'server.3=10.0.0.3:2888:3888:participant;0.0.0.0:2181\nversion=100000000'
const FOUR = '10.0.0.4:2888:3888;2181'

function verifier(text: string): QuorumVerifier {
  return makeQuorumVerifier(parseMembershipText(text, true))
}

function request(fields: Partial<ReconfigRequest>): ReconfigRequest {
  return { joiningServers: null, leavingServers: null, newMembers: null, curConfigId: -1, ...fields }
}

interface Situation extends Partial<ReconfigRules> {
  readonly committed?: string
  readonly lastSeen?: string
  /** Voters that are up to date, the leader among them. */
  readonly synced?: readonly number[]
}

test('an archive can be removed, but gets no vote', () => {
  const committed = `server.4=10.0.0.4:0:3888:observer\n${THREE}`
  const plan = (fields: Partial<ReconfigRequest>) => authority({ committed }).plan(request(fields), ZXID)
  const refused = { next: null, code: ErrorCode.BAD_ARGUMENTS }
  expect(plan({ joiningServers: `server.4=${FOUR}` })).toEqual(refused)
  expect(plan({ newMembers: `server.1=10.0.0.1:2888:3888,server.2=10.0.0.2:2888:3888,server.4=${FOUR}` })).toEqual(refused)
  expect(plan({ leavingServers: '4' }).next?.observers.size).toBe(0)
})

function authority(situation: Situation = {}): LeaderReconfigValidator {
  const committed = verifier(situation.committed ?? THREE)
  const synced = new Set(situation.synced ?? [1, 2, 3])
  return new LeaderReconfigValidator(
    {
      committed,
      lastSeen: situation.lastSeen === undefined ? committed : verifier(situation.lastSeen),
      isQuorumSynced: (next) => next.containsQuorum(synced),
    },
    { isStandaloneEnabled: true, isMultiAddressEnabled: false, ...situation },
  )
}

function plan(fields: Partial<ReconfigRequest>, situation: Situation = {}): string | number {
  const result = authority(situation).plan(request(fields), ZXID)
  return result.next === null ? result.code : formatMembership(result.next.membership)
}

test('a server leaves, and the zxid becomes the version', () => {
  expect(plan({ leavingServers: '3' })).toBe(
    'server.1=10.0.0.1:2888:3888:participant;0.0.0.0:2181\n' +
      'server.2=10.0.0.2:2888:3888:participant;0.0.0.0:2181\nversion=200000003',
  )
})

test('joining servers are sorted by id, and may be written with or without the server prefix', () => {
  expect(plan({ joiningServers: `5=10.0.0.5:2888:3888:observer;2181, server.4=${FOUR}` })).toBe(
    THREE.replace(
      'version=100000000',
      'server.4=10.0.0.4:2888:3888:participant;0.0.0.0:2181\nserver.5=10.0.0.5:2888:3888:observer;0.0.0.0:2181\nversion=200000003',
    ),
  )
})

test.each(['zk4\r', 'zk\n4', '[2001:db8:4]', '[[zk4]', 'zk4\\u', 'zk4\u200a'])(
  'the host %j is refused, because the members could not read their list back',
  (host) => {
    expect(plan({ joiningServers: `server.4=${host}:2888:3888;2181` })).toBe(ErrorCode.BAD_ARGUMENTS)
    expect(plan({ joiningServers: `server.4=zk4:2888:3888;${host}:2181` })).toBe(ErrorCode.BAD_ARGUMENTS)
    const newMembers = THREE.replace('10.0.0.3', host).replaceAll('\n', ',')
    expect(plan({ newMembers })).toBe(ErrorCode.BAD_ARGUMENTS)
  },
)

test('a change is refused if its version would not be the newest, because the members would ignore it', () => {
  expect(plan({ leavingServers: '3' }, { committed: THREE.replace('100000000', '200000003') })).toBe(ErrorCode.BAD_VERSION)
})

test.each([
  ['200000002', null],
  ['200000003', 2],
  ['700000000', 7],
  ['10000100000000', null],
])('after the version %s, a change must wait for an epoch after %s', (version, epoch) => {
  expect(epochToExceedForReconfig(verifier(THREE.replace('100000000', version)), ZXID)).toBe(epoch)
})

test('a joining server replaces the member with the same id', () => {
  expect(plan({ joiningServers: 'server.3=10.0.0.9:2888:3888:observer;2181' })).toBe(
    THREE.replace('10.0.0.3:2888:3888:participant', '10.0.0.9:2888:3888:observer').replace('100000000', '200000003'),
  )
})

test('leaving servers are removed first, so a joining server can take over an address', () => {
  expect(plan({ leavingServers: '3', joiningServers: 'server.4=10.0.0.3:2888:3888;2181' })).toBe(
    THREE.replace('server.3', 'server.4').replace('100000000', '200000003'),
  )
})

test('removing a non-member, and adding an unchanged member, both succeed', () => {
  const unchanged = THREE.replace('100000000', '200000003')
  expect(plan({ leavingServers: '9' })).toBe(unchanged)
  expect(plan({ joiningServers: 'server.1=10.0.0.1:2888:3888;2181' })).toBe(unchanged)
})

test('a full member list, separated by commas or newlines, replaces all members and its version is ignored', () => {
  expect(plan({ newMembers: 'server.1=10.0.0.1:2888:3888;2181,server.2=10.0.0.2:2888:3888;2181\nversion=5' })).toBe(
    'server.1=10.0.0.1:2888:3888:participant;0.0.0.0:2181\n' +
      'server.2=10.0.0.2:2888:3888:participant;0.0.0.0:2181\nversion=200000003',
  )
})

test('groups can be set by a full member list, but not changed incrementally', () => {
  const grouped = `${THREE.replace('\nversion=100000000', '')}\ngroup.1=1:2:3`
  expect(plan({ newMembers: grouped.replaceAll('\n', ',') })).toContain('group.1=1:2:3\nweight.1=1')
  expect(plan({ leavingServers: '3' }, { committed: grouped })).toBe(ErrorCode.BAD_ARGUMENTS)
})

test('one change at a time: another is refused while one is proposed', () => {
  const situation = { lastSeen: THREE.replace('100000000', '100000005') }
  expect(plan({ leavingServers: '3' }, situation)).toBe(ErrorCode.RECONFIG_IN_PROGRESS)
})

test('one change at a time: another is refused while one is prepared and not proposed yet', () => {
  const leader = authority()
  const first = leader.plan(request({ leavingServers: '3' }), ZXID)
  if (first.next === null) throw new Error('the first change must be accepted')
  expect(leader.plan(request({ leavingServers: '2' }), ZXID + 1)).toHaveProperty('next.version', ZXID + 1)
  leader.prepared(first.next)
  expect(leader.plan(request({ leavingServers: '2' }), ZXID + 1)).toEqual({ next: null, code: ErrorCode.RECONFIG_IN_PROGRESS })
})

test('another change is accepted once the previous one is committed', () => {
  const next = verifier(THREE.replace('100000000', '200000003'))
  const leader = new LeaderReconfigValidator(
    { committed: next, lastSeen: next, isQuorumSynced: () => true },
    { isStandaloneEnabled: true, isMultiAddressEnabled: false },
  )
  leader.prepared(next)
  expect(leader.plan(request({ leavingServers: '3' }), ZXID + 1)).toHaveProperty('next.version', ZXID + 1)
})

test('a change that expects another version than the current one is refused', () => {
  expect(plan({ leavingServers: '3', curConfigId: 0x100000001 })).toBe(ErrorCode.BAD_VERSION)
  expect(plan({ leavingServers: '3', curConfigId: 0x100000000 })).toContain('version=200000003')
})

test.each<[string, Partial<ReconfigRequest>]>([
  ['an empty member list', { newMembers: '' }],
  ['a member list without server lines', { newMembers: 'tickTime=2000' }],
  ['a malformed line', { newMembers: 'server.1=10.0.0.1' }],
  ['a leaving server whose id is not a number', { leavingServers: 'server.3' }],
  ['a joining server without an id', { joiningServers: '10.0.0.4:2888:3888;2181' }],
  ['a joining server whose id is not a number', { joiningServers: `server.x=${FOUR}` }],
  ['a joining server with two lines', { joiningServers: `server.4=${FOUR}=5` }],
  ['a joining server without an election port', { joiningServers: 'server.4=10.0.0.4:2888;2181' }],
  ['a joining server without a client address', { joiningServers: 'server.4=10.0.0.4:2888:3888' }],
  ["another member's quorum address", { joiningServers: 'server.4=10.0.0.1:2888:3999;2181' }],
  ["another member's election address", { joiningServers: 'server.4=10.0.0.1:2999:3888;2181' }],
  ["another member's quorum address for elections", { joiningServers: 'server.4=10.0.0.1:2999:2888;2181' }],
  ["another member's quorum address for clients", { joiningServers: 'server.4=10.0.0.4:2888:3888;10.0.0.1:2888' }],
  ['several addresses while multiAddress is disabled', { joiningServers: 'server.4=10.0.0.4:2888:3888|10.0.1.4:2888:3888;2181' }],
  ['all servers leaving', { leavingServers: '1,2,3' }],
  ['only one voter remaining', { leavingServers: '2,3' }],
])('a reconfig with %s fails with BADARGUMENTS', (_, fields) => {
  expect(plan(fields)).toBe(ErrorCode.BAD_ARGUMENTS)
})

test.each(['127.0.0.1', 'localhost', '[::1]', '0.0.0.0'])(
  'equal ports on %s do not conflict, because every machine has that address',
  (host) => {
    const committed = `server.1=${host}:2888:3888;2181\nserver.2=${host}:2889:3889;2182`
    expect(plan({ joiningServers: `server.4=${host}:2888:3888;2181` }, { committed, synced: [1, 2] })).toContain('server.4=')
  },
)

test('one voter is allowed if standalone mode is disabled, and zero voters never are', () => {
  const situation = { isStandaloneEnabled: false }
  expect(plan({ leavingServers: '2,3' }, situation)).toContain('version=200000003')
  expect(plan({ leavingServers: '1,2,3' }, situation)).toBe(ErrorCode.BAD_ARGUMENTS)
})

test('a configuration is refused when too few of its voters are up to date', () => {
  const joiningServers = `server.4=${FOUR},server.5=10.0.0.5:2888:3888;2181`
  expect(plan({ joiningServers, leavingServers: '1,2' })).toBe(ErrorCode.NEW_CONFIG_NO_QUORUM)
  expect(plan({ joiningServers })).toContain('server.5=')
})

test('a whole list may repeat an address, as in earlier releases', () => {
  expect(plan({ newMembers: `server.4=10.0.0.3:2888:3888;2181\n${THREE}` })).toContain('server.4=')
})

test.each(['2888', '3888', 'localhost:3888', ';3888'])('clients at %s are refused only if no quorum could serve', (clients) => {
  const lines = (...ids: number[]) => ids.map((id) => `server.${id}=127.0.0.1:2888:3888;${clients}`).join()
  expect(plan({ joiningServers: lines(1) })).toContain('server.1=127.0.0.1')
  expect(plan({ joiningServers: lines(1, 2) })).toBe(ErrorCode.BAD_ARGUMENTS)
})

test('a committed clash does not block other changes', () => {
  const committed = `server.4=10.0.0.3:2888:3888\nserver.5=10.0.0.3:2888:3888\n${THREE}`
  expect(plan({ leavingServers: '5' }, { committed })).toContain('server.4=')
})
