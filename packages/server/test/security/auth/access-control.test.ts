import { NodeField, superIdentity } from '@tskeeper/core'
import { type Acl, Perm } from '@tskeeper/protocol/server'
import { expect, test, vi } from 'vitest'
import type { AccessControl } from '../../../src/security/auth/access-control.ts'
import { SampleTree } from '../../admin/console/sample-tree.ts'
import { load } from '../../config/config-fixtures.ts'
import { accessControlOf } from './sample-access.ts'

const LOCAL = '127.0.0.1'
const APP = { scheme: 'digest', id: 'app:hash' }
const OWN = [{ ...APP, perms: Perm.all }]
const TLS = 'secureClientPort=2281\nssl.keyStore.location=k.pem\nssl.trustStore.location=t.pem'
const SASL =
  'clientPort=2181\nauthProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\nsessionRequireClientSASLAuth=true'

function controlOf(lines: string, rootAcl: readonly Acl[] | null = null): AccessControl {
  const { database } = new SampleTree().add('/open').add('/closed', { acl: OWN }).add('/closed/open')
  database.tree.nodes.setInt(database.tree.root, NodeField.ACL_ID, database.acls.idFor(rootAcl))
  return accessControlOf(database, load(`dataDir=/var/lib/zk\n${lines}`).config)
}

test('a node is visible by its own ACL, a missing node by that of its nearest ancestor, and a name only if all ancestors are readable', () => {
  const access = controlOf('clientPort=2181').of([], LOCAL)
  const paths = ['/open', '/open/gone/deep', '/closed', '/closed/open', '/closed/gone/deep']
  expect(paths.map((path) => access.maySee(path))).toEqual([true, true, false, true, false])
  expect(paths.map((path) => access.maySee(path, '/'))).toEqual([true, true, false, false, false])
  expect(paths.map((path) => access.mayKnow(path))).toEqual([true, true, true, false, false])
})

test('a deep path takes few lookups, whether its nodes exist or not', () => {
  const tree = new SampleTree().add('/é').add('/é/closed', { acl: OWN })
  for (let depth = 1; depth <= 500; depth++) tree.add(`/é/closed${'/a'.repeat(depth)}`)
  const access = accessControlOf(tree.database).of([], LOCAL)
  const find = vi.spyOn(tree.database, 'find')
  for (const depth of [500, 2000]) {
    const path = `/é/closed${'/a'.repeat(depth)}`
    const tops = [path, '/é/closed/a', '/é/closed', '/']
    expect(tops.map((top) => access.maySee(path, top))).toEqual([true, true, false, false])
  }
  expect(find.mock.calls.length).toBeLessThan(100)
})

test.each([
  ['clientPort=2181', null],
  [SASL, 'sasl'],
  [`${SASL}\nskipACL=yes`, 'sasl'],
  ['clientPort=2181\nenforce.auth.enabled=true\nenforce.auth.schemes=digest', 'digest'],
  [TLS, 'x509'],
  [`${TLS}\nssl.clientAuth=want`, null],
  [`${TLS}\nclientPort=2181`, null],
  [`${TLS}\nadmin.portUnification=true\nadmin.needClientAuth=true`, 'x509'],
  [`${TLS}\nadmin.forceHttps=true\nadmin.needClientAuth=true`, null],
])('with %j an anonymous caller lacks the login %s', (lines, missingLogin) => {
  const control = controlOf(lines)
  const access = control.of([], LOCAL)
  expect(access.missingLogin).toBe(missingLogin)
  expect([access.maySee('/open'), access.mayKnow('/open'), access.mayAdminister()]).toEqual(Array(3).fill(missingLogin === null))
  expect(control.of([superIdentity], LOCAL).maySee('/closed')).toBe(true)
})

test('if the plain client port is on loopback, local callers need no certificate but remote callers do', () => {
  const control = controlOf(`${TLS}\nclientPort=2181\nclientPortAddress=127.0.0.1`)
  const missing = (address: string): string | null => control.of([], address).missingLogin
  expect(['127.0.0.1', '::1', '10.0.0.7'].map(missing)).toEqual([null, null, 'x509'])
})

test('a password is wrong if an ACL names its user with another hash, and unknown users cause no ACL scan', () => {
  const tree = new SampleTree().add('/first', { acl: OWN })
  const control = accessControlOf(tree.database)
  const isWrong = (id: string): boolean => control.isWrongPassword([{ scheme: 'digest', id }])
  expect(['app:hash', 'app:guess', 'late:guess'].map(isWrong)).toEqual([false, true, false])
  tree.add('/second', { acl: [...OWN, { scheme: 'digest', id: 'late:hash', perms: Perm.read }] })
  tree.delete('/first')
  expect(['app:guess', 'late:guess'].map(isWrong)).toEqual([true, true])
  tree.delete('/second')
  const searches = [vi.spyOn(tree.database.acls, 'some'), vi.spyOn(tree.database.acls, 'copy')]
  expect(['app:guess', 'late:guess'].map(isWrong)).toEqual([false, false])
  for (const search of searches) expect(search).not.toHaveBeenCalled()
})

test('a backup job needs no further login if the ACL of the root names it', () => {
  const control = controlOf(SASL, [{ perms: Perm.read, scheme: 'world', id: 'anyone' }, ...OWN])
  expect([control.of([APP], LOCAL).mayAdminister(), control.of([], LOCAL).mayAdminister()]).toEqual([true, false])
})

test('the empty tree of an unloaded server grants nothing, except to the super user', () => {
  const control = accessControlOf(new SampleTree().database, undefined, () => true)
  const rights = [[], [APP], [superIdentity]].map((identities) => {
    const access = control.of(identities, LOCAL)
    return [access.maySee('/closed'), access.mayKnow('/closed/name'), access.mayReadAll(), access.mayAdminister()]
  })
  expect(rights).toEqual([Array(4).fill(false), Array(4).fill(false), Array(4).fill(true)])
  expect(control.isTreeOpen()).toBe(false)
})
