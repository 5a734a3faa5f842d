// Decides whether a server has kept its guarantees. It reads the history of the clients' requests and answers, and the
// transaction log on the disk, in two steps:
//
//   1. `judgeLog`: the log has every acknowledged write with its answered result, and no write without a request. The requests of
//      each connection are in order and without gaps, zxids are consecutive, and no reply had a zxid that the disk lacks. Each
//      read equals the model at the zxid in its reply, and each session got exactly the events of its watches.
//   2. `compareTree`: the server's tree follows from these writes, in all data and all fields of each Stat.
//
// The result is one sentence for each violation.

import { type Acl, ByteReader, type MultiPart, OPEN_ACL, Op } from '@tskeeper/protocol'
import { hexText } from '@tskeeper/protocol/basics'
import type { TreeModel } from '../../packages/core/test/tree/tree-model.ts'
import { ModelServer, type Outcome } from '../../packages/core/test/txn/model-server.ts'
import type { Write } from '../../packages/core/test/txn/preparer-fixture.ts'
import {
  type RawMultiOp,
  type RawMultiResult,
  type RawStat,
  readAcl,
  readMulti,
  readStat,
  readStrings,
} from '../support/raw-records.ts'
import { type History, type Operation, type ReadRequest, type RecordedRead, type RecordedWrite, writeKey } from './history.ts'
import { type LogEntry, type LogFile, TransactionType } from './transaction-log.ts'
import { WatchModel } from './watch-model.ts'

/** More messages than this give no new information. */
const VIOLATIONS_MAX = 12
const NO_NODE = -101
const ZXIDS_PER_EPOCH = 2 ** 32

export interface Judgement {
  readonly violations: readonly string[]
  /** The expected tree. */
  readonly model: TreeModel
  readonly lastZxid: number
  /** The zxid of the last entry that changed the tree. */
  readonly treeZxid: number
  readonly entries: number
  readonly acknowledged: number
  /** The number of writes without an answer, and how many of them are in the log. */
  readonly unknown: number
  readonly unknownPresent: number
  readonly readsChecked: number
}

export function judgeLog(history: History, files: readonly LogFile[]): Judgement {
  const judge = new Judge(history)
  for (const file of files) for (const entry of file.entries) judge.take(entry)
  return judge.finish()
}

class Judge {
  readonly #history: History
  readonly #server = new ModelServer()
  readonly #model = this.#server.model
  readonly #watches = new WatchModel()
  readonly #violations: string[] = []
  readonly #present = new Set<string>()
  /** For each connection, the number of its last request in the log. */
  readonly #lastOfConnection = new Map<number, number>()
  readonly #reads: readonly RecordedRead[]
  #readIndex = 0
  #lastZxid = 0
  #treeZxid = 0
  #entries = 0
  #unknownSessions = new Set<bigint>()

  constructor(history: History) {
    this.#history = history
    this.#reads = [...history.reads].sort((left, right) => left.zxid - right.zxid)
  }

  take(entry: LogEntry): void {
    const startsEpoch = entry.zxid > this.#lastZxid && entry.zxid % ZXIDS_PER_EPOCH === 1
    if (entry.zxid !== this.#lastZxid + 1 && !startsEpoch)
      this.#complain(`zxid ${entry.zxid} follows ${this.#lastZxid} in ${entry.file}`)
    this.#checkReads(entry.zxid)
    this.#lastZxid = entry.zxid
    this.#entries++
    if (entry.type === TransactionType.createSession) this.#openSession(entry)
    else if (entry.type === TransactionType.closeSession) this.#closeSession(entry)
    else this.#applyWrite(entry)
  }

  finish(): Judgement {
    this.#checkReads(Number.POSITIVE_INFINITY)
    const { zxidSeen, writes, closes, sessions, events } = this.#history
    for (const difference of this.#watches.compare(events)) this.#complain(difference)
    if (zxidSeen > this.#lastZxid) this.#complain(`a reply showed zxid ${zxidSeen}, the log ends at ${this.#lastZxid}`)
    let acknowledged = 0
    let unknown = 0
    let unknownPresent = 0
    for (const [key, write] of writes) {
      const isPresent = this.#present.has(key)
      if (write.outcome === null) {
        unknown++
        if (isPresent) unknownPresent++
        continue
      }
      acknowledged++
      if (!isPresent) this.#complain(`LOST: ${describe(write)} was acknowledged at zxid ${write.replyZxid} and is not in the log`)
    }
    for (const [key, close] of closes) {
      if (close.isAcknowledged && !this.#present.has(key))
        this.#complain(`LOST: the close of session ${hexText(close.sessionId)}`)
    }
    const unannounced = this.#history.connectsSent - sessions.size - this.#history.observers.size
    if (this.#unknownSessions.size > unannounced) {
      this.#complain(`the log opens ${this.#unknownSessions.size} unknown sessions, ${unannounced} connects were unanswered`)
    }
    return {
      violations: this.#violations,
      model: this.#model,
      lastZxid: this.#lastZxid,
      treeZxid: this.#treeZxid,
      entries: this.#entries,
      acknowledged,
      unknown,
      unknownPresent,
      readsChecked: this.#readIndex,
    }
  }

  #openSession(entry: LogEntry): void {
    if (this.#history.sessions.has(entry.sessionId)) this.#model.sessions.set(entry.sessionId, 0)
    else if (!this.#history.observers.has(entry.sessionId)) this.#unknownSessions.add(entry.sessionId)
  }

  #closeSession(entry: LogEntry): void {
    const key = writeKey(entry.sessionId, entry.cxid)
    this.#present.add(key)
    // The server itself closes an expired session, with request number 0.
    const isAsked = entry.cxid === 0 || this.#history.closes.has(key) || this.#history.observers.has(entry.sessionId)
    if (!isAsked) this.#complain(`the log closes session ${hexText(entry.sessionId)} unasked`)
    this.#unknownSessions.delete(entry.sessionId)
    const ephemerals = this.#model.ephemeralsOf(entry.sessionId)
    if (ephemerals.length > 0) this.#treeZxid = entry.zxid
    this.#watches.closeSession(entry.sessionId, ephemerals, entry.zxid)
    this.#server.closeSession(entry.sessionId, entry.zxid)
  }

  #applyWrite(entry: LogEntry): void {
    const key = writeKey(entry.sessionId, entry.cxid)
    const write = this.#history.writes.get(key)
    if (write === undefined) {
      this.#complain(`INVENTED: zxid ${entry.zxid} (type ${entry.type}) is of request ${key}, which no client sent`)
      return
    }
    if (this.#present.has(key)) this.#complain(`TWICE: ${describe(write)} is in the log again at zxid ${entry.zxid}`)
    this.#present.add(key)
    this.#checkOrder(write)
    const outcome = this.#server.write(writeOf(write.operation), { ...entry, identities: [] })
    if (outcome.error === 0) {
      this.#treeZxid = entry.zxid
      this.#watches.apply(write.operation, outcome, entry.zxid)
    }
    if (outcome.error !== entry.error) {
      this.#complain(`${describe(write)} at zxid ${entry.zxid} must end with ${outcome.error}, the log says ${entry.error}`)
    }
    if (write.outcome !== null) this.#checkReply(write, outcome, entry.zxid)
  }

  /** If the log has a request of a connection, it must have all earlier ones of that connection. */
  #checkOrder(write: RecordedWrite): void {
    const last = this.#lastOfConnection.get(write.connection) ?? 0
    if (write.cxid <= last) this.#complain(`${describe(write)} comes after request ${last} of its connection`)
    for (let cxid = last + 1; cxid < write.cxid; cxid++) {
      const key = writeKey(write.sessionId, cxid)
      const skipped = this.#history.writes.get(key)
      if (skipped?.connection === write.connection && !this.#present.has(key)) {
        this.#complain(`HOLE: ${describe(write)} is in the log, ${describe(skipped)} before it is not`)
      }
    }
    this.#lastOfConnection.set(write.connection, Math.max(last, write.cxid))
  }

  #checkReply(write: RecordedWrite, expected: Outcome, zxid: number): void {
    if (write.replyZxid < zxid) this.#complain(`${describe(write)} has zxid ${zxid}, its reply said ${write.replyZxid}`)
    const told = write.outcome
    if (told === null) return
    const difference = compareOutcome(told, expected, write.operation.kind)
    if (difference !== null) this.#complain(`${describe(write)} at zxid ${zxid} returned ${difference}`)
  }

  /** Compares the reads that showed a state before `zxid` with that state. */
  #checkReads(zxid: number): void {
    for (; this.#readIndex < this.#reads.length; this.#readIndex++) {
      const read = this.#reads[this.#readIndex]
      if (read === undefined || read.zxid >= zxid) return
      const difference = compareRead(this.#model, read)
      if (difference !== null) this.#complain(`${describeRead(read.request)} at zxid ${read.zxid} showed ${difference}`)
      this.#watches.register(read)
    }
  }

  #complain(sentence: string): void {
    if (this.#violations.length < VIOLATIONS_MAX) this.#violations.push(sentence)
  }
}

function writeOf(operation: Operation): Write {
  switch (operation.kind) {
    case 'create':
      return { op: Op.create2, request: { ...operation, acl: OPEN_ACL } }
    case 'delete':
      return { op: Op.delete, request: operation }
    case 'setData':
      return { op: Op.setData, request: operation }
    case 'setAcl':
      return { op: Op.setACL, request: { ...operation, acl: operation.acl as readonly Acl[] } }
    case 'check':
      return { op: Op.check, request: operation }
    case 'multi':
      return { op: Op.multi, parts: operation.parts.map(writeOf) as MultiPart[] }
  }
}

/** The properties of a node in a server's answers. */
export interface ShownNode {
  readonly path: string
  readonly data: Uint8Array | null
  readonly stat: RawStat
  readonly acl: string
  readonly children: readonly string[]
}

/** `shown` lacks the server's own nodes. */
export function compareTree(model: TreeModel, shown: ReadonlyMap<string, ShownNode>): string[] {
  const violations: string[] = []
  for (const path of model.nodes.keys()) {
    if (/^\/zookeeper($|\/)/.test(path)) continue
    const node = shown.get(path)
    if (node === undefined) {
      violations.push(`MISSING in the server's tree: ${path}`)
      continue
    }
    const difference = compareNode(model, path, node.data, node.stat)
    if (difference !== null) violations.push(`${path} has ${difference}`)
    if (node.acl !== JSON.stringify(model.node(path).acl)) violations.push(`${path} has the ACL ${node.acl}`)
    const children = compareChildren(node.children, model.children(path))
    if (children !== null) violations.push(`${path} has ${children}`)
  }
  for (const path of shown.keys()) if (!model.nodes.has(path)) violations.push(`INVENTED in the server's tree: ${path}`)
  return violations.slice(0, VIOLATIONS_MAX)
}

function compareRead(model: TreeModel, { request, error, body }: RecordedRead): string | null {
  const needsNode = request.op !== 'multiRead' && request.op !== 'sync' && request.op !== 'addWatch'
  const expectedError = needsNode && !model.nodes.has(request.path) ? NO_NODE : 0
  if (error !== expectedError) return `error ${error} instead of ${expectedError}`
  if (error !== 0) return null
  const reader = new ByteReader(body)
  switch (request.op) {
    case 'exists':
      return compareStat(readStat(reader), model.stat(request.path))
    case 'getData':
      return compareNode(model, request.path, reader.readBuffer(), readStat(reader))
    case 'getChildren':
      return compareChildren(readStrings(reader), model.children(request.path))
    case 'getChildren2':
      return (
        compareChildren(readStrings(reader), model.children(request.path)) ??
        compareStat(readStat(reader), model.stat(request.path))
      )
    case 'getAcl': {
      const acl = JSON.stringify(readAcl(reader))
      if (acl !== JSON.stringify(model.node(request.path).acl)) return `the ACL ${acl}`
      return compareStat(readStat(reader), model.stat(request.path))
    }
    case 'getAllChildrenNumber': {
      const shown = reader.readInt()
      const expected = model.descendants(request.path).length
      return shown === expected ? null : `${shown} instead of ${expected}`
    }
    case 'multiRead':
      return compareMultiRead(model, request.parts, readMulti(reader))
    case 'sync':
    case 'addWatch':
      return null
  }
}

function compareMultiRead(model: TreeModel, parts: readonly RawMultiOp[], results: readonly RawMultiResult[]): string | null {
  if (results.length !== parts.length) return `${results.length} results`
  for (const [index, part] of parts.entries()) {
    const difference = comparePart(model, part, results[index] as RawMultiResult)
    if (difference !== null) return `for ${part.op} ${part.path} ${difference}`
  }
  return null
}

function comparePart(model: TreeModel, { op, path }: RawMultiOp, { err, data, stat, children }: RawMultiResult): string | null {
  const expectedError = model.nodes.has(path) ? 0 : NO_NODE
  if (err !== expectedError) return `error ${err} instead of ${expectedError}`
  if (err !== 0) return null
  if (op === 'getData' && stat !== null) return compareNode(model, path, data, stat)
  if (op === 'getChildren' && children !== null) return compareChildren(children, model.children(path))
  return 'the result of another operation'
}

function compareNode(model: TreeModel, path: string, data: Uint8Array | null, stat: RawStat): string | null {
  return compareStat(stat, model.stat(path)) ?? compareData(data, model.node(path).data)
}

/** `expected` is sorted. */
function compareChildren(shown: readonly string[], expected: readonly string[]): string | null {
  const sorted = [...shown].sort()
  for (let i = 0; i < Math.max(sorted.length, expected.length); i++) {
    if (sorted[i] !== expected[i])
      return `the child ${sorted[i] ?? '(none)'} instead of ${expected[i] ?? '(none)'}, in a list of ${sorted.length}`
  }
  return null
}

function compareOutcome(told: Outcome, expected: Outcome, kind: string): string | null {
  if (told.error !== expected.error) return `error ${told.error} instead of ${expected.error}`
  if (kind === 'multi') {
    if (told.parts.length !== expected.parts.length) return `${told.parts.length} results`
    for (const [index, part] of expected.parts.entries()) {
      const difference = compareOutcome(told.parts[index] ?? expected, part, 'part')
      if (difference !== null) return `in part ${index} ${difference}`
    }
    return null
  }
  if (told.path !== expected.path && kind === 'create') return `path ${told.path} instead of ${expected.path}`
  if (told.stat !== null && expected.stat !== null) return compareStat(told.stat, expected.stat)
  return null
}

function compareStat(shown: RawStat, expected: RawStat): string | null {
  const differences: string[] = []
  for (const field of Object.keys(expected) as (keyof RawStat)[]) {
    if (shown[field] !== expected[field]) differences.push(`${field} ${shown[field]} instead of ${expected[field]}`)
  }
  return differences.length === 0 ? null : differences.join(', ')
}

function compareData(shown: Uint8Array | null, expected: Uint8Array | null): string | null {
  if (shown === null || expected === null)
    return shown === expected ? null : `${shown === null ? 'no data' : 'data'} instead of ${expected === null ? 'none' : 'some'}`
  return Buffer.compare(shown, expected) === 0 ? null : `other data (${shown.length} bytes instead of ${expected.length})`
}

function describeRead(request: ReadRequest): string {
  return request.op === 'multiRead' ? `multiRead of ${request.parts.length}` : `${request.op} ${request.path}`
}

function describe(write: RecordedWrite): string {
  const { operation } = write
  const what = operation.kind === 'multi' ? `multi of ${operation.parts.length}` : `${operation.kind} ${operation.path}`
  return `${what} (session ${hexText(write.sessionId)}, request ${write.cxid})`
}
