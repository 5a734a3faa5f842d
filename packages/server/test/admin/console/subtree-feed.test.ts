import {
  ByteWriter,
  beginFrame,
  ErrorCode,
  EventType,
  endFrame,
  Op,
  writeConnectResponse,
  writeReplyHeader,
  writeWatcherEvent,
  Xid,
} from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ManualTime } from '../../../../../tests/support/manual-time.ts'
import { streamSubtreeChanges } from '../../../src/admin/console/subtree-feed.ts'
import { type NetworkConnection, noopConnectionHandler } from '../../../src/runtime/network.ts'
import { SampleTree } from './sample-tree.ts'

const STEP_MS = 100

/** Grants a session with this timeout, answers every request, and records when it last heard from the feed. */
class StubServer {
  readonly time: ManualTime = new ManualTime()
  heardMs = 0
  pingCount = 0
  private connection: NetworkConnection | null = null

  take(connection: NetworkConnection, timeoutMs: number): void {
    const onData = (_bytes: Uint8Array, view: DataView): void => {
      this.heardMs = this.time.monotonicMs()
      if (this.connection === null) {
        this.connection = connection
        this.send((out) =>
          writeConnectResponse(out, { protocolVersion: 0, timeoutMs, sessionId: 1n, password: null, readOnly: false }),
        )
        return
      }
      if (view.getInt32(8) === Op.ping) this.pingCount++
      this.send((out) => writeReplyHeader(out, { xid: view.getInt32(4), zxid: 0, err: ErrorCode.OK }))
    }
    connection.handler = { ...noopConnectionHandler, onData }
  }

  change(path: string): void {
    this.send((out) => {
      writeReplyHeader(out, { xid: Xid.notification, zxid: 0, err: ErrorCode.OK })
      writeWatcherEvent(out, { type: EventType.nodeDataChanged, state: 3, path })
    })
  }

  private send(write: (out: ByteWriter) => void): void {
    const out = new ByteWriter()
    const start = beginFrame(out)
    write(out)
    endFrame(out, start)
    this.connection?.write(out.bytes, out.position)
  }
}

test.each([
  { timeoutMs: 30_000, isBusy: true },
  { timeoutMs: 3000, isBusy: false },
])('the feed pings three times in each session timeout: %o', async ({ timeoutMs, isBusy }) => {
  const sample = new SampleTree().add('/a')
  const server = new StubServer()
  const { time } = server
  const page = new AbortController()
  const feed = streamSubtreeChanges('/a', { identities: [], remoteAddress: '127.0.0.1' }, page.signal, {
    acceptClient: (connection) => server.take(connection, timeoutMs),
    database: () => sample.database,
    access: sample.readBy().access,
    clock: time,
    timers: time,
  })
  await feed.next()
  let changeCount = 0
  const reading = (async (): Promise<void> => {
    for await (const _ of feed) changeCount++
  })()
  const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
  await settle()
  for (let passedMs = 0; passedMs < 2 * timeoutMs; passedMs += STEP_MS) {
    time.advance(STEP_MS)
    if (isBusy) server.change('/a')
    await settle()
    expect(time.monotonicMs() - server.heardMs).toBeLessThan(timeoutMs / 2)
  }
  page.abort()
  await reading
  expect([server.pingCount, changeCount]).toEqual([6, isBusy ? (2 * timeoutMs) / STEP_MS : 0])
})
