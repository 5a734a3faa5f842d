import { expect, test } from 'vitest'
import { DiskError } from '../../src/disk/disk.ts'
import { freeBytesOf } from '../../src/disk/free-bytes.ts'

test('free bytes are an integer, or null if the query fails', () => {
  expect(freeBytesOf({ freeBytes: () => 4096 }, '/data')).toBe(4096)
  expect(freeBytesOf({ freeBytes: () => Number.POSITIVE_INFINITY }, '/data')).toBe(Number.MAX_SAFE_INTEGER)
  const broken = () => {
    throw new DiskError('check the free space of', '/data', new Error('EIO'))
  }
  expect(freeBytesOf({ freeBytes: broken }, '/data')).toBeNull()
})
