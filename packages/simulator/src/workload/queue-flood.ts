// Two clients send requests of the queue extension in all sizes. One sends multis that end with markers, to a queue that it may not read.
// The other sends each kind of read to a queue whose jobs have long names. Neither may cost a server more than the documented limits.

import type { SeededRandom } from '@tskeeper/protocol/basics'
import { CLAIM_REQUEST_NAME, type JobQuery, type Look, QUEUE_MARKER } from '@tskeeper/protocol/queues'
import {
  ByteReader,
  type ByteWriter,
  CreateMode,
  ErrorCode,
  type MultiPart,
  OPEN_ACL,
  Op,
  utf8Bytes,
  writeMultiRequest,
} from '@tskeeper/protocol/server'
import { Violation } from '../invariants/violation.ts'
import { patchMethod } from '../probe/patch-method.ts'
import type { World } from '../world/world.ts'
import type { RawConnection } from './raw-connection.ts'

/** From "The index" in queues.md. */
const REPLY_BYTES_MAX = 256 * 1024
/**
 * Virtual time stands still while a server computes, so the strings that it decodes in one event stand for its work. The longest multi that
 * a leader rewrites has 4,096 operations, and a create has three strings.
 */
const STRINGS_PER_EVENT_MAX = 4 * 4096
const ROUND_COUNT = 6
const REPLIES_MS_MAX = 60_000
const OPEN_QUEUE = '/open'
const CLOSED_QUEUE = '/closed'
const NOBODY = [{ perms: 0, scheme: 'world', id: 'anyone' }]
const ANY_JOB = { skipped: [], demoted: [], yielding: null, attemptsMax: 3, deferred: [], accepted: null }

export async function floodQueues(
  world: World,
  random: SeededRandom,
  writer: RawConnection,
  reader: RawConnection,
): Promise<void> {
  const untilAnswered = async (): Promise<void> => {
    const isAnswered = (): boolean => writer.pendingCount + reader.pendingCount === 0
    if (!(await world.runUntil(world.nowMs + REPLIES_MS_MAX, isAnswered)) || !writer.isOpen || !reader.isOpen)
      throw new Violation('queue requests are answered', 'a client gets no reply, or loses its connection')
  }
  const ids = createJobs(world, random, reader)
  await untilAnswered()
  using _ = limitWorkPerEvent(world)
  for (let round = 0; round < ROUND_COUNT; round++) {
    const multi = drawMarkedMulti(random)
    void writer.sendRequest(Op.multi, (out) => writeMultiRequest(out, multi))
    for (const read of readsOf(random, ids)) sendRead(reader, read)
    await untilAnswered()
  }
}

/** Creates both queues, and returns the ids of the jobs. Each job has several copies, which a lookup finds together. */
function createJobs(world: World, random: SeededRandom, owner: RawConnection): string[] {
  const send = (...parts: MultiPart[]): void =>
    void owner.sendRequest(
      Op.multi,
      (out) => writeMultiRequest(out, parts),
      ({ body }) => body.view.getInt32(body.position) === Op.error && world.fail(new Error('a queue cannot be created')),
    )
  send(createOf(OPEN_QUEUE), createOf(`${OPEN_QUEUE}/entries`), createOf(`${OPEN_QUEUE}/taken`))
  send(createOf(CLOSED_QUEUE), createOf(`${CLOSED_QUEUE}/entries`, CreateMode.persistent, NOBODY))
  // JSON doubles a backslash, and UTF-8 triples the euro sign.
  const filler = random.pick(['a', '\\', '€']).repeat(random.pick([10, 1900, 1900, 10_000]))
  const ids = Array.from({ length: random.pick([2, 20]) }, (_, index) => String(index).padStart(36, 'a'))
  for (const id of ids) {
    const job = createOf(`${OPEN_QUEUE}/entries/_c_${id}-${filler}entry-000000000000000-`, CreateMode.persistentSequential)
    send(...Array<MultiPart>(random.pick([1, 16])).fill(job))
  }
  return ids
}

function drawMarkedMulti(random: SeededRandom): MultiPart[] {
  const queue = random.pick([CLOSED_QUEUE, '/missing'])
  const claim = utf8Bytes(JSON.stringify({ terms: { ...ANY_JOB, count: 1, nowMs: 0, isRankTime: false }, text: '' }))
  const first: MultiPart = random.pick([
    createOf(`${queue}/entries/key=a=entry-000-`, CreateMode.persistentSequential),
    { op: Op.create, request: { path: `${queue}/taken/${CLAIM_REQUEST_NAME}`, data: claim, acl: OPEN_ACL, flags: 1 } },
  ])
  const checks = Array<MultiPart>(random.pick([0, 100, 4000, 20_000])).fill(checkOf('/', -1))
  const markers = Array<MultiPart>(random.pick([1, 16, 17])).fill(checkOf(`${queue}/entries`, QUEUE_MARKER))
  return [first, ...checks, ...markers]
}

function readsOf(random: SeededRandom, ids: readonly string[]): (JobQuery | Look)[] {
  const clock = { nowMs: 0, isRankTime: random.isLikely(0.5) }
  return [
    { kind: 'size' },
    { kind: 'count', ...clock },
    { kind: 'find', by: 'id', texts: ids.slice(0, random.pick([1, 64])) },
    { kind: 'page', ...clock, state: 'all', after: null, count: random.pick([1, 100_000]), zxid: null },
    { kind: 'look', terms: { ...ANY_JOB, ...clock, count: random.pick([1, 64]) }, mark: null, waits: false },
  ]
}

function sendRead(reader: RawConnection, read: JobQuery | Look): void {
  const record = (out: ByteWriter): void => {
    out.writeString(`${OPEN_QUEUE}/entries`)
    out.writeBoolean(false)
    out.writeInt(QUEUE_MARKER)
    out.writeInt(2 ** 31 - 1)
    out.writeString(JSON.stringify(read))
  }
  void reader.sendRequest(Op.exists, record, ({ code, body }) => {
    if (code !== ErrorCode.OK) throw new Violation('queue requests are answered', `a ${read.kind} gets the error ${code}`)
    if (body.remaining() > REPLY_BYTES_MAX)
      throw new Violation('queue replies are bounded', `the reply to a ${read.kind} has ${body.remaining()} bytes`)
  })
}

function limitWorkPerEvent(world: World): Disposable {
  let event = -1
  let count = 0
  const restore = patchMethod(
    ByteReader,
    'readString',
    (original) =>
      function (this: ByteReader): unknown {
        count = event === world.eventCount ? count + 1 : 1
        event = world.eventCount
        if (count === STRINGS_PER_EVENT_MAX)
          world.fail(new Violation('queue work is bounded', `a server decodes ${count} strings without a pause`))
        return original.call(this)
      },
  )
  return { [Symbol.dispose]: restore }
}

function createOf(path: string, flags: CreateMode = CreateMode.persistent, acl: typeof OPEN_ACL = OPEN_ACL): MultiPart {
  return { op: Op.create, request: { path, data: null, acl, flags } }
}

function checkOf(path: string, version: number): MultiPart {
  return { op: Op.check, request: { path, version } }
}
