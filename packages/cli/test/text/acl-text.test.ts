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
  })
})

test.each([
  ['foo,world:anyone:r', 'foo does not have the form scheme:id:perm'],
  ['world:anyone:r,ip:192.0.2.1:rx', 'Unknown perm type: x'],
])('one mistake voids the whole ACL %s', (text, complaint) => {
  expect(parseAclArgument(text)).toEqual({ acl: [], complaints: [complaint, expect.stringContaining('small letters cdrwa')] })
})

test('a trailing comma is ignored', () => {
  expect(parseAclArgument('world:anyone:r,')).toEqual({ acl: [{ scheme: 'world', id: 'anyone', perms: 1 }], complaints: [] })
})
