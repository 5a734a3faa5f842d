// Answers the read of the queue extension: see the protocol's `queue-extension.ts`.

import { type DataTree, NodeField, OPEN_ACL_ID } from '@tskeeper/core'
import { GROUPS_DIRECTORY, LIMITS_NODE, parseClaimText } from '@tskeeper/protocol/layouts'
import {
  answerQuery,
  BATCH_MAX,
  chooseJobs,
  JobListing,
  type JobQueries,
  type JobQuery,
  type Look,
  type Outlook,
  parseQueueRead,
  QUEUE_BYTES_MAX,
  QUEUE_REPLY_BYTES_MAX,
  type QueueReply,
  showsClaims,
} from '@tskeeper/protocol/queues'
import { type ByteReader, type ByteWriter, ErrorCode, utf8Read } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { QueueIndexes } from './queue-indexes.ts'
import { claimsPathOf, isEntriesPath, SCAN_MAX, type ServedQueue } from './served-queue.ts'

const NO_STAT = new Uint8Array(NodeField.STAT_BYTES)
const NO_JOBS = new JobListing().index
const NO_OUTLOOK: Outlook = {
  jobs: [],
  deferred: [],
  held: [],
  size: 0,
  isMissing: true,
  hasClaimsDirectory: true,
  hasInvalidLimits: false,
}
/** A claim's bytes in a reply, besides its name and data. */
const CLAIM_BYTES = 16 + NodeField.STAT_BYTES

/** The claims of one transaction, and their jobs. */
interface Held {
  readonly czxid: number
  readonly names: string[]
  readonly entries: number[]
}

const NOTHING_HELD: Held = { czxid: 0, names: [], entries: [] }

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
  if (read === null || !isEntriesPath(entries)) return ErrorCode.BAD_ARGUMENTS
  const isHidden = (node: number): boolean => node !== 0 && !connection.mayRead(tree.nodes.getInt(node, NodeField.ACL_ID))
  const directory = tree.findPath(entries)
  const claims = showsClaims(read.kind) ? tree.findPath(claimsPathOf(entries)) : 0
  if (isHidden(directory) || isHidden(claims)) return ErrorCode.NO_AUTH
  // A missing directory has no ACL, so any client could fill the memory with indexes of those.
  const queue = directory === 0 ? null : queues.open(entries)
  let reply: QueueReply<unknown>
  let held: Held = NOTHING_HELD
  if (typeof queue === 'string') reply = queue
  else if (read.kind === 'page' && queue !== null) reply = { answer: page(queue, read, queues.database.lastZxid, bytesMax) }
  else if (read.kind !== 'look') {
    const answer = answerQuery(queue?.index ?? NO_JOBS, read, SCAN_MAX, bytesMax)
    reply = answer === null ? 'refused' : { answer }
  } else if (queue === null) reply = { answer: NO_OUTLOOK }
  else {
    const own = read.mark === null ? [] : newestClaims(queue, connection, claims, read.mark)
    held = entriesOf(queue, own, isHidden, bytesMax)
    const outlook = look(queues, queue, connection, { ...read, waits: read.waits && own.length === 0 })
    const isOpen = tree.nodes.getInt(directory, NodeField.ACL_ID) === OPEN_ACL_ID
    reply = { answer: { ...outlook, held: held.names, hasClaimsDirectory: claims !== 0, isOpen } satisfies Outlook }
  }
  const begin = out.position
  writeReply(tree, reply, held, out)
  // The limits above count characters, and one character can take three bytes.
  if (out.position - begin > QUEUE_REPLY_BYTES_MAX) {
    out.position = begin
    writeReply(tree, 'refused', NOTHING_HELD, out)
  }
  return ErrorCode.OK
}

function writeReply(tree: DataTree, reply: QueueReply<unknown>, held: Held, out: ByteWriter): void {
  out.writeBytes(NO_STAT)
  out.writeString(JSON.stringify(typeof reply === 'string' ? reply : { answer: reply.answer, knowsGroups: true }))
  if (held.entries.length > 0) out.writeNumber(held.czxid)
  for (const entry of held.entries) {
    tree.nodes.writeData(entry, out)
    tree.nodes.writeStat(entry, out)
  }
}

/** Stops at the first job that does not fit or may not be read. The client reads the rest in the ordinary way, with the right errors. */
function entriesOf(queue: ServedQueue, claims: readonly number[], isHidden: (node: number) => boolean, bytesMax: number): Held {
  const { nodes } = queue.tree
  const held: Held = { czxid: claims[0] === undefined ? 0 : nodes.getNumber(claims[0], NodeField.CZXID), names: [], entries: [] }
  let bytes = 0
  for (const claim of claims) {
    const name = queue.nameOf('claims', claim)
    const entry = queue.find(queue, 'entries', name)
    if (entry === 0 || isHidden(entry) || isHidden(claim)) break
    if ((bytes += CLAIM_BYTES + name.length + nodes.getInt(entry, NodeField.DATA_LENGTH)) > bytesMax) break
    held.names.push(name)
    held.entries.push(entry)
  }
  return held
}

/** Only the tree knows when a job was created. */
function page(queue: ServedQueue, query: JobQuery<'page'>, lastZxid: number, bytesMax: number): JobQueries['page']['answer'] {
  const { names, next } = answerQuery(queue.index, query, SCAN_MAX, bytesMax) as JobQueries['page']['answer']
  const zxid = query.zxid ?? lastZxid
  const isOld = (name: string): boolean => queue.tree.nodes.getNumber(queue.find(queue, 'entries', name), NodeField.CZXID) <= zxid
  return { names: names.filter(isOld), next, zxid }
}

function look(
  queues: QueueIndexes,
  queue: ServedQueue,
  connection: ClientConnection,
  read: Look,
): Omit<Outlook, 'held' | 'hasClaimsDirectory'> {
  const waitQueue = queues.waitQueueOf(queue, read.terms.isRankTime, connection)
  const room = waitQueue.room()
  const { jobs, deferred, nextMs } = chooseJobs(queue.known(queue), room, { ...read.terms, accepted: null })
  waitQueue.noteLook(connection, read.waits && jobs.length + deferred.length === 0 ? read.terms : null, room, nextMs)
  const hasInvalidLimits = queue.find(queue, 'queue', LIMITS_NODE) !== 0 && queue.settings(queue, 0).limits === null
  return { jobs, deferred, size: queue.index.size, isMissing: false, hasInvalidLimits }
}

/** The claims with this mark that the session's last transaction has made, in their order. A look directly follows its claim. */
function newestClaims(queue: ServedQueue, { session }: ClientConnection, directory: number, mark: string): number[] {
  const { tree } = queue
  const { nodes } = tree
  const groups = queue.find(queue, 'queue', GROUPS_DIRECTORY)
  const owned = tree.ephemerals.numbersOf(session?.id ?? 0n)
  const found: number[] = []
  for (let at = owned.length - 1; at >= Math.max(0, owned.length - SCAN_MAX) && found.length < BATCH_MAX; at--) {
    const node = owned[at] as number
    if (node === 0 || nodes.getInt(node, NodeField.PARENT) === groups) continue
    if (nodes.getInt(node, NodeField.PARENT) !== directory) break
    if (nodes.getNumber(node, NodeField.CZXID) !== nodes.getNumber(found[0] ?? node, NodeField.CZXID)) break
    found.push(node)
  }
  const data = (found[0] !== undefined && tree.data(found[0])) || NO_STAT
  return parseClaimText(utf8Read(data, 0, Math.min(data.length, mark.length + 1))).mark === mark ? found.reverse() : []
}
