// Sessions on bare connections. A test sends and reads each frame itself, so it controls the order of all data.

import {
  type ConnectRecord,
  connectRequest,
  parseReply,
  type RawClientOptions,
  type RawReply,
  readConnectResponse,
} from '../support/raw-client.ts'
import type { RawConnection } from '../support/raw-connection.ts'
import { RawErrorName } from '../support/raw-records.ts'

/** The header of a reply or event, and a reader for the bytes after it. */
export interface RawReplyFrame extends Omit<RawReply, 'order'> {
  /** The number of bytes after the header. */
  readonly bodyLength: number
}

/** Sends a connect request and reads its response. */
export async function openSession(connection: RawConnection, options: RawClientOptions = {}): Promise<ConnectRecord> {
  connection.sendFrame(connectRequest(options))
  return readConnectResponse(await connection.nextFrame())
}

export async function nextReply(connection: RawConnection): Promise<RawReplyFrame> {
  const reply = parseReply(await connection.nextFrame())
  return { ...reply, bodyLength: reply.body.remaining() }
}

export async function nextReplies(connection: RawConnection, count: number): Promise<RawReplyFrame[]> {
  const replies: RawReplyFrame[] = []
  while (replies.length < count) replies.push(await nextReply(connection))
  return replies
}

/** Waits until the server has closed the connection. Returns the number of frames that the test has not read. */
export async function framesBeforeClose(connection: RawConnection): Promise<number> {
  let count = 0
  for (;;) {
    try {
      await connection.nextFrame()
      count++
    } catch (error) {
      if (!connection.isClosed) throw error
      return count
    }
  }
}

/** `OK`, or the name of a reply's error. */
export function errorName(code: number): string {
  return code === 0 ? 'OK' : (RawErrorName[code] ?? String(code))
}
