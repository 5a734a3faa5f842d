// A version is a change that wrote data. This file identifies and compares versions.

import type { ChangePlace, PastChange, PastData } from '@tskeeper/server/internal/admin/console/api'
import { type DiffLine, diffLines } from '../text/line-diff.ts'
import { bytesOfBase64, hexDump, textOfBytes } from '../text/node-data.ts'

export type NodeDataVersion = PastChange & { readonly deed: PastData }

export function isNodeDataVersion(change: PastChange): change is NodeDataVersion {
  return 'data' in change.deed
}

export function isEphemeralCreation({ deed }: NodeDataVersion): boolean {
  return deed.type === 'created' && deed.kind === 'ephemeral'
}

export function changeKeyOf({ zxid, part }: ChangePlace): string {
  return `${zxid}.${part}`
}

export function versionName({ deed }: NodeDataVersion): string {
  return `version ${deed.type === 'set' ? deed.version : 0}`
}

/** Compares two base64 values: as text if both are text, and as hex dumps otherwise. */
export function diffData(before: string | null, after: string | null): DiffLine[] {
  const old = bytesOfBase64(before ?? '')
  const fresh = bytesOfBase64(after ?? '')
  const oldText = textOfBytes(old, true)
  const newText = textOfBytes(fresh, true)
  const lines = oldText === null || newText === null ? diffLines(hexDump(old), hexDump(fresh)) : diffLines(oldText, newText)
  // Empty data has no lines, not one empty line.
  return lines.filter(({ kind }) => (kind !== 'old' || old.length > 0) && (kind !== 'new' || fresh.length > 0))
}
