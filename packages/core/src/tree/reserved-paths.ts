// The paths of the nodes that every tree has.

import { type ByteArea, byteAreaOf } from '../lib/byte-area.ts'

/** The node that holds the committed configuration of the ensemble. */
export const CONFIG_PATH = '/zookeeper/config'

/** The root of all quota nodes. */
export const QUOTA_PATH = '/zookeeper/quota'

/** The beginning of the paths that record replaced machines. */
export const REPLACED_MEMBER_PREFIX = '/zookeeper/replaced-'

const RESERVED_PATHS = ['/', '/zookeeper', QUOTA_PATH, CONFIG_PATH]
const RESERVED_PREFIX = '/zookeeper/'

/** Whether the path is that of a node that cannot be deleted. */
export function isUndeletablePath(bytes: Uint8Array, start: number, length: number): boolean {
  for (const path of RESERVED_PATHS) if (path.length === length && hasPrefix(bytes, start, length, path)) return true
  return false
}

/** Whether the path is below /zookeeper. Such nodes are excluded from the tree digest. */
export function isBelowZookeeperNode(bytes: Uint8Array, start: number, length: number): boolean {
  return hasPrefix(bytes, start, length, RESERVED_PREFIX)
}

export function isMemberReplacementPath(bytes: Uint8Array, start: number, length: number): boolean {
  return hasPrefix(bytes, start, length, REPLACED_MEMBER_PREFIX)
}

function hasPrefix(bytes: Uint8Array, start: number, length: number, prefix: string): boolean {
  if (length < prefix.length) return false
  for (let i = 0; i < prefix.length; i++) {
    if (bytes[start + i] !== prefix.charCodeAt(i)) return false
  }
  return true
}

/** The root's path for watches. The tree stores it as the empty path. */
export const ROOT_PATH: ByteArea = byteAreaOf(new Uint8Array([0x2f]))
