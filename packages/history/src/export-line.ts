// The lines of an export, which `tskeeper export` and the console write and `tskeeper import` reads.

import { type Acl, formatAcl } from '@tskeeper/protocol'
import { decodeUtf8OrNull } from './data-preview.ts'

export type NodeDataJson = { readonly data: string | null; readonly encoding: 'utf8' | 'base64' | null }

/** A node's data as text, or as base64 if it is not valid UTF-8. Both fields are null for a node without data. */
export function nodeDataJson(data: Uint8Array | null): NodeDataJson {
  if (data === null) return { data: null, encoding: null }
  const text = decodeUtf8OrNull(data)
  return text === null ? { data: data.toBase64(), encoding: 'base64' } : { data: text, encoding: 'utf8' }
}

export interface ExportedNode {
  /** Relative to the root of the export, which is `/`. */
  readonly path: string
  readonly data: Uint8Array | null
  readonly isEphemeral: boolean
  readonly ttlMs: number | null
  /** Null in an export without ACLs. */
  readonly acl: readonly Acl[] | null
  /** The number of the next sequential child, or null if the children imply it. */
  readonly counter: number | null
}

/** One line, without its line break. */
export function exportLine({ path, data, isEphemeral, ttlMs, acl, counter }: ExportedNode): string {
  const json = nodeDataJson(data)
  return JSON.stringify({
    path,
    data: json.data,
    encoding: json.encoding,
    kind: isEphemeral ? 'ephemeral' : undefined,
    ttlMs: ttlMs ?? undefined,
    acl: acl?.map(formatAcl),
    counter: counter ?? undefined,
  })
}
