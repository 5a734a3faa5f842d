// The value formats of `--json`. Zxids and session ids are hexadecimal strings, since they need 64 bits. Times are in
// milliseconds.

import type { NodeValue, Stat } from '@tskeeper/client'
import { type NodeDataJson, nodeDataJson } from '@tskeeper/history/export-line'
import { type Acl, formatPerms } from '@tskeeper/protocol'
import { hexText } from '@tskeeper/protocol/basics'

/** A value that JSON can hold. */
export type JsonValue = string | number | boolean | null | readonly JsonValue[] | { readonly [key: string]: JsonValue }

export function statJson(stat: Stat): JsonValue {
  return {
    czxid: hexText(stat.czxid),
    mzxid: hexText(stat.mzxid),
    pzxid: hexText(stat.pzxid),
    ctimeMs: stat.ctime,
    mtimeMs: stat.mtime,
    version: stat.version,
    cversion: stat.cversion,
    aversion: stat.aversion,
    ephemeralOwner: hexText(stat.ephemeralOwner),
    dataLength: stat.dataLength,
    numChildren: stat.numChildren,
  }
}

/** Formats an ACL, with the permissions as letters. */
export function aclJson(acl: readonly Acl[]): JsonValue {
  return acl.map((entry) => ({ scheme: entry.scheme, id: entry.id, perms: formatPerms(entry.perms) }))
}

export function dataJson(value: Pick<NodeValue, 'data' | 'isNull'>): NodeDataJson {
  return nodeDataJson(value.isNull ? null : value.data)
}

/** The inverse of `dataJson`. Returns null for a node without data. */
export function dataFromJson(data: string | null, encoding: string | null): Uint8Array | null {
  if (data === null) return null
  return new Uint8Array(Buffer.from(data, encoding === 'base64' ? 'base64' : 'utf8'))
}

/** Whether the text is standard base64, with or without padding. */
export function isBase64(text: string): boolean {
  return /^[A-Za-z0-9+/]*={0,2}$/.test(text) && text.replaceAll('=', '').length % 4 !== 1
}

/** Encodes as standard base64, with padding. */
export function encodeBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64')
}
