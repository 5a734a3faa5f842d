import { expect, test } from 'vitest'
import { identityText, permissionText } from '../../src/text/acl-text.ts'

test('permission letters are described in English', () => {
  expect(['cdrwa', 'r', 'rw', 'cdr', ''].map(permissionText)).toEqual([
    'do everything',
    'read',
    'read and change the data',
    'create children, delete children and read',
    'do nothing',
  ])
})

test('identities are described without their password hashes', () => {
  const persons = [
    ['world', 'anyone'],
    ['digest', 'ops:hash'],
    ['ip', '10.0.0.0/8'],
    ['sasl', 'bob'],
    ['own', 'x'],
  ]
  expect(persons.map(([scheme = '', id = '']) => identityText({ scheme, id }))).toEqual([
    'everybody',
    'the user ops',
    'clients in the network 10.0.0.0/8',
    'the user bob (SASL)',
    'own:x',
  ])
})
