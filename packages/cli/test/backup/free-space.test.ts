import { expect, test } from 'vitest'
import { checkSpaceForRestore } from '../../src/backup/free-space.ts'
import { exampleMember } from '../doctor/example-info.ts'

const MIB = 1024 * 1024
const disk = { path: '/data', free_bytes: 12 * MIB, reserve_bytes: 2 * MIB }

test('a backup must fit on top of the reserve of every member', () => {
  const members = [exampleMember(1), exampleMember(2, {}, { disks: [disk] })]
  expect(checkSpaceForRestore(members, 10 * MIB)).toEqual([])
  expect(() => checkSpaceForRestore(members, 11 * MIB)).toThrow(
    'Nothing was changed.\nServer 2 needs about 13 MiB and has 12 MiB free in /data.',
  )
})

test('a member without inodes has no disk space', () => {
  const member = exampleMember(1, {}, { disks: [{ ...disk, inodes: { free: 3, total: 100 } }] })
  expect(() => checkSpaceForRestore([member], 1)).toThrow('Server 1 has only 3 inodes left')
})

test('members that cannot tell are named in warnings', () => {
  const members = [{ ...exampleMember(1), diagnosis: null }, exampleMember(2, {}, { disks: [] })]
  expect(checkSpaceForRestore(members, 1)).toEqual([1, 2].map((id) => expect.stringContaining(`server ${id} does not report`)))
})

test('a member that compresses, or whose file system reports no size, cannot tell', () => {
  const members = [
    exampleMember(1, {}, { disks: [disk], snapshot_compression: 'gz' }),
    exampleMember(2, {}, { disks: [{ ...disk, free_bytes: 0, reserve_bytes: 0 }] }),
  ]
  expect(checkSpaceForRestore(members, 11 * MIB).join('')).toMatch(
    /without compression, server 1 needs.*server 2 does not report/s,
  )
  expect(() => checkSpaceForRestore(members, 50 * MIB, 11 * MIB)).toThrow('Server 1 needs about 13 MiB')
})
