import { ByteReader, ErrorCode, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import type { ClientConnection } from '../../src/connections/listener/client-connection.ts'
import { RequestCursor } from '../../src/connections/listener/request-cursor.ts'
import type { CommitStage } from '../../src/writes/commit-stage.ts'
import { ForwardedRequests, type RequestSender } from '../../src/writes/forwarded-requests.ts'
import type { ReplyContext } from '../../src/writes/write-replies.ts'

/** The bytes before a request's record in its packet. */
const PREFIX = 16

/** Records the requests sent to a leader with a given size limit. */
class RecordingSender implements RequestSender {
  readonly areSyncsConfirmed = true
  readonly sent: string[] = []
  readonly requestBytesMax = PREFIX + 100

  readonly pipeline = null

  submit(_connection: unknown, { xid }: RequestCursor): void {
    this.sent.push(`request ${xid}`)
  }

  submitCreateSession(): void {}

  submitCloseSession(): void {}

  sendSync(): void {
    this.sent.push('sync')
  }

  tooLong(_sessionId: bigint, _op: number, bytes: number): void {
    this.sent.push(`refused ${bytes}`)
  }
}

test('a request above the limit of the leader is not sent, and fails after all earlier requests are answered', () => {
  const sender = new RecordingSender()
  const answers: string[] = []
  const answer = (_connection: unknown, { op, xid }: ReplyContext, code: number): number =>
    answers.push(`op ${op}, xid ${xid}: ${code}`)
  const requests = new ForwardedRequests({ answer } as unknown as CommitStage, new ManualClock())
  requests.attach(sender, 1)
  const connection = { identities: [] } as unknown as ClientConnection
  const submit = (xid: number, length: number): void => {
    const request = new RequestCursor()
    Object.assign(request, { sessionId: 7n, op: Op.setData, xid, record: new ByteReader(new Uint8Array(length)) })
    requests.submit(connection, request)
  }
  submit(1, 100)
  submit(2, 101)
  submit(3, 100)
  expect(sender.sent).toEqual(['request 1', 'sync', `refused ${PREFIX + 101}`, 'request 3'])
  expect(answers).toEqual([])
  expect(requests.unanswered.releaseSync()).toBe(true)
  expect(answers).toEqual([`op ${Op.setData}, xid 2: ${ErrorCode.MARSHALLING_ERROR}`])
  expect(requests.inProcess).toBe(2)
})
