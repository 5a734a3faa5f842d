// Formats a transaction like Apache's TxnLogToolkit, whose output scripts parse, or as JSON.

import { hexText } from '@tskeeper/protocol/basics'
import { type Acl, Op, opName, type Transaction, type TxnBody } from '@tskeeper/protocol/server'
import { aclJson, dataJson } from '../text/json-values.ts'

/** Escapes untrusted text for the output. */
type Field = (text: string) => string

/** `11/20/26, 3:52:24 PM UTC session 0x100000dfeea0000 cxid 0x0 zxid 0x1 createSession 30000` */
export function transactionText({ header, body }: Transaction, field: Field = (text) => text): string {
  const { time, clientId, cxid, zxid } = header
  const session = BigInt.asUintN(64, clientId).toString(16)
  const name = opName(body.type)
  return `${timeText(time)} session 0x${session} cxid 0x${(cxid >>> 0).toString(16)} zxid 0x${zxid.toString(16)} ${name} ${bodyText(body, field)}`
}

/** Formats a transaction as one line of JSON. Data and ACLs use the formats of the shell's `--json`. */
export function transactionJson({ header: { time, clientId, cxid, zxid }, body }: Transaction): string {
  const fields = { timeMs: time, session: hexText(clientId), cxid, zxid: hexText(zxid), ...bodyJson(body) }
  return JSON.stringify(fields, (_key, value: unknown) => (typeof value === 'bigint' ? Number(value) : value))
}

function bodyJson(body: TxnBody): object {
  const type = opName(body.type)
  if (body.type === Op.multi) return { type, parts: body.parts.map(bodyJson) }
  const txn = body.txn ?? {}
  const data = 'data' in txn ? (txn.data as Uint8Array | null) : undefined
  return {
    type,
    ...txn,
    ...(data !== undefined && dataJson({ data: data ?? new Uint8Array(0), isNull: data === null })),
    ...('acl' in txn && { acl: aclJson((txn.acl ?? []) as readonly Acl[]) }),
  }
}

function bodyText(body: TxnBody, field: Field): string {
  switch (body.type) {
    case Op.create:
    case Op.create2: {
      const { path, data, acl, ephemeral, parentCVersion } = body.txn
      return `${path},${field(dataText(data))},${aclText(acl, field)},${ephemeral},${parentCVersion}`
    }
    case Op.createContainer: {
      const { path, data, acl, parentCVersion } = body.txn
      return `${path},${field(dataText(data))},${aclText(acl, field)},${parentCVersion}`
    }
    case Op.createTTL: {
      const { path, data, acl, parentCVersion, ttl } = body.txn
      return `${path},${field(dataText(data))},${aclText(acl, field)},${parentCVersion},${ttl}`
    }
    case Op.setData:
    case Op.reconfig:
      return `${body.txn.path},${field(dataText(body.txn.data))},${body.txn.version}`
    case Op.delete:
    case Op.deleteContainer:
      return `'${body.txn.path}`
    case Op.setACL:
      return `'${body.txn.path},v{${(body.txn.acl ?? []).map((entry) => `s{${field(entryText(entry))}}`).join(',')}},${body.txn.version}`
    case Op.check:
      return `'${body.txn.path},${body.txn.version}`
    case Op.createSession:
      return String(body.txn.timeoutMs)
    case Op.closeSession:
      return body.txn === null ? '' : `v{${(body.txn.paths ?? []).map((path) => `'${path}`).join(',')}}`
    case Op.error:
      return String(body.txn.err)
    case Op.multi:
      return body.parts.map((part) => `${opName(part.type)}:   ${partText(part)}`).join(';')
  }
}

/** An operation of a multi is shown by its path or its error code. */
function partText(part: TxnBody): string {
  if (part.type === Op.error) return String(part.txn.err)
  return 'txn' in part && part.txn !== null && 'path' in part.txn ? (part.txn.path ?? '') : ''
}

function dataText(data: Uint8Array | null): string {
  return data === null ? '' : new TextDecoder().decode(data)
}

function aclText(acl: readonly Acl[] | null, field: Field): string {
  return `[${(acl ?? []).map((entry) => `${field(entryText(entry))}\n`).join(', ')}]`
}

function entryText({ perms, scheme, id }: Acl): string {
  return `${perms},s{'${scheme},'${id}}`
}

const SHORT_DATE_LONG_TIME = new Intl.DateTimeFormat('en-US', { dateStyle: 'short', timeStyle: 'long' })

/** Formats a time in the local time zone. Newer locale data has a narrow no-break space before AM and PM. */
function timeText(timeMs: number): string {
  return SHORT_DATE_LONG_TIME.format(timeMs).replaceAll(/\s/g, ' ')
}
