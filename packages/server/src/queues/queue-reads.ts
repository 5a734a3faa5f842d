// Answers the read of the queue extension: see the protocol's `queue-extension.ts`.

import { NodeField } from '@tskeeper/core'
import { CLAIMS_DIRECTORY, LIMITS_NODE, parseClaimText } from '@tskeeper/protocol/layouts'
import {
  answerQuery,
  BATCH_MAX,
  chooseJobs,
  JobIndex,
  type JobQueries,
  type JobQuery,
  type Look,
  type Outlook,
  parseQueueRead,
  QUEUE_BYTES_MAX,
  type QueueReply,
  showsClaims,
} from '@tskeeper/protocol/queues'
import { type ByteReader, type ByteWriter, ErrorCode, utf8Read, validatePath } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { QueueIndexes } from './queue-indexes.ts'
import { isEntriesPath, SCAN_MAX, type ServedQueue } from './served-queue.ts'

const NO_STAT = new Uint8Array(NodeField.STAT_BYTES)
const NO_JOBS = new JobIndex()
const NO_OUTLOOK: Outlook = { jobs: [], deferred: [], size: 0, hasClaimsDirectory: true, hasInvalidLimits: false }
/** A claim's bytes in a reply, besides its name and data. */
const CLAIM_BYTES = 16 + NodeField.STAT_BYTES

/** `input` is behind the marker. Appends the body of the reply, and returns its error code. */
export function answerQueueRead(
  queues: QueueIndexes,
  connection: ClientConnection,
  entries: string,
  input: ByteReader,
  out: ByteWriter,
): number {
  const { tree } = queues.database
  const bytesMax = Math.min(input.readInt(), QUEUE_BYTES_MAX)
  const read = parseQueueRead(input.readString() ?? '')
  if (read === null || !isEntriesPath(entries) || validatePath(entries) !== null) return ErrorCode.BAD_ARGUMENTS
  const isHidden = (node: number): boolean => node !== 0 && !connection.mayRead(tree.nodes.getInt(node, NodeField.ACL_ID))
  const directory = tree.findPath(entries)
  const claims = showsClaims(read.kind) ? tree.findPath(entries.replace(/[^/]*$/, CLAIMS_DIRECTORY)) : 0
  if (isHidden(directory) || isHidden(claims)) return ErrorCode.NO_AUTH
  // Only a worker that waits needs anything kept for a missing directory.
  const queue = directory === 0 && !(read.kind === 'look' && read.waits) ? null : queues.open(entries)
  let reply: QueueReply<unknown>
  let held: readonly number[] = []
  if (typeof queue === 'string') reply = queue
  else if (read.kind === 'page' && queue !== null) reply = { answer: page(queue, read, queues.database.lastZxid, bytesMax) }
  else if (read.kind !== 'look') reply = { answer: answerQuery(queue?.index ?? NO_JOBS, read, SCAN_MAX, bytesMax) }
  else if (queue === null) reply = { answer: NO_OUTLOOK }
  else {
    held = read.mark === null ? [] : newestClaims(queue, connection, claims, read.mark)
    reply = { answer: look(queues, queue, connection, { ...read, waits: read.waits && held.length === 0 }, claims) }
  }
  out.writeBytes(NO_STAT)
  out.writeString(JSON.stringify(reply))
  const countAt = out.position
  out.writeInt(0)
  for (const [index, claim] of held.entries()) {
    const name = (queue as ServedQueue).nameOf('claims', claim)
    const entry = (queue as ServedQueue).find(queue as ServedQueue, 'entries', name)
    // The client reads the rest in the ordinary way, which also gives it the right errors.
    if (entry === 0 || isHidden(entry) || isHidden(claim)) break
    if (out.position - countAt + CLAIM_BYTES + name.length + tree.nodes.getInt(entry, NodeField.DATA_LENGTH) > bytesMax) break
    out.writeString(name)
    out.writeNumber(tree.nodes.getNumber(claim, NodeField.CZXID))
    tree.nodes.writeData(entry, out)
    tree.nodes.writeStat(entry, out)
    out.view.setInt32(countAt, index + 1)
  }
  return ErrorCode.OK
}

/** Only the tree knows when an entry was created. */
function page(queue: ServedQueue, query: JobQuery<'page'>, lastZxid: number, bytesMax: number): JobQueries['page']['answer'] {
  const { names, next } = answerQuery(queue.index, query, SCAN_MAX, bytesMax) as JobQueries['page']['answer']
  const zxid = query.zxid ?? lastZxid
  const isOld = (name: string): boolean => queue.tree.nodes.getNumber(queue.find(queue, 'entries', name), NodeField.CZXID) <= zxid
  return { names: names.filter(isOld), next, zxid }
}

function look(queues: QueueIndexes, queue: ServedQueue, connection: ClientConnection, read: Look, claims: number): Outlook {
  const line = queues.lineOf(queue, read.terms.isRankTime, connection)
  const { jobs, deferred } = chooseJobs(queue.known(queue), line.room(), { ...read.terms, accepted: null })
  line.noteLook(connection, read.waits && jobs.length + deferred.length === 0 ? read.terms : null)
  const hasInvalidLimits = queue.find(queue, 'queue', LIMITS_NODE) !== 0 && queue.settings(queue, 0).limits === null
  return { jobs, deferred, size: queue.index.size, hasClaimsDirectory: claims !== 0, hasInvalidLimits }
}

/** The claims with this mark that the session's last transaction has made, in their order. A look directly follows its claim. */
function newestClaims({ tree }: ServedQueue, { session }: ClientConnection, directory: number, mark: string): number[] {
  const { nodes } = tree
  const owned = tree.ephemerals.numbersOf(session?.id ?? 0n)
  const found: number[] = []
  for (let at = owned.length - 1; at >= Math.max(0, owned.length - SCAN_MAX) && found.length < BATCH_MAX; at--) {
    const node = owned[at] as number
    if (node === 0) continue
    if (nodes.getInt(node, NodeField.PARENT) !== directory) break
    if (nodes.getNumber(node, NodeField.CZXID) !== nodes.getNumber(found[0] ?? node, NodeField.CZXID)) break
    found.push(node)
  }
  const data = (found[0] !== undefined && tree.data(found[0])) || NO_STAT
  return parseClaimText(utf8Read(data, 0, Math.min(data.length, mark.length + 1))).mark === mark ? found.reverse() : []
}
