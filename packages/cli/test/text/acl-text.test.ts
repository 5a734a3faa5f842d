import { expect, test } from 'vitest'
import { aclLines, parseAclArgument } from '../../src/text/acl-text.ts'

test('an entry is printed on two lines, with the permissions in their order', () => {
  expect(aclLines([{ scheme: 'world', id: 'anyone', perms: 31 }])).toEqual(["'world,'anyone", ': cdrwa'])
  expect(aclLines([{ scheme: 'digest', id: 'u:x', perms: 1 }])).toEqual(["'digest,'u:x", ': r'])
})

test('entries are separated by commas, and ids may contain colons', () => {
  expect(parseAclArgument('world:anyone:r,digest:u:abc=:cdrwa')).toEqual({
    acl: [
      { scheme: 'world', id: 'anyone', perms: 1 },
      { scheme: 'digest', id: 'u:abc=', perms: 31 },
    ],
    complaints: [],
    isVoided: false,
  })
})

test.each([
  ['foo,world:anyone:r', 'foo does not have the form scheme:id:perm'],
  ['world:anyone:r,ip:192.0.2.1:rA', 'Unknown perm type: A'],
  ['world:anyone:read', 'Unknown perm type: e'],
])('one mistake voids the whole ACL %s', (text, complaint) => {
  expect(parseAclArgument(text)).toEqual({
    acl: [],
    complaints: [complaint, expect.stringContaining('small letters cdrwa')],
    isVoided: true,
  })
})

test.each(['rwx', 'rw-', 'rw\r', 'r w'])("%j grants read and write with a warning, as in Apache's shell", (perms) => {
  expect(parseAclArgument(`world:anyone:${perms}`)).toEqual({
    acl: [{ scheme: 'world', id: 'anyone', perms: 3 }],
    complaints: [expect.stringContaining('Unknown perm type: ')],
    isVoided: false,
  })
})

test('a trailing comma is ignored', () => {
  expect(parseAclArgument('world:anyone:r,')).toEqual({
    acl: [{ scheme: 'world', id: 'anyone', perms: 1 }],
    complaints: [],
    isVoided: false,
  })
})
