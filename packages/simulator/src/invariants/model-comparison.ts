// Compares replies and backups with the model of the tree.

import { isDeepStrictEqual } from 'node:util'
import { type Database, NodeField } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { type Outlook, parseQueueRead, QUEUE_MARKER, type QueueReply } from '@tskeeper/protocol/queues'
import { ByteReader, ByteWriter, ErrorCode, Op, readMultiHeader, readStat } from '@tskeeper/protocol/server'
import { aclText, latin1Text, readAclText } from './transaction.ts'
import { isModelledPath, type ModelNode, type TreeModel } from './tree-model.ts'
import { Violation } from './violation.ts'

const READ_OPS = [
  'getData',
  'exists',
  'getChildren',
  'getChildren2',
  'getACL',
  'multiRead',
  'getAllChildrenNumber',
  'getEphemerals',
] as const
/** The reads by their opcodes. */
export const READ_OP_NAMES: ReadonlyMap<number, string> = new Map(READ_OPS.map((name) => [Op[name], name]))

export const ACL_PROTECTED_PATH = '/guarded'
const QUOTA_USAGE_PATH = /^\/zookeeper\/quota(\/.+)\/zookeeper_stats$/
/** The maximum length of a value in an error message. */
const DISPLAYED_LENGTH_MAX = 600

/** A read and its reply, both without their headers. */
export interface CompletedRead {
  readonly server: string
  readonly sessionId: bigint
  readonly op: number
  readonly request: ByteReader
  readonly zxid: number
  readonly code: number
  readonly reply: ByteReader
}

/**
 * Checks that the reply matches the model at the zxid in its header. All nodes are readable by everyone, except the one whose
 * ACL `acl-workload.ts` checks.
 */
export function checkReadAgainstModel(model: TreeModel, read: CompletedRead): void {
  const { op, request, code, reply } = read
  if (op !== Op.multiRead) {
    const path = request.readString() ?? ''
    if (op === Op.exists && isQueueRead(request)) checkQueueRead(model, read, path)
    else checkPart(model, read, op, path, code)
    return
  }
  if (code !== ErrorCode.OK) throw new Violation('reads equal the model', `${read.server} refuses a multiRead with ${code}`)
  for (let part = readMultiHeader(request); !part.done; part = readMultiHeader(request)) {
    const path = request.readString() ?? ''
    request.readBoolean()
    checkPart(model, read, part.type, path, readMultiHeader(reply).type === Op.error ? reply.readInt() : ErrorCode.OK)
  }
}

function checkPart(model: TreeModel, read: CompletedRead, op: number, path: string, code: number): void {
  if (path === ACL_PROTECTED_PATH && code === ErrorCode.NO_AUTH) return
  const actual = code === ErrorCode.OK ? readContent(op, read.reply) : { code }
  const what = (): string => `${read.server} answers ${READ_OP_NAMES.get(op)} ${path} at ${hexText(read.zxid)} with`
  const quotaPath = QUOTA_USAGE_PATH.exec(path)?.[1]
  if (isModelledPath(path) || op === Op.getEphemerals)
    checkEqual('reads equal the model', what, actual, dueContent(model, read, op, path))
  // The usage of a new quota is empty until the server has counted the nodes.
  else if (quotaPath !== undefined && actual.data)
    checkEqual('reads equal the model', what, actual.data, quotaUsageText(model, quotaPath, read.zxid))
}

/** `request` is behind the path of an `exists`. */
function isQueueRead(request: ByteReader): boolean {
  request.readBoolean()
  return request.remaining() >= 4 && request.readInt() === QUEUE_MARKER
}

/** Checks a member's index, and the claims in its reply. The workload's queue has no priorities, delays, limits or pause. */
function checkQueueRead(model: TreeModel, { server, sessionId, request, zxid, code, reply }: CompletedRead, path: string): void {
  const what = (): string => `${server} answers a read of the queue ${path} at ${hexText(zxid)} with`
  checkEqual('reads equal the model', what, { code }, { code: ErrorCode.OK })
  request.readInt()
  readStat(reply)
  const read = parseQueueRead(request.readString() ?? '')
  const result = JSON.parse(reply.readString() ?? '') as QueueReply<unknown>
  if (typeof result === 'string') return
  const names = model.children(path, zxid).map((child) => child.slice(path.length + 1))
  if (read?.kind === 'size') checkEqual('reads equal the model', what, result.answer, names.length)
  if (read?.kind !== 'look') return
  const claimOf = (name: string): ModelNode | null => model.at(path.replace(/[^/]*$/, `taken/${name}`), zxid)
  const free = names.filter((name) => claimOf(name) === null).sort((left, right) => sequenceOf(left) - sequenceOf(right))
  const { size, jobs, held } = result.answer as Outlook
  const due = { size: names.length, jobs: free.slice(0, read.terms.count) }
  checkEqual('reads equal the model', what, { size, jobs: jobs.map(({ name }) => name) }, due)
  const czxid = held.length === 0 ? 0n : reply.readLong()
  for (const name of held) {
    const claim = claimOf(name)?.stat
    const entry = model.at(`${path}/${name}`, zxid)
    const actual = [sessionId, Number(czxid), latin1Text(reply.readBuffer()), readStat(reply)]
    checkEqual('reads equal the model', what, actual, [claim?.ephemeralOwner, Number(claim?.czxid), entry?.data, entry?.stat])
  }
}

function sequenceOf(name: string): number {
  return Number(name.slice(-10))
}

interface Content extends Partial<ModelNode> {
  readonly code?: number
  readonly names?: readonly string[]
  readonly count?: number
}

function readContent(op: number, reply: ByteReader): Content {
  const readNames = (): string[] => Array.from({ length: reply.readInt() }, () => reply.readString() ?? '').sort()
  switch (op) {
    case Op.getData:
      return { data: latin1Text(reply.readBuffer()), stat: readStat(reply) }
    case Op.exists:
      return { stat: readStat(reply) }
    case Op.getACL:
      return { acl: readAclText(reply), stat: readStat(reply) }
    case Op.getChildren2:
      return { names: readNames(), stat: readStat(reply) }
    case Op.getAllChildrenNumber:
      return { count: reply.readInt() }
    default:
      return { names: readNames() }
  }
}

function dueContent(model: TreeModel, { sessionId, zxid }: CompletedRead, op: number, path: string): Content {
  if (op === Op.getEphemerals) {
    const owned = model.ephemerals(sessionId, zxid)
    return { names: owned.filter((one) => one.startsWith(path)).sort() }
  }
  const node = model.at(path, zxid)
  if (node === null) return { code: ErrorCode.NO_NODE }
  const { data, acl, stat } = node
  if (op === Op.getData) return { data, stat }
  if (op === Op.exists) return { stat }
  if (op === Op.getACL) return { acl, stat }
  if (op === Op.getAllChildrenNumber) return { count: model.descendants(path, zxid).length }
  const names = model.children(path, zxid).map((child) => child.slice(path.length + 1))
  return op === Op.getChildren2 ? { names: names.sort(), stat } : { names: names.sort() }
}

export function quotaUsageText(model: TreeModel, path: string, zxid: number): string {
  const nodes = [path, ...model.descendants(path, zxid)].flatMap((one) => model.at(one, zxid) ?? [])
  return `count=${nodes.length},bytes=${nodes.reduce((sum, { data }) => sum + data.length, 0)}`
}

/** Checks that the database from a backup equals the model at the backup's zxid, apart from the sessions that the restore ends. */
export function checkBackupAgainstModel(history: TreeModel, database: Database, zxid: number): void {
  const model = history.copy(zxid)
  model.restore(database.lastZxid, zxid, database.sessions)
  for (const path of model.paths())
    checkEqual(
      'backups are exact',
      () => `the backup of ${hexText(zxid)} has ${path} as`,
      readModelNode(database, path),
      model.at(path),
    )
}

const statBytes = new ByteWriter()

export function readModelNode({ tree, acls }: Database, path: string): ModelNode | null {
  const node = tree.findPath(path)
  if (node === 0) return null
  statBytes.reset()
  tree.nodes.writeStat(node, statBytes)
  const acl = aclText(acls.list(tree.nodes.getInt(node, NodeField.ACL_ID)))
  return { data: latin1Text(tree.data(node)), acl, stat: readStat(new ByteReader(statBytes.written())) }
}

export function checkEqual(invariant: string, what: () => string, actual: unknown, due: unknown): void {
  if (!isDeepStrictEqual(actual, due)) throw new Violation(invariant, `${what()} ${describe(actual)} instead of ${describe(due)}`)
}

function describe(value: unknown): string {
  return JSON.stringify(value, (_, field) => (typeof field === 'bigint' ? hexText(field) : field)).slice(0, DISPLAYED_LENGTH_MAX)
}
