import { parseMembershipText, parseSrvrAnswer } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import { DNS_PROBLEM } from '../../src/connect/four-letter-client.ts'
import type { ConfigFileInfo } from '../../src/connect/local-config.ts'
import { checkAdminPorts } from '../../src/doctor/checks/admin-ports.ts'
import { checkBackgroundTasks } from '../../src/doctor/checks/background-tasks.ts'
import { checkCertificates } from '../../src/doctor/checks/certificates.ts'
import { checkClocks } from '../../src/doctor/checks/clocks.ts'
import { checkConfigFile } from '../../src/doctor/checks/config-file.ts'
import { checkDiskSpace } from '../../src/doctor/checks/disk-space.ts'
import { checkDiskSpeed } from '../../src/doctor/checks/disk-speed.ts'
import { checkElectionPorts } from '../../src/doctor/checks/election-ports.ts'
import { checkLargeChildLists } from '../../src/doctor/checks/large-child-lists.ts'
import { checkLeaders } from '../../src/doctor/checks/leaders.ts'
import { checkMemberPortClashes, checkMembership } from '../../src/doctor/checks/membership.ts'
import { checkCorruptionRepairs, checkQuarantine } from '../../src/doctor/checks/quarantine.ts'
import { checkQuorum } from '../../src/doctor/checks/quorum.ts'
import { checkMemoryAndOpenFiles } from '../../src/doctor/checks/resources.ts'
import { checkSequenceCounters } from '../../src/doctor/checks/sequence-counters.ts'
import { checkSettingMismatches } from '../../src/doctor/checks/setting-mismatches.ts'
import { checkVersions } from '../../src/doctor/checks/versions.ts'
import { checkVoterCount } from '../../src/doctor/checks/voters.ts'
import { DOCTOR_CHECKS } from '../../src/doctor/checks.ts'
import type { Finding } from '../../src/doctor/finding.ts'
import type { EnsembleInfo, MemberInfo, ServerDiagnosis } from '../../src/survey/ensemble-info.ts'
import { exampleEnsembleInfo, exampleMember, MEMBER_LINES, unreachableMember } from './example-info.ts'

const MIB = 1024 ** 2

/** Severity and problem of each finding. */
function told(findings: readonly Finding[]): readonly string[] {
  return findings.map(({ severity, problem }) => `${severity}: ${problem}`)
}

test('a healthy ensemble has no findings', () => {
  expect(DOCTOR_CHECKS.flatMap(({ run }) => run(exampleEnsembleInfo()))).toEqual([])
})

test('without a quorum each missing voter is named with its reason', () => {
  const reason = 'Server 1 looks for a leader, which takes a quorum.'
  const looking = exampleMember(1, {}, { serving_state: 'not serving', reason, leader_id: null })
  expect(told(checkQuorum(exampleEnsembleInfo([looking, unreachableMember(2), unreachableMember(3)])))).toEqual([
    `error: The ensemble has no quorum: it misses servers 1, 2 and 3 of 3 voters.
Server 1 (zk1:2181): ${reason}
Server 2 (zk2:2181): Its client port does not answer: connection refused.
Server 3 (zk3:2181): Its client port does not answer: connection refused.`,
  ])
})

test("the choices of a member with another cluster's data are the remedy, with or without a quorum", () => {
  const cause = 'Server 1 waits for an operator: its data belongs to another cluster than that of servers 2 and 3.'
  const address = 'Another ensemble (cluster ID 7) answers at 10.0.0.2, the address of server 2.'
  const choices = ['This server keeps its data.', 'To take theirs, run `mv a. b`.', 'To replace it, run `c`.', 'See "D".']
  const reason = [cause, address, ...choices].join(' ')
  const waiting = exampleMember(1, {}, { serving_state: 'not serving', reason, leader_id: null })
  expect(checkQuorum(exampleEnsembleInfo([waiting, exampleMember(2), exampleMember(3)]))).toMatchObject([
    { problem: `Server 1 (zk1:2181) serves no clients. ${cause}`, remedy: choices.join('\n') },
  ])
  const [finding] = checkQuorum(exampleEnsembleInfo([waiting, unreachableMember(2), unreachableMember(3)]))
  expect(finding?.problem.split('\n')[1]).toBe(`Server 1 (zk1:2181): ${cause}`)
  expect(finding?.remedy).toBe(`For server 1: ${choices.join('\n')}`)
})

test('a member without an admin server gives its reason on the client port', () => {
  const reason = 'Server 1 waits for the end of an election.'
  const client = parseSrvrAnswer(`This ZooKeeper instance is not currently serving requests\n${reason}\n`)
  const members = [exampleMember(1, { diagnosis: null, client }), exampleMember(2), exampleMember(3)]
  expect(checkQuorum(exampleEnsembleInfo(members))).toMatchObject([
    { problem: `Server 1 (zk1:2181) serves no clients. ${reason}` },
  ])
})

test('a member whose lookup gets no answer is not reported as down', () => {
  const hidden = (id: number) => exampleMember(id, { diagnosis: null, client: { kind: 'silent', problem: DNS_PROBLEM } })
  const headline = (...members: MemberInfo[]) => told(checkQuorum(exampleEnsembleInfo(members)))[0]?.split('\n')[0]
  expect(headline(exampleMember(1), hidden(2), hidden(3))).toBe(
    'error: It is unknown whether a quorum serves, because DNS does not answer.',
  )
  expect(headline(exampleMember(1), exampleMember(2), hidden(3))).toBe(
    `warning: Server 3 (zk3:2181): It could not be asked: ${DNS_PROBLEM}.`,
  )
  const looking = exampleMember(1, { diagnosis: null, client: { kind: 'not serving' } })
  // The others may be down, or serve without a member that waits for DNS itself. The advice must fit both.
  expect(checkQuorum(exampleEnsembleInfo([looking, hidden(2), hidden(3)]))).toMatchObject([
    { problem: expect.stringMatching(/^It is unknown/), remedy: expect.stringContaining('Start the members that are stopped') },
  ])
  expect(headline(unreachableMember(1), unreachableMember(2), hidden(3))).toMatch(/^error: The ensemble has no quorum/)
})

test('members without a known client port may be a quorum, and a waiting member still shows its choices', () => {
  const unknown = (id: number) =>
    exampleMember(id, { diagnosis: null, client: { kind: 'unasked' }, endpoint: { id, client: null, admin: null } })
  const reason = 'Server 1 waits for an operator: its data belongs to another cluster. To take the data, run this'
  const waiting = exampleMember(1, { diagnosis: null, client: { kind: 'not serving', reason } })
  expect(checkQuorum(exampleEnsembleInfo([waiting, unknown(2), unknown(3)]))).toMatchObject([
    {
      problem: expect.stringMatching(/^It is unknown whether a quorum serves, because too few voters could be asked/),
      remedy: expect.stringMatching(/^Name the client ports.*\nFor server 1: To take the data/),
    },
  ])
  expect(checkQuorum(exampleEnsembleInfo([waiting, unknown(2), unreachableMember(3)]))).toMatchObject([
    { problem: expect.stringMatching(/^The ensemble has no quorum/) },
  ])
})

test('a member that is down causes a warning that says whether another may fail', () => {
  const [ofThree] = checkQuorum(exampleEnsembleInfo([exampleMember(1), exampleMember(2), unreachableMember(3)]))
  expect(ofThree).toMatchObject({
    severity: 'warning',
    meaning: 'The ensemble is serving, but will stop if one more voter fails.',
  })
  const five = parseMembershipText([1, 2, 3, 4, 5].map((id) => `server.${id}=zk${id}:2888:3888`).join('\n'), true)
  const members = [...[1, 2, 3, 4].map((id) => exampleMember(id)), unreachableMember(5)]
  const [ofFive] = checkQuorum({ ...exampleEnsembleInfo(members), membership: five })
  expect(ofFive).toMatchObject({ severity: 'warning', meaning: expect.stringMatching(/^The ensemble is serving\. /) })
})

test('a standalone server that does not answer is an error', () => {
  const info: EnsembleInfo = {
    ...exampleEnsembleInfo([{ ...unreachableMember(1), name: 'the server at zk1:2181', id: null }]),
    membership: null,
  }
  expect(told(checkQuorum(info))).toEqual([
    'error: The server at zk1:2181 serves no clients. Its client port does not answer: connection refused.',
  ])
})

test('members that follow different leaders are an error', () => {
  const info = exampleEnsembleInfo([exampleMember(1), exampleMember(2), exampleMember(3, {}, { leader_id: 3 })])
  expect(told(checkLeaders(info))).toEqual([
    'error: The members follow different leaders: servers 1 and 2 with server 1 as leader; server 3 with server 3 as leader.',
  ])
})

test('different memberships are reported with the lines that differ', () => {
  const other = MEMBER_LINES.replace('zk2:2888', 'old2:2888')
  expect(told(checkMembership(exampleEnsembleInfo([exampleMember(1), exampleMember(3, {}, { membership: other })])))).toEqual([
    'error: Server 1 and server 3 have different lists of members:\nonly server 1: server.2=zk2:2888:3888:participant;0.0.0.0:2181\nonly server 3: server.2=old2:2888:3888:participant;0.0.0.0:2181',
  ])
})

test("0.0.0.0 in a server's own line and different client ports are not reported", () => {
  const own = MEMBER_LINES.replace('=zk3:', '=0.0.0.0:').replaceAll(';0.0.0.0:2181', '')
  expect(checkMembership(exampleEnsembleInfo([exampleMember(1), exampleMember(3, {}, { membership: own })]))).toEqual([])
})

test('limits that differ are named with their values', () => {
  const limits = { tickTime: 2000, 'jute.maxbuffer': 4_194_304 }
  expect(told(checkSettingMismatches(exampleEnsembleInfo([exampleMember(1), exampleMember(2, {}, { limits })])))).toEqual([
    'warning: The members have different values of jute.maxbuffer (server 1: 1048575, server 2: 4194304).',
  ])
})

test('clocks may be a second apart', () => {
  const members = (aheadMs: number) =>
    exampleEnsembleInfo([exampleMember(1, { clockAheadMs: -500 }), exampleMember(2, { clockAheadMs: aheadMs })])
  expect(checkClocks(members(500))).toEqual([])
  expect(told(checkClocks(members(2000)))).toEqual(['warning: The clock of server 2 is 2.5 s ahead of that of server 1.'])
})

test('slow log syncs are reported, unless there were no recent writes', () => {
  const sync = (recent: number | null) =>
    exampleEnsembleInfo([exampleMember(2, {}, { log_sync: { count: 9, slow: 0, max: 900, recent_p99: recent } })])
  expect(checkDiskSpeed(sync(null))).toEqual([])
  expect(told(checkDiskSpeed(sync(250.4)))).toEqual(['warning: Server 2 syncs its log slowly: 1 % of syncs take 250 ms or more.'])
})

test('the required disk space depends on the data size, and a nearly full disk is an error', () => {
  const disk = (free: number | null) =>
    exampleEnsembleInfo([exampleMember(2, {}, { disks: [{ path: '/data', free_bytes: free }] })])
  expect(told(checkDiskSpace(disk(1000 * MIB)))).toEqual(['warning: Server 2 has only 1000 MiB left for /data.'])
  expect(told(checkDiskSpace(disk(100 * MIB)))).toEqual(['error: Server 2 has only 100 MiB left for /data.'])
  expect(told(checkDiskSpace(disk(null)))).toEqual(['error: Server 2 cannot access its directory /data.'])
})

test('an expiring certificate is a warning in its last month and an error in its last week', () => {
  const certificates = (days: number) =>
    told(checkCertificates(exampleEnsembleInfo([exampleMember(2, {}, { certificates: { servers: days } })])))
  expect(certificates(31)).toEqual([])
  expect(certificates(30)).toEqual(['warning: The certificate that server 2 presents to the other servers expires in 30 days.'])
  expect(certificates(3)).toEqual(['error: The certificate that server 2 presents to the other servers expires in 3 days.'])
  expect(certificates(-1)).toEqual(['error: The certificate that server 2 presents to the other servers has expired.'])
})

test('an unreachable election port is reported with the reason', () => {
  const closedPorts = [{ address: 'zk2:3888', problem: 'connection refused' }]
  expect(told(checkElectionPorts(exampleEnsembleInfo([exampleMember(2, { closedPorts })])))).toEqual([
    'warning: The election port of server 2, zk2:3888, cannot be reached from here: connection refused.',
  ])
})

test('different releases are a note', () => {
  const version = '3.9.5-tskeeper.0.12.0, built on 2027-01-01 00:00 UTC'
  expect(told(checkVersions(exampleEnsembleInfo([exampleMember(1), exampleMember(2, {}, { version })])))).toEqual([
    'note: The members run different releases: tskeeper 0.11.0 (server 1); tskeeper 0.12.0 (server 2).',
  ])
  const skipped = exampleMember(2, {}, { version: version.replace('0.12.0', '0.10.0') })
  expect(checkVersions(exampleEnsembleInfo([exampleMember(1), skipped]))).toMatchObject([{ severity: 'warning' }])
})

test('a failed background task is a warning with its cause', () => {
  const members = [exampleMember(1), exampleMember(2, {}, { failed_side_jobs: { snapshot: 'no room' } })]
  expect(told(checkBackgroundTasks(exampleEnsembleInfo(members)))).toEqual([
    'warning: Server 2 has a failed background task (snapshot): no room',
  ])
})

test('each repair of a disk is a warning', () => {
  const members = [exampleMember(1), exampleMember(2, {}, { disk_repairs: ['log.1 has been deleted'] })]
  expect(told(checkCorruptionRepairs(exampleEnsembleInfo(members)))).toEqual([
    'warning: Server 2 has found corruption on its disk: log.1 has been deleted',
  ])
})

test('quarantined data is reported as a note that lists its folders', () => {
  const set_aside = ['/data/set-aside/20261222-122501-refused']
  expect(told(checkQuarantine(exampleEnsembleInfo([exampleMember(2, {}, { set_aside })])))).toEqual([
    'note: Server 2 has quarantined data:\n/data/set-aside/20261222-122501-refused',
  ])
})

test('the long lists of two closed nodes are two warnings, however many members have sent them', () => {
  const lists = { oversized_lists: [20, 30].map((children) => ({ path: 'a closed node', children, bytes: 2_000_000 })) }
  expect(told(checkLargeChildLists(exampleEnsembleInfo([exampleMember(1, {}, lists), exampleMember(2, {}, lists)])))).toEqual([
    'warning: A client has listed a closed node, whose 20 children take about 2000000 bytes.',
    'warning: A client has listed a closed node, whose 30 children take about 2000000 bytes.',
  ])
})

test('a sequence counter is a warning when half used and an error when exhausted, reported once for all members', () => {
  const countersAt = (counter: number) => ({
    sequence_counters: [
      { path: '/end', counter: 2 ** 31 - 1 },
      { path: '/half', counter },
    ],
  })
  const members = [exampleMember(1, {}, countersAt(2 ** 30 + 5)), exampleMember(2, {}, countersAt(2 ** 30)), exampleMember(3)]
  expect(told(checkSequenceCounters(exampleEnsembleInfo(members)))).toEqual([
    'error: The sequence counter of /end is used up (2147483647 of 2147483647).',
    'warning: The sequence counter of /half has used 50 % of its range (1073741829 of 2147483647).',
  ])
})

test('nearly exhausted memory or file descriptors cause a warning', () => {
  const full = { memory_used_bytes: 90, memory_max_bytes: 100, open_files: 950, open_files_max: 1000 }
  expect(told(checkMemoryAndOpenFiles(exampleEnsembleInfo([exampleMember(2, {}, full)])))).toEqual([
    'warning: Server 2 uses 90 % of the memory of its machine or container.',
    'warning: Server 2 has 950 of 1000 files and sockets open.',
  ])
  expect(
    checkMemoryAndOpenFiles(exampleEnsembleInfo([exampleMember(2, {}, { open_files: null, open_files_max: null })])),
  ).toEqual([])
})

test('two voters cause a warning and four voters a note, and observers do not count as voters', () => {
  const voters = (lines: string) =>
    told(checkVoterCount({ ...exampleEnsembleInfo(), membership: parseMembershipText(lines, true) }))
  const two = 'server.1=a:1:2\nserver.2=b:1:2'
  expect(voters(two)).toEqual(['warning: The ensemble has 2 voters.'])
  expect(voters(`${two}\nserver.3=c:1:2\nserver.4=d:1:2`)).toEqual(['note: The ensemble has 4 voters.'])
  expect(voters(`${two}\nserver.3=c:1:2\nserver.4=d:1:2:observer`)).toEqual([])
})

test('a serving member without a diagnosis is reported as a note', () => {
  const member = exampleMember(2, { diagnosis: null, adminProblem: 'zk2:8080 belongs to another server' })
  expect(told(checkAdminPorts(exampleEnsembleInfo([member, unreachableMember(3)])))).toEqual([
    'note: Server 2 (unknown release) was not examined: zk2:8080 belongs to another server.',
  ])
})

test('the configuration file is checked for startup errors, and compared with the running server', () => {
  const file: ConfigFileInfo = {
    path: '/etc/zoo.cfg',
    error: null,
    warnings: [],
    myId: 2,
    membership: parseMembershipText(MEMBER_LINES, true),
    limits: { tickTime: 2000, 'jute.maxbuffer': 1_048_575 },
  }
  const judged = (changed: Partial<ConfigFileInfo>) =>
    told(checkConfigFile({ ...exampleEnsembleInfo(), file: { ...file, ...changed } }))
  expect(judged({})).toEqual([])
  expect(judged({ error: 'dataDir is not set' })).toEqual(['error: A server cannot start with /etc/zoo.cfg: dataDir is not set'])
  expect(judged({ warnings: [{ kind: 'other', message: 'the key tickTyme is unknown' }] })).toEqual([
    'warning: /etc/zoo.cfg: the key tickTyme is unknown',
  ])
  expect(judged({ warnings: [{ kind: 'idle protection', message: 'why' }] })).toEqual(['note: /etc/zoo.cfg: why'])
  expect(judged({ limits: { tickTime: 3000 } })).toEqual([
    'warning: Server 2 runs with settings that differ from /etc/zoo.cfg:\ntickTime is 3000 in the file and 2000 in the server',
  ])
  const membership = parseMembershipText(MEMBER_LINES.replace('zk3', 'new3'), true)
  expect(judged({ membership })).toEqual([expect.stringContaining('\nonly the file: server.3=new3:2888')])
})

test('a disk that hangs is an error, although its finished syncs were fast', () => {
  const member = exampleMember(1, {}, { hung_disk: { operation: 'sync', path: '/data/version-2/log.1', duration: 35_400 } })
  expect(checkDiskSpeed(exampleEnsembleInfo([member]))).toMatchObject([
    { severity: 'error', problem: 'Server 1 has a disk that hangs: a sync of /data/version-2/log.1 has been pending for 35 s.' },
  ])
})

test.each([
  [99, 1_000_000, ['error']],
  [999, 2000, ['warning']],
  [49_999, 1_000_000, ['warning']],
  [50_000, 1_000_000, []],
])('%i free inodes of %i are judged as %j', (free, total, severities) => {
  const member = exampleMember(1, {}, { disks: [{ path: '/data', free_bytes: 50_000 * MIB, inodes: { free, total } }] })
  expect(checkDiskSpace(exampleEnsembleInfo([member])).map(({ severity }) => severity)).toEqual(severities)
})

test.each([
  [100, 7, ['error']],
  [86, 0, ['warning']],
  [10, 7, ['note']],
  [85, 0, []],
])('%i of 100 clients, with %i refused for lack of descriptors, are judged as %j', (count, refused, severities) => {
  const member = exampleMember(1, {}, { clients: { count, max: 100, refused } })
  expect(checkMemoryAndOpenFiles(exampleEnsembleInfo([member])).map(({ severity }) => severity)).toEqual(severities)
})

test('a member with TLS that finds no leader gets a hint about the names in certificates', () => {
  const remedyWith = (certificates: Record<string, number>) => {
    const looking = exampleMember(3, {}, { serving_state: 'not serving', leader_id: null, certificates })
    return checkQuorum(exampleEnsembleInfo([exampleMember(1), exampleMember(2), looking]))[0]?.remedy
  }
  expect(remedyWith({ servers: 200 })).toContain('ssl.quorum.hostnameVerification=false')
  expect(remedyWith({ clients: 200 })).not.toContain('TLS')
  const unexamined = exampleMember(1, { diagnosis: null, client: { kind: 'not serving' } })
  expect(checkQuorum({ members: [unexamined], membership: null, file: null })[0]?.remedy).toContain('hostnameVerification')
})

test('a committed list that uses a port twice is a warning', () => {
  const info = exampleEnsembleInfo([exampleMember(1)])
  const membership = parseMembershipText('server.1=a:2888:3888\nserver.2=a:2888:3888', true)
  expect(checkMemberPortClashes(info)).toEqual([])
  expect(checkMemberPortClashes({ ...info, membership })[0]?.problem).toContain('port 2888 of a is used twice')
  const clients = parseMembershipText('server.1=a:2888:3888;a:2181\nserver.2=a:2889:3889;a:2181', true)
  expect(checkMemberPortClashes({ ...info, membership: clients })[0]?.problem).toContain('port 2181 is used twice')
})

test.each<[Partial<ServerDiagnosis>, string[]]>([
  [{ history: { oldest_time: 5, lost_from_time: null, gaps: [] }, set_aside: ['/data/set-aside/x-restore'] }, []],
  [{ history: { oldest_time: 5, lost_from_time: 1, gaps: [] } }, ['archives']],
  [{ history: { gaps: [{ after_zxid: 1, last_zxid: 9, from_time: null, until_time: null }] } }, ['archives']],
  [{ certificates: { servers: 3 } }, ['certificates']],
  [{ disk_repairs: ['log.1 has been deleted'] }, ['damaged files']],
  [{ hung_disk: { operation: 'sync', path: '/data', duration: 9000 } }, ['speed of disks']],
  [{ memory_used_bytes: 99, memory_max_bytes: 100 }, ['memory and open files']],
  [{ failed_side_jobs: { purge: 'denied' } }, ['side jobs']],
  [{ limits: { tickTime: 1 } }, ['limits']],
])('an archive with %j fails the checks %j', (own, names) => {
  const archive = exampleMember(4, {}, { is_archive: true, serving_state: 'not serving', phase: 'broadcast', ...own })
  const info = { ...exampleEnsembleInfo(), archives: [archive] }
  expect(DOCTOR_CHECKS.filter(({ run }) => run(info).length > 0).map(({ name }) => name)).toEqual(names)
})
