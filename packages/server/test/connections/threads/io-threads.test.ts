// The messages that the main thread sends to an I/O thread.

import { expect, test, vi } from 'vitest'
import { PreparerFixture } from '../../../../core/test/txn/preparer-fixture.ts'
import { IoThreads } from '../../../src/connections/threads/io-threads.ts'
import { RecordBatchWriter, readRecordBatch } from '../../../src/connections/threads/record-batches.ts'
import {
  encodeHandshakeResult,
  type FromIoThreadMessage,
  type ToIoThreadMessage,
  ToMainRecordKind,
  ToThreadRecordKind,
} from '../../../src/connections/threads/thread-messages.ts'
import type { Network } from '../../../src/runtime/network.ts'
import type { TlsOptions } from '../../../src/runtime/tls.ts'

const ADDRESS = { host: '', port: 1, backlog: -1, keepAlive: false }

class Stage {
  readonly told: ToIoThreadMessage[] = []
  readonly listen = vi.fn<Network['listen']>()
  readonly threads: IoThreads
  receive: (message: FromIoThreadMessage) => void = () => {}

  constructor() {
    const network = { listen: this.listen, connect: vi.fn<Network['connect']>() }
    this.threads = new IoThreads({
      launcher: {
        engine: { nowMs: () => 0, collectSoon: () => {} },
        launch: (_program, _data, receive) => {
          this.receive = receive
          return { post: (message) => void this.told.push(message as ToIoThreadMessage), stop: () => {} }
        },
      },
      program: new URL(import.meta.url),
      count: 1,
      network,
      tls: { secure: async () => ({ ...network, unified: network, renew: () => {} }) },
      timers: { soon: (action) => void setImmediate(action), after: () => ({ cancel: () => {} }) },
      config: { juteMaxBuffer: 1000, hasKeeperExtensions: false, maxGetChildrenResponseCacheSize: 400 },
      onTotals: () => {},
      reportIntervalMs: 100,
      clock: { nowMs: () => 0, monotonicMs: () => 0 },
    })
  }
}

test('the last pages of one tree are sent before the next tree is announced', () => {
  const { threads, told } = new Stage()
  const first = new PreparerFixture({ isShared: true })
  threads.serve(first.database)
  threads.beginChange()
  first.run(first.create('/large', 'x'.repeat(5_000_000)))
  threads.serve(new PreparerFixture({ isShared: true }).database)
  const later = told.slice(told.findLastIndex(({ kind }) => kind === 'tree'))
  const parts = later.flatMap((message) => (message.kind === 'batch' ? message.structure.map(({ part }) => part) : []))
  expect(parts).toContain('nodes')
  expect(parts).not.toContain('large')
})

test('a port is bound again only when the threads have closed it', () => {
  const { threads, listen, receive } = new Stage()
  const ignore = (): void => {}
  threads.listen(ADDRESS, ignore, ignore).close(ignore)
  threads.listen(ADDRESS, ignore, ignore)
  expect(listen).toHaveBeenCalledTimes(1)
  receive({ kind: 'closed' })
  expect(listen).toHaveBeenCalledTimes(2)
})

test('the main thread applies the server-wide limits to the handshakes of an I/O thread', async () => {
  const { threads, told, receive } = new Stage()
  await threads.secure({} as TlsOptions, { begin: (address) => address === '::1', end: () => {} })
  const records = new RecordBatchWriter()
  records.add(1, ToMainRecordKind.REQUEST_HANDSHAKE, encodeHandshakeResult('::1', null))
  records.add(2, ToMainRecordKind.REQUEST_HANDSHAKE, encodeHandshakeResult('127.0.0.1', null))
  receive({ kind: 'batch', records: records.take() })
  const batch = await vi.waitUntil(() => told.find((message) => message.kind === 'batch'))
  const answers: number[] = []
  readRecordBatch(batch.records, (question, kind) => answers.push(question, kind))
  expect(answers).toEqual([1, ToThreadRecordKind.ALLOW_HANDSHAKE, 2, ToThreadRecordKind.REFUSE_HANDSHAKE])
})
