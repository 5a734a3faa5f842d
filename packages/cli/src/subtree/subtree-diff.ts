// Compares two subtrees.

import { type Acl, formatAcl, hasMaskedPasswordHash } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import { maskPasswordHash } from '../text/acl-text.ts'
import type { NodeRecord } from './node-record.ts'

const LISTED_MAX = 10

/** `-`: only in the left subtree. `+`: only in the right one. `~`: in both, but different. */
type Sign = '-' | '+' | '~'

/** A node that differs between the two subtrees. */
export interface SubtreeDifference {
  readonly sign: Sign
  readonly path: string
  /** Which of `data`, `kind` and `acl` differ. */
  readonly fields: readonly string[]
}

/** The differences in the order of their paths. */
export function diffSubtrees(left: ReadonlyMap<string, NodeRecord>, right: ReadonlyMap<string, NodeRecord>): SubtreeDifference[] {
  const differences: SubtreeDifference[] = []
  for (const path of [...new Set([...left.keys(), ...right.keys()])].sort()) {
    const mine = left.get(path)
    const other = right.get(path)
    if (other === undefined) differences.push({ sign: '-', path, fields: [] })
    else if (mine === undefined) differences.push({ sign: '+', path, fields: [] })
    else {
      const fields = differingFields(mine, other)
      if (fields.length > 0) differences.push({ sign: '~', path, fields })
    }
  }
  return differences
}

/** One line, such as `~ /a (data)`. */
export function differenceText({ sign, path, fields }: SubtreeDifference): string {
  return `${sign} ${path}${fields.length === 0 ? '' : ` (${fields.join(', ')})`}`
}

/** Such as `/a, /b and 3 more`. */
export function truncatedPathList(paths: readonly string[]): string {
  const first = paths.slice(0, LISTED_MAX).map(shownText).join(', ')
  return paths.length > LISTED_MAX ? `${first} and ${paths.length - LISTED_MAX} more` : first
}

function differingFields(left: NodeRecord, right: NodeRecord): string[] {
  const fields: string[] = []
  if (!isSameData(left.data, right.data)) fields.push('data')
  if (left.kind !== right.kind) fields.push('kind')
  if (!isSameAcl(left.acl ?? [], right.acl ?? [])) fields.push('acl')
  return fields
}

function isSameData(left: Uint8Array | null, right: Uint8Array | null): boolean {
  if (left === null || right === null) return left === right
  return Buffer.compare(left, right) === 0
}

/** If either side has masked password hashes, the hashes are not compared. */
export function isSameAcl(left: readonly Acl[], right: readonly Acl[]): boolean {
  const isHidden = left.some(hasMaskedPasswordHash) || right.some(hasMaskedPasswordHash)
  const text = (acl: readonly Acl[]): string => (isHidden ? acl.map(maskPasswordHash) : acl).map(formatAcl).sort().join(',')
  return text(left) === text(right)
}
