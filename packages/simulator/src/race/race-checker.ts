// Compares each read of a race with the tree at the zxid of its reply.

import { hexText } from '@tskeeper/protocol/basics'
import { ErrorCode, Op, readGetChildrenResponse, readStat } from '@tskeeper/protocol/server'
import { Violation } from '../invariants/violation.ts'
import type { RawReply } from '../workload/raw-connection.ts'

/** A write that has succeeded: create, setData, setACL or delete. */
export interface RaceWrite {
  readonly zxid: number
  readonly op: number
  readonly path: string
  readonly data: string
  /** The only user who may read the node; null for all. */
  readonly reader: string | null
}

export interface RaceRead {
  readonly op: number
  readonly path: string
  readonly user: string | null
  /** The newest write that had been acknowledged when the request was sent. */
  readonly zxidMin: number
  /** The number of events received before the reply; null for a client without a watch. */
  readonly eventCount: number | null
  readonly reply: RawReply
}

type Nodes = Map<string, RaceWrite>

/** Checks all reads. `writes` are in zxid order, and each write to a path that starts with `watched` must cause an event. */
export function checkRaceReads(writes: readonly RaceWrite[], reads: readonly RaceRead[], watched: string): void {
  const nodes: Nodes = new Map()
  let applied = 0
  let eventCount = 0
  for (const read of reads.toSorted((one, other) => one.reply.zxid - other.reply.zxid)) {
    for (let write = writes[applied]; write !== undefined && write.zxid <= read.reply.zxid; write = writes[++applied]) {
      apply(nodes, write)
      if (write.path.startsWith(watched)) eventCount++
    }
    checkRead(read, nodes, eventCount)
  }
}

function apply(nodes: Nodes, write: RaceWrite): void {
  const { op, path } = write
  const node = nodes.get(path) ?? write
  if (op === Op.delete) nodes.delete(path)
  else nodes.set(path, op === Op.setACL ? { ...node, reader: write.reader } : { ...write, reader: node.reader })
}

function checkRead(read: RaceRead, nodes: Nodes, eventCount: number): void {
  const what = `a read of ${read.path.slice(0, 20)} at ${hexText(read.reply.zxid)}`
  if (read.reply.zxid < read.zxidMin)
    throw new Violation('sequential reads', `${what} is stale: it began after ${hexText(read.zxidMin)} was acknowledged`)
  if (read.eventCount !== null && read.eventCount !== eventCount)
    throw new Violation('watch before data', `${what} was answered after ${read.eventCount} events, expected ${eventCount}`)
  const actual = observedBy(read)
  const due = expectedResultOf(read, nodes)
  if (actual !== due)
    throw new Violation('reads are committed', `${what} shows "${actual.slice(0, 40)}", not "${due.slice(0, 40)}"`)
}

function observedBy({ op, reply: { code, body } }: RaceRead): string {
  if (code !== ErrorCode.OK) return `error ${code}`
  if (op === Op.getChildren) return (readGetChildrenResponse(body).children ?? []).map(String).sort().join()
  const data = op === Op.getData ? body.readString() : ''
  const { mzxid, dataLength } = readStat(body)
  return `${mzxid} ${dataLength} ${data}`
}

function expectedResultOf({ op, path, user }: RaceRead, nodes: Nodes): string {
  const node = nodes.get(path)
  if (node === undefined) return `error ${ErrorCode.NO_NODE}`
  if (node.reader !== null && node.reader !== user) return `error ${ErrorCode.NO_AUTH}`
  if (op !== Op.getChildren) return `${node.zxid} ${node.data.length} ${op === Op.getData ? node.data : ''}`
  const children = [...nodes.keys()].filter((other) => other.startsWith(`${path}/`))
  return children
    .map((child) => child.slice(path.length + 1))
    .sort()
    .join()
}
