import { OP_INFO } from '@tskeeper/protocol/opcode-table'
import { ByteWriter, Op, TXN_HEADER_SIZE } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { NamespaceTraffic } from '../../src/telemetry/metrics/namespace-traffic.ts'
import { recordWriteTraffic } from '../../src/writes/write-traffic.ts'

test.each([...OP_INFO].filter(([, { txn }]) => txn !== null && txn !== 'multi'))(
  'a transaction of type %i counts under its path if it changes a node, except for an ACL',
  (type, { txn }) => {
    const out = new ByteWriter()
    out.writeBytes(new Uint8Array(TXN_HEADER_SIZE))
    out.writeString('/a/b')
    out.writeString('')
    const bytes = out.toBytes()
    const traffic = new NamespaceTraffic()
    recordWriteTraffic(traffic, type, new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0)
    const sums = Array.from(traffic.summaries.entries(), ([key, { sum }]) => [key, sum])
    expect(sums).toEqual(txn === 'node' && type !== Op.setACL ? [['a', 4]] : [])
  },
)
