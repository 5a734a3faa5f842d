// Formats zxids, times, paths and transactions for display.

import { counterOf, epochOf } from '@tskeeper/protocol/basics'
import { Op, opName, RESUMPTION_CXID, txnZxid } from '@tskeeper/protocol/server'
import { readTransaction } from '@tskeeper/simulator'

export type TxnSummary = { readonly zxid: number; readonly text: string }

/** A zxid as `epoch:counter`, which is easier to compare than hexadecimal. */
export function zxidText(zxid: number): string {
  return zxid <= 0 ? 'none' : `${epochOf(zxid)}:${counterOf(zxid)}`
}

export function secondsText(ms: number): string {
  return `${(ms / 1000).toFixed(3)} s`
}

export function durationText(ms: number): string {
  return ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`
}

/** Abbreviates the long random id with which recipes begin a node's name. */
export function abbreviateUuidsInPath(path: string): string {
  return path.replace(/_c_[\da-f-]{36}-?/g, '…')
}

/** Describes a transaction of a log or a proposal. */
export function summarizeTxn(bytes: Uint8Array): TxnSummary {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const zxid = txnZxid(view, 0)
  const { type, cxid, changes } = readTransaction({ zxid, bytes, view, start: 0, end: bytes.length }, 0, '')
  const valueOf = (data: string): string => ` ${Buffer.from(data.slice(0, 200), 'latin1').toString()}`
  const texts = changes.map(({ kind, path, data }) => `${kind} ${path}${kind === 'set' ? valueOf(data) : ''}`)
  if (texts.length > 0) return { zxid, text: texts.join(', ') }
  if (type === Op.createSession) return { zxid, text: cxid === RESUMPTION_CXID ? 'resume session' : 'open session' }
  if (type === Op.closeSession) return { zxid, text: 'close session' }
  return { zxid, text: type === Op.error || type === Op.multi ? 'note of a failed request' : opName(type) }
}
