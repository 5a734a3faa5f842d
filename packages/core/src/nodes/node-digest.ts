// A node's digest is the CRC-32 of its path, its data and 60 bytes of its Stat, in Apache's field order. The record caches the
// CRC of path and data, so a change of the Stat alone, such as a parent's, costs only 15 word steps.

import { crc32OfView, crc32TwoWords, crc32Word } from '@tskeeper/protocol/server'
import type { ByteArea } from '../lib/byte-area.ts'
import {
  AVERSION,
  CONTENT_CRC,
  CTIME,
  CZXID,
  DIGEST,
  MTIME,
  MZXID,
  PERSISTED_CVERSION,
  PZXID,
  STORED_OWNER,
  VERSION,
} from './node-fields.ts'
import type { TreeDigest } from './tree-digest.ts'

/**
 * The CRC-32 of `source[start, end)`, continuing from the CRC `seed`. The server supplies an implementation that uses native code
 * for long inputs.
 */
export type Crc32 = (source: ByteArea, start: number, end: number, seed: number) => number

export const portableCrc32: Crc32 = ({ view }, start, end, seed) => crc32OfView(view, start, end, seed)

/** Computes the unsigned 32-bit digest of the record at `at`. Its content CRC must be up to date. */
export function computeRecordDigest(page: DataView, at: number): number {
  let crc = ~page.getInt32(at + CONTENT_CRC)
  crc = twoWords(crc, page, at + CZXID)
  crc = twoWords(crc, page, at + MZXID)
  crc = twoWords(crc, page, at + PZXID)
  crc = twoWords(crc, page, at + CTIME)
  crc = twoWords(crc, page, at + MTIME)
  crc = crc32TwoWords(crc, page.getInt32(at + VERSION, true), page.getInt32(at + PERSISTED_CVERSION, true))
  crc = crc32Word(crc, page.getInt32(at + AVERSION, true))
  crc = twoWords(crc, page, at + STORED_OWNER)
  return ~crc >>> 0
}

/** Recomputes the digest of the record at `at`, and updates the tree digest `sum`. */
export function refreshRecordDigest(page: DataView, at: number, sum: TreeDigest): void {
  replaceRecordDigest(page, at, computeRecordDigest(page, at), sum)
}

/** Stores an already computed digest in the record, and updates the tree digest `sum`. */
export function replaceRecordDigest(page: DataView, at: number, digest: number, sum: TreeDigest): void {
  sum.replace(page.getUint32(at + DIGEST), digest)
  page.setUint32(at + DIGEST, digest)
}

/** The digest of a node that has never changed, from its content CRC and the offsets of its zxid and time in `page`. */
export function unchangedNodeDigest(contentCrc: number, page: DataView, zxidAt: number, timeAt: number): number {
  let crc = ~contentCrc
  for (let i = 0; i < 3; i++) crc = twoWords(crc, page, zxidAt)
  for (let i = 0; i < 2; i++) crc = twoWords(crc, page, timeAt)
  // Version, child version, ACL version and owner: five words of zeros.
  for (let i = 0; i < 2; i++) crc = crc32TwoWords(crc, 0, 0)
  return ~crc32Word(crc, 0) >>> 0
}

function twoWords(crc: number, page: DataView, at: number): number {
  return crc32TwoWords(crc, page.getInt32(at, true), page.getInt32(at + 4, true))
}
