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

test('a malformed entry is omitted with a warning', () => {
  expect(parseAclArgument('foo,world:anyone:r')).toEqual({
    acl: [{ scheme: 'world', id: 'anyone', perms: 1 }],
    complaints: ['foo does not have the form scheme:id:perm'],
  })
})

test('an unknown permission letter is ignored with a warning', () => {
  expect(parseAclArgument('world:anyone:x')).toEqual({
    acl: [{ scheme: 'world', id: 'anyone', perms: 0 }],
    complaints: ['Unknown perm type: x'],
  })
})
