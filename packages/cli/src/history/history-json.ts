// The output of `history --json` and `why --json`: one object per line, in the same formats as the shell's `--json`.

import type { Change, NodeMutation } from '@tskeeper/history/node-change'
import type { NodeExplanation } from '@tskeeper/history/node-explanation'
import type { LogGap } from '@tskeeper/history/node-history'
import type { HistoryPoint } from '@tskeeper/history/point-in-time'
import type { AnswerItem } from '@tskeeper/history/query'
import type { SessionClient } from '@tskeeper/history/session-clients'
import type { SessionLife } from '@tskeeper/history/session-lifetime'
import type { NodeOrigin } from '@tskeeper/history/snapshot-node-lookup'
import { hexText } from '@tskeeper/protocol/basics'
import { aclJson, dataJson, type JsonValue } from '../text/json-values.ts'

export function changeJson(change: Change): string {
  return line({ change: changeFields(change) })
}

export function explanationJson({ path, last, session, clients }: NodeExplanation, text: string): string {
  return line({ path, text, change: last && changeFields(last), session: session && sessionFields(session, clients) })
}

function changeFields({ timeMs, zxid, sessionId, path, deed: mutation }: Change): JsonValue {
  return { timeMs, zxid: hexText(zxid), path, session: sessionId === 0n ? null : hexText(sessionId), ...mutationJson(mutation) }
}

function mutationJson(mutation: NodeMutation): { readonly [key: string]: JsonValue } {
  const { type } = mutation
  switch (type) {
    case 'created':
      return {
        type,
        kind: mutation.kind,
        version: 0,
        ...valueJson(mutation.data),
        ...(mutation.ttlMs === null ? {} : { ttlMs: mutation.ttlMs }),
      }
    case 'set':
      return { type, version: mutation.version, ...valueJson(mutation.data) }
    case 'acl-set':
      return { type, aclVersion: mutation.version, acl: aclJson(mutation.acl) }
    case 'deleted':
      return { type, by: mutation.by }
  }
}

function valueJson(data: Uint8Array | null): { readonly [key: string]: JsonValue } {
  return dataJson({ data: data ?? new Uint8Array(0), isNull: data === null })
}

/** The creation and last change of a node that is older than the logs, taken from a snapshot. */
export function nodeOriginJson({ created, changed }: NodeOrigin): string {
  const last = changed === null ? null : { ...pointJson(changed), version: changed.version, ...valueJson(changed.data) }
  return line({ before: { created: pointJson(created), set: last } })
}

function pointJson({ timeMs, zxid }: HistoryPoint): { readonly [key: string]: JsonValue } {
  return { timeMs, zxid: hexText(zxid) }
}

export function sessionJson(session: SessionLife, clients: readonly SessionClient[]): string {
  return line({ session: sessionFields(session, clients) })
}

function sessionFields(session: SessionLife, clients: readonly SessionClient[]): JsonValue {
  const { id, beganMs, timeoutMs, endedMs, endedZxid, ending } = session
  const endZxid = endedZxid === null ? null : hexText(endedZxid)
  return {
    id: hexText(id),
    beganMs,
    timeoutMs,
    endedMs,
    endedZxid: endZxid,
    ending,
    clients: clients.map((client) => ({ ...client })),
  }
}

export function logGapJson({ afterZxid, beforeZxid, path, offset }: LogGap): string {
  return line({ gap: { afterZxid: hexText(afterZxid), beforeZxid: hexText(beforeZxid), path, offset } })
}

export function unknownAclsJson(zxid: number): string {
  return line({ incomplete: { reason: 'unknown-acls', untilZxid: zxid === Number.MAX_SAFE_INTEGER ? null : hexText(zxid) } })
}

export function logCoverageJson({ reach, replaced }: Extract<AnswerItem, { item: 'reach' }>): string {
  return line({ reach: reach === null ? null : pointJson(reach), ...(replaced === null ? {} : { replaced: { ...replaced } }) })
}

function line(value: JsonValue): string {
  return `${JSON.stringify(value)}\n`
}
