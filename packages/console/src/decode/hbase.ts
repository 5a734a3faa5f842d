// HBase prefixes its data with the byte 0xFF, a 32-bit length, the writer's name followed by eight random bytes, and `PBUF`. The
// rest is a protobuf message.

import { timeText } from '../text/quantities.ts'
import type { DecodedField, NodeDataDecoder } from './decoder.ts'
import { decodeProtobufMessage, type ProtobufMessage, protobufNumberField, protobufTextField } from './protobuf.ts'

const MAGIC = 0xff
const SALT_BYTES = 8
const MESSAGE_MAGIC = 'PBUF'

export const decodeHBaseNode: NodeDataDecoder = ({ path, bytes }) => {
  if (bytes[0] !== MAGIC || bytes.length < 5) return null
  const senderEnd = 5 + new DataView(bytes.buffer, bytes.byteOffset).getInt32(1)
  if (senderEnd < 5 + SALT_BYTES || senderEnd > bytes.length) return null
  const decode = (start: number, end: number): string => new TextDecoder().decode(bytes.subarray(start, end))
  const sender: DecodedField = ['written by', decode(5, senderEnd - SALT_BYTES)]
  const start = senderEnd + MESSAGE_MAGIC.length
  const message = decode(senderEnd, start) === MESSAGE_MAGIC ? decodeProtobufMessage(bytes.subarray(start)) : null
  const [what, details] = message === null ? ['HBase data', []] : meaningOf(path.slice(path.lastIndexOf('/') + 1), message)
  return { what, details: [...details, sender] }
}

function meaningOf(name: string, message: ProtobufMessage): [what: string, facts: DecodedField[]] {
  switch (name) {
    case 'master':
      return ['HBase master', [...serverFields(message), ...numberField('web UI port', protobufNumberField(message, 3))]]
    case 'meta-region-server':
      return ['HBase server with the region hbase:meta', serverFields(message)]
    case 'hbaseid':
      return ['HBase cluster', [['id', protobufTextField(message, 1) ?? '']]]
    case 'running':
      return ['HBase cluster is up', [['since', protobufTextField(message, 1) ?? '']]]
    default:
      return ['HBase data', []]
  }
}

/** Field 1 identifies a server by host, port and start time. */
function serverFields(message: ProtobufMessage): DecodedField[] {
  const bytes = message.get(1)
  const server = bytes instanceof Uint8Array ? decodeProtobufMessage(bytes) : null
  if (server === null) return []
  const startMs = protobufNumberField(server, 3)
  return [
    ['server', `${protobufTextField(server, 1)}:${protobufNumberField(server, 2)}`],
    ...(startMs === null ? [] : [['since', timeText(startMs)] as const]),
  ]
}

function numberField(name: string, value: number | null): DecodedField[] {
  return value === null ? [] : [[name, String(value)]]
}
