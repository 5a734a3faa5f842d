import { type Acl, OPEN_ACL, Perm } from '@tskeeper/protocol/server'
import { expect, test, vi } from 'vitest'
import { isAllowedByAcl } from '../../src/acl/acl-check.ts'
import { AclSchemes } from '../../src/acl/acl-scheme.ts'
import { type AclList, AclTable, MISSING_ACL_ID } from '../../src/acl/acl-table.ts'
import { type Identity, superIdentity } from '../../src/acl/auth-id.ts'
import { ipScheme } from '../../src/acl/ip-scheme.ts'
import { alice, bob, defaultSchemes, local } from './schemes.ts'

function may(list: AclList, wantedPerms: number, ...identities: Identity[]): boolean {
  return isAllowedByAcl(list, wantedPerms, [local, ...identities], defaultSchemes, false)
}

const everyone = (perms: number): Acl => ({ perms, scheme: 'world', id: 'anyone' })

test.each([
  ['CREATE', Perm.create],
  ['READ', Perm.read],
  ['WRITE', Perm.write],
  ['DELETE', Perm.delete],
  ['ADMIN', Perm.admin],
])('an ACL that grants everything except %s refuses that operation', (_name, perm) => {
  expect(may([everyone(Perm.all & ~perm)], perm)).toBe(false)
  expect(may([everyone(perm)], perm)).toBe(true)
})

test('world:anyone lets everybody in, with or without an identity', () => {
  expect(may(OPEN_ACL, Perm.all)).toBe(true)
  expect(isAllowedByAcl(OPEN_ACL, Perm.write, [], defaultSchemes, false)).toBe(true)
  expect(may([{ perms: 31, scheme: 'world', id: 'somebody' }], Perm.read)).toBe(false)
})

test('a digest entry admits only the identical id', () => {
  const list: AclList = [{ perms: Perm.read, ...alice }]
  expect(may(list, Perm.read, alice)).toBe(true)
  expect(may(list, Perm.read, bob, alice)).toBe(true)
  expect(may(list, Perm.read, bob)).toBe(false)
  expect(may(list, Perm.write, alice)).toBe(false)
})

test('an ip entry admits clients from its address or network', () => {
  expect(may([{ perms: 31, scheme: 'ip', id: '127.0.0.0/8' }], Perm.read)).toBe(true)
  expect(may([{ perms: 31, scheme: 'ip', id: '10.0.0.0/8' }], Perm.read)).toBe(false)
})

test('one granting entry is enough, at any position in the ACL', () => {
  const list: AclList = [everyone(Perm.read), { perms: Perm.write, ...alice }, { perms: Perm.write, ...bob }]
  expect(may(list, Perm.read)).toBe(true)
  expect(may(list, Perm.write)).toBe(false)
  expect(may(list, Perm.write, bob)).toBe(true)
})

test('if several permissions are requested, any one of them is enough', () => {
  expect(may([everyone(Perm.admin)], Perm.read | Perm.admin)).toBe(true)
  expect(may([everyone(Perm.write)], Perm.read | Perm.admin)).toBe(false)
})

test('an empty list restricts nothing, permissions of 0 grant nothing', () => {
  expect(may([], Perm.admin)).toBe(true)
  expect(may([everyone(0)], Perm.all)).toBe(false)
})

test('the super user and skipACL pass every check', () => {
  const closed: AclList = [{ perms: 0, ...alice }]
  expect(may(closed, Perm.admin)).toBe(false)
  expect(may(closed, Perm.admin, superIdentity)).toBe(true)
  expect(isAllowedByAcl(closed, Perm.admin, [], defaultSchemes, true)).toBe(true)
})

test('an entry whose scheme has no provider admits nobody, even with the same id', () => {
  const onlyIp = new AclSchemes([ipScheme])
  expect(isAllowedByAcl([{ perms: 31, ...alice }], Perm.read, [local, alice], onlyIp, false)).toBe(false)
})

test('an identity does not match an entry of another scheme', () => {
  expect(may([{ perms: 31, scheme: 'digest', id: '127.0.0.1' }], Perm.read)).toBe(false)
})

test('only the super user can access a node whose ACL is missing from the snapshot', () => {
  const list = new AclTable().list(MISSING_ACL_ID)
  expect(may(list, Perm.all, alice)).toBe(false)
  expect(may(list, Perm.all, superIdentity)).toBe(true)
})

const others: AclList = Array.from({ length: 100 }, (_, index) => ({ perms: Perm.all, scheme: 'ip', id: `192.0.2.${index}` }))

test('a long ACL is not scanned for each check', () => {
  const read = vi.fn(Reflect.get)
  const list = new Proxy<AclList>(others, { get: read })
  expect(may(list, Perm.read)).toBe(false)
  read.mockClear()
  expect(may(list, Perm.write, alice)).toBe(false)
  expect(may(list, Perm.write, { scheme: 'ip', id: '192.0.2.99' })).toBe(true)
  expect(read.mock.calls.length).toBeLessThan(10)
})

test('a long ACL grants the same as a short one', () => {
  const ip = (id: string): Identity => ({ scheme: 'ip', id })
  const addresses = ['10.1.2.3', '10.1.3.3', '10.129.2.3', '11.1.2.3', 'a01:203::', '2001:db8::1', '2001:db9::1', 'none']
  const networks = ['10.1.2.3', '010.1.2.9/24', '10.0.0.0/9', '0.0.0.0/0', '::/0', '2001:DB8::/32', '2001:db8:0::1', 'none']
  const named = [alice, { scheme: 'unknown', id: 'x' }, { scheme: 'world', id: 'somebody' }]
  const ids = [...named, { scheme: 'world', id: 'anyone' }, ...networks.map(ip)]
  const lists = ids.flatMap((first) =>
    ids.map((second) => [
      { ...first, perms: Perm.read },
      { ...second, perms: Perm.write },
    ]),
  )
  const verdicts = (list: AclList): boolean[] =>
    [...named, bob, ...addresses.map(ip)].flatMap((identity) =>
      [Perm.read, Perm.write, Perm.admin, Perm.read | Perm.admin].map((perms) =>
        isAllowedByAcl(list, perms, [identity], defaultSchemes, false),
      ),
    )
  for (const list of lists) expect(verdicts([...others, ...list]), JSON.stringify(list)).toEqual(verdicts(list))
})
