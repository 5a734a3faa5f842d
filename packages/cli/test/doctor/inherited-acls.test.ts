import { parseMembershipText, parseSrvrAnswer } from '@tskeeper/server/internal/tools'
import { expect, test } from 'vitest'
import { checkConfigFile } from '../../src/doctor/checks/config-file.ts'
import { checkAclInheritance } from '../../src/doctor/checks/inherited-acls.ts'
import type { MemberInfo } from '../../src/survey/ensemble-info.ts'
import { exampleEnsembleInfo, exampleMember, MEMBER_LINES, unreachableMember } from './example-info.ts'

const withPaths = (id: number, paths = '/app'): MemberInfo => exampleMember(id, {}, { acl_inherit: paths })
const withoutAdmin = (version: string): MemberInfo =>
  exampleMember(3, {
    diagnosis: null,
    client: parseSrvrAnswer(`Zookeeper version: ${version}, built on 2026-01-01 00:00 UTC\nZxid: 0x1\nMode: follower\n`),
  })

test.each([
  ['differs', withPaths(3, '/app,/kafka'), 'error', '/app,/kafka'],
  ['inherits everywhere', withPaths(3, '/'), 'error', '/'],
  ['has no paths', withPaths(3, ''), 'error', 'not set'],
  ["runs Apache's server", withoutAdmin('3.9.5-abc'), 'error', 'not supported by ZooKeeper 3.9.5'],
  ['runs an unsupported release', withoutAdmin('3.9.5-tskeeper.0.4.0'), 'error', 'not supported by tskeeper 0.4.0'],
  ['has no admin port', withoutAdmin('3.9.5-tskeeper.0.11.0'), 'warning', 'unknown'],
  ['is down', unreachableMember(3), 'warning', 'unknown'],
])('a voter that %s is reported', (_, third, severity, value) => {
  expect(checkAclInheritance(exampleEnsembleInfo([withPaths(1), withPaths(2), third]))).toMatchObject([
    { severity, problem: expect.stringContaining(`(server 1: /app; server 2: /app; server 3: ${value})`) },
  ])
})

test('an observer that differs causes only a warning, because it cannot lead', () => {
  const membership = parseMembershipText(MEMBER_LINES.replace('zk3:2888:3888:participant', 'zk3:2888:3888:observer'), true)
  const info = { ...exampleEnsembleInfo([withPaths(1), withPaths(2), withPaths(3, '')]), membership }
  expect(checkAclInheritance(info)).toMatchObject([{ severity: 'warning' }])
})

test('nothing is reported if all members agree, or if none has the setting', () => {
  expect(checkAclInheritance(exampleEnsembleInfo([1, 2, 3].map((id) => withPaths(id))))).toEqual([])
  expect(checkAclInheritance(exampleEnsembleInfo([withPaths(1, ''), exampleMember(2), unreachableMember(3)]))).toEqual([])
})

test('a setting in the file that the server does not have yet is reported', () => {
  const file = { path: 'zoo.cfg', error: null, warnings: [], myId: 1, membership: null, limits: {}, aclInherit: '/app' }
  expect(checkConfigFile({ ...exampleEnsembleInfo([withPaths(1, '')]), file })).toMatchObject([
    { problem: expect.stringContaining('acl.inherit is /app in the file and not set in the server') },
  ])
})
