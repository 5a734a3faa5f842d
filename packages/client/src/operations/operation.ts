import type { ByteReader, ByteWriter } from '@tskeeper/protocol'
import type { Stat } from '../stat.ts'
import type { WatchFn } from '../watch/watch-event.ts'
import type { RequestWatchKind } from '../watch/watch-table.ts'

/** The part of a request that an operation needs. */
export interface RequestContent<Body> {
  /** The path as the caller passed it, or null if the operation has none. */
  readonly path: string | null
  /** The path including the chroot. */
  readonly serverPath: string
  readonly body: Body
  readonly watch: WatchFn | null
}

/** An operation of the protocol: how its request is written and its reply read. One object for each kind, shared by all requests. */
export interface Operation<Body, Result> {
  readonly op: number
  /** The protocol's name, for messages. */
  readonly name: string
  /** Whether the operation changes data, so that a retry may apply it twice. */
  readonly isWrite: boolean
  /** Whether a request in flight rejects when its connection is lost, even with `retryWrites`. */
  readonly endsWithConnection?: boolean
  /** Whether the reply may ask for a pin. The session must not end before that reply. */
  readonly mayNeedPin?: boolean
  readonly watchKind: RequestWatchKind | null
  /** The result to return for NO_NODE, or undefined if NO_NODE is an error. */
  readonly resultIfMissing: Result | undefined
  /** Writes the body of the request. */
  encode(out: ByteWriter, request: RequestContent<Body>): void
  /** Reads the body of the reply. A decode error ends the connection; any other error fails only the request. */
  decode(input: ByteReader, request: RequestContent<Body>): Result
  /** The node's Stat in a result, for `Connection.lastRead`. */
  statOf?(result: Result): Stat | null
  /**
   * Makes the requests that must precede this write, each time that it is about to be sent: see `WriteGuards`. `send` rejects once the
   * write has settled or the connection is lost. If the promise rejects while the connection is open, the write fails unsent.
   */
  prepare?(send: PreparingSender, request: RequestContent<Body>): Promise<void>
  /** Emulates this operation with those of ZooKeeper 3.4, for servers that do not support it. */
  substitute?(session: SessionRequestSender, request: RequestContent<Body>): Promise<Result>
}

/** The part of a session that makes requests. */
export interface SessionRequestSender {
  request<Body, Result>(operation: Operation<Body, Result>, path: string | null, serverPath: string, body: Body): Promise<Result>
}

/** Sends a request ahead of the calls that are held back. */
export type PreparingSender = <Body, Result>(
  operation: Operation<Body, Result>,
  node: { readonly path: string; readonly serverPath: string },
  body: Body,
) => Promise<Result>
