// Sends the requests of the queue extension to a virtual server, without the recipes' retries and fallback.

import { entryPrefix, keyPrefix } from '@tskeeper/protocol/layouts'
import {
  CLAIM_REQUEST_NAME,
  type JobQuery,
  type Look,
  type Outlook,
  QUEUE_BYTES_MAX,
  QUEUE_MARKER,
  type WorkerTerms,
} from '@tskeeper/protocol/queues'
import {
  ByteReader,
  ByteWriter,
  CreateMode,
  ErrorCode,
  type MultiPart,
  OPEN_ACL,
  Op,
  readMultiResponse,
  STAT_SIZE,
  utf8Bytes,
  writeMultiRequest,
  writeSetAclRequest,
} from '@tskeeper/protocol/server'
import { onTestFinished, vi } from 'vitest'
import { QueueIndexes } from '../../src/queues/queue-indexes.ts'
import { bareRequest, readRequest, type VirtualClient, type VirtualServer } from '../requests/virtual-server.ts'

export const ENTRIES = '/q/entries'
export const CLAIMS = '/q/taken'
const EVENT_XID = -1

export const nameOf = (sequence: number, key?: string): string =>
  `${key === undefined ? '' : keyPrefix(key)}${entryPrefix(0)}${String(sequence).padStart(10, '0')}`
export const namesUpTo = (length: number): string[] => Array.from({ length }, (_, index) => nameOf(index))

export const create = (path: string, text = ''): MultiPart => ({
  op: Op.create,
  request: { path, data: utf8Bytes(text), acl: OPEN_ACL, flags: CreateMode.persistent },
})
export const put = (name: string, text = ''): MultiPart => create(`${ENTRIES}/${name}`, text)
export const remove = (path: string): MultiPart => ({ op: Op.delete, request: { path, version: -1 } })
export const marker = (path: string = ENTRIES): MultiPart => ({ op: Op.check, request: { path, version: QUEUE_MARKER } })
export const claimWith = (json: string): MultiPart[] => [create(`${CLAIMS}/${CLAIM_REQUEST_NAME}`, json), marker()]
export const claimOf = (terms: Partial<WorkerTerms> = {}): MultiPart[] =>
  claimWith(JSON.stringify({ terms: termsOf(terms), text: 'mark' }))

export function termsOf(terms: Partial<WorkerTerms> = {}): WorkerTerms {
  const anyJob = { skipped: [], demoted: [], yielding: null, attemptsMax: 0, deferred: [], accepted: null }
  return { count: 1, nowMs: 0, isRankTime: false, ...anyJob, ...terms }
}

export function lookOf(look: Partial<Look> = {}): Look {
  return { kind: 'look', terms: termsOf(), mark: null, waits: false, ...look }
}

export function request(op: number, write: (out: ByteWriter) => void): Uint8Array {
  const out = new ByteWriter()
  out.writeBytes(bareRequest(1, op))
  write(out)
  return out.toBytes()
}

export function multiRequest(parts: readonly MultiPart[]): Uint8Array {
  return request(Op.multi, (out) => writeMultiRequest(out, parts))
}

export function queueRead(read: object | string, path: string = ENTRIES, bytesMax: number = QUEUE_BYTES_MAX): Uint8Array {
  return request(Op.exists, (out) => {
    out.writeString(path)
    out.writeBoolean(false)
    out.writeInt(QUEUE_MARKER)
    out.writeInt(bytesMax)
    out.writeString(typeof read === 'string' ? read : JSON.stringify(read))
  })
}

/** Returns a function that counts the indexes of the servers that the test uses from now on. */
export function countIndexes(): () => number {
  const opening = vi.spyOn(QueueIndexes.prototype, 'open')
  onTestFinished(() => opening.mockRestore())
  return () => [...new Set(opening.mock.contexts as QueueIndexes[])].reduce((sum, { size }) => sum + size, 0)
}

export interface Reply {
  readonly err: number
  readonly body: ByteReader
}

/** The answer to a read, or why there is none: an error code, `building` or `refused`. */
export function answerOf({ err, body }: Reply): unknown {
  if (err !== ErrorCode.OK) return err
  body.position += STAT_SIZE
  const reply = JSON.parse(body.readString() ?? '')
  return typeof reply === 'string' ? reply : reply.answer
}

/** The paths that a multi has created, without those that count attempts, or else its error code. */
export function createdBy({ err, body }: Reply): string[] | number {
  if (err !== ErrorCode.OK) return err
  const results = readMultiResponse(body)
  const [code] = results.flatMap((result) => (result.op === Op.error && result.response.err) || [])
  const paths = results.flatMap((result) => (result.op === Op.create && result.response.path) || [])
  return code ?? paths.filter((path) => !path.endsWith('_tskeeper_attempt'))
}

export class QueueClient {
  readonly connection: VirtualClient
  readonly #server: VirtualServer
  readonly #replies: Reply[] = []
  #eventCount = 0

  constructor(server: VirtualServer) {
    this.#server = server
    this.connection = server.connect(3_600_000)
  }

  /** The number of watch events so far. */
  get eventCount(): number {
    this.#receive()
    return this.#eventCount
  }

  takeReplies(): Reply[] {
    this.#receive()
    return this.#replies.splice(0)
  }

  /** Sends a request, and lets the server do all that it can. */
  call(payload: Uint8Array): Reply {
    this.connection.send(payload)
    this.#server.settle()
    const [reply] = this.takeReplies()
    if (reply === undefined) throw new Error('the server has not replied')
    return reply
  }

  write(...parts: readonly MultiPart[]): string[] | number {
    return createdBy(this.call(multiRequest(parts)))
  }

  read(read: JobQuery | Look, path: string = ENTRIES): unknown {
    return answerOf(this.call(queueRead(read, path)))
  }

  /** The names of the jobs that a claim would get. */
  look(look: Partial<Look> = {}): string[] {
    return (this.read(lookOf(look)) as Outlook).jobs.map(({ name }) => name)
  }

  /** The names of the claimed jobs, or the error code. */
  claim(terms: Partial<WorkerTerms> = {}): string[] | number {
    const created = this.write(...claimOf(terms))
    return typeof created === 'number' ? created : created.map((path) => path.slice(CLAIMS.length + 1))
  }

  children(path: string): string[] {
    const { body } = this.call(readRequest(1, Op.getChildren, path))
    return Array.from({ length: body.readInt() }, () => body.readString() ?? '').sort()
  }

  /** Gives everybody exactly these permissions. */
  allow(path: string, perms: number): void {
    const acl = [{ perms, scheme: 'world', id: 'anyone' }]
    const { err } = this.call(request(Op.setACL, (out) => writeSetAclRequest(out, { path, acl, version: -1 })))
    if (err !== ErrorCode.OK) throw new Error(`setting the ACL of ${path} has failed with ${err}`)
  }

  #receive(): void {
    const bytes = this.connection.takeBytes()
    for (const input = new ByteReader(bytes); input.remaining() > 0;) {
      const end = input.readInt() + input.position
      const xid = input.readInt()
      input.readNumber() // zxid
      const err = input.readInt()
      if (xid === EVENT_XID) this.#eventCount++
      else this.#replies.push({ err, body: new ByteReader(bytes.subarray(input.position, end)) })
      input.position = end
    }
  }
}

/** Creates a queue with ordinary requests, and returns their client. The server stops when the test ends. */
export function fillQueue(server: VirtualServer, names: readonly string[] = []): QueueClient {
  onTestFinished(() => server.stop())
  const client = new QueueClient(server)
  client.write(create('/q'), create(ENTRIES), create(CLAIMS))
  for (let start = 0; start < names.length; start += 500)
    client.write(...names.slice(start, start + 500).map((name) => put(name)))
  return client
}

/** Settings under which sessions outlast the time that tests skip. */
export const LONG_SESSIONS = { maxSessionTimeout: 3_600_000, maxClientCnxns: 0 } as const
