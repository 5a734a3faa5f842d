// Bugs that show in a reconnect storm.

import { SessionTracker } from '@tskeeper/core'
import { answerQuery, parseQueueRead } from '@tskeeper/protocol/queues'
import { ByteReader, type ByteWriter, ErrorCode } from '@tskeeper/protocol/server'
import { ConnectionState, ConnectQueue, QueueRewriter, ReadHandler, SessionOpLimiter } from '@tskeeper/server/internals'
import { type Mutant, methodMutant } from './mutant.ts'

/** The watch flag, the marker and the size limit. */
const QUEUE_READ_HEADER_BYTES = 9

export const OVERLOAD_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'no-session-window',
    'connect requests and expiries go to the leader without a limit',
    ['writes go on'],
    SessionOpLimiter,
    'add',
    () => () => {},
  ),
  methodMutant(
    'abandoned-attempts-start',
    'a server forwards the connect requests of clients that have left',
    ['clients return', 'overload ends'],
    ConnectQueue,
    'add',
    (original) =>
      function (this: ConnectQueue, ...[attempt, isReturning]: Parameters<ConnectQueue['add']>): unknown {
        const connection = { isOpen: true, destroy: () => {} }
        if (this.size === 0) return original.call(this, attempt, isReturning)
        attempt.connection.state = ConnectionState.CONNECTING
        return original.call(this, { ...attempt, sessionId: 0n, connection }, isReturning)
      },
  ),
  methodMutant(
    'queued-sessions-expire',
    'a queued connect request does not count as activity',
    ['waiting is not silence'],
    SessionTracker,
    'touchWaiting',
    () => () => {},
  ),
  methodMutant(
    'long-marked-multi-is-read',
    'the leader decodes a multi with queue markers at once, however long it is',
    ['queue work is bounded'],
    QueueRewriter,
    'isShort',
    () => () => true,
  ),
  methodMutant(
    'unbounded-lookups',
    'a member answers a lookup of jobs with all names, however long they are',
    ['queue replies are bounded'],
    ReadHandler,
    'exists',
    (original) =>
      function (this: ReadHandler, connection: unknown, input: ByteReader, out: ByteWriter): unknown {
        const request = new ByteReader(input.bytes.subarray(input.position, input.end))
        const queue = this['context'].queues.open(request.readString() ?? '')
        request.position += QUEUE_READ_HEADER_BYTES
        const read = parseQueueRead(request.readString() ?? '')
        if (typeof queue === 'string' || read?.kind !== 'find') return original.call(this, connection, input, out)
        out.writeString(JSON.stringify(answerQuery(queue.index, read, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY)))
        return ErrorCode.OK
      },
  ),
].map((bug) => ({ ...bug, needsStorm: true }))
