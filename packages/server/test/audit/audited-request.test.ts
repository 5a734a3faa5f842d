import { OP_INFO } from '@tskeeper/protocol/opcode-table'
import { ByteReader, ByteWriter } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { auditedChangesOf } from '../../src/audit/audited-request.ts'

test.each([...OP_INFO].filter(([, { audit }]) => audit !== null))(
  'opcode %i is audited with the name and the path that the opcode table promises',
  (op, { audit, request }) => {
    const record = new ByteWriter()
    record.writeString('/a')
    // Zeros are valid for the remaining fields of any request.
    record.writeBytes(new Uint8Array(32))
    expect([...auditedChangesOf(op, new ByteReader(record.toBytes()))]).toMatchObject([
      { operation: audit, znode: request === 'path' ? '/a' : null },
    ])
  },
)
