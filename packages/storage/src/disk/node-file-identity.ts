// Decides whether a path still leads to a file or directory that this process has open.
//
// A remembered inode number would not do: file systems reuse numbers, and some give a file another one when it leaves their cache. An
// open descriptor prevents both. Where the numbers differ all the same, the timestamps decide, which no copy can reproduce.

import { type BigIntStats, closeSync, fstatSync, openSync, statSync } from 'node:fs'
import type { Pin } from './disk.ts'
import { stalls } from './stalls.ts'

export function pinPath(path: string): Pin {
  // Windows cannot replace an open file, which a server must be able to do with its snapshots.
  let descriptor = process.platform === 'win32' ? null : unlessFailing(path, () => openSync(path, 'r'))
  const differs = (held: number): boolean => !isSame(fstatSync(held, { bigint: true }), statSync(path, { bigint: true }))
  return {
    isReplaced(): boolean {
      const held = descriptor
      // Twice, because another process may change the timestamps between two calls.
      return held !== null && unlessFailing(path, () => differs(held) && differs(held)) === true
    },
    release(): void {
      const held = descriptor
      descriptor = null
      if (held !== null) unlessFailing(path, () => closeSync(held))
    },
  }
}

/** Opens the file of `descriptor` once more, for writing. Returns null if the path no longer leads to it, or if that fails. */
export function openSameFile(descriptor: number, path: string): number | null {
  const opened = unlessFailing(path, () => openSync(path, 'r+'))
  if (opened === null) return null
  if (unlessFailing(path, () => isSame(fstatSync(descriptor, { bigint: true }), fstatSync(opened, { bigint: true }))) === true)
    return opened
  unlessFailing(path, () => closeSync(opened))
  return null
}

function isSame(one: BigIntStats, other: BigIntStats): boolean {
  if (one.dev === other.dev && one.ino === other.ino) return true
  // A snapshot of a volume has the same timestamps, and those of a directory do not show that its files have grown since.
  if (one.dev !== other.dev && one.isDirectory()) return false
  return (['birthtimeNs', 'ctimeNs', 'mtimeNs', 'size'] as const).every((field) => one[field] === other[field])
}

/** No caller depends on the answer, so an error, such as a lack of descriptors, only leaves it open. */
function unlessFailing<T>(path: string, work: () => T): T | null {
  try {
    stalls.enter(path)
    return work()
  } catch {
    return null
  } finally {
    stalls.leave()
  }
}
