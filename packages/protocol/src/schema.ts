// The record definitions as data, for documentation, tools and decode error messages. Not for hot paths.

import { type ByteReader, DecodeError } from './byte-reader.ts'
import { recordSchemas } from './generated/record-schemas.ts'

export { type RecordSchema, recordSchemas } from './generated/record-schemas.ts'

/**
 * Returns the field at which decoding a record fails, such as `CreateRequest.acl[1].scheme`, or null if it succeeds. The
 * generated readers do not track the field, so call this after a `DecodeError`, with the reader reset to the record's first byte.
 */
export function unreadableField(recordName: string, input: ByteReader): string | null {
  const location = [recordName]
  try {
    skip(recordName, input, location)
    return null
  } catch (error) {
    if (error instanceof DecodeError) return location.join('')
    throw error
  }
}

/** Skips a value of the type. If it throws, `location` holds the path of the failing field. */
function skip(type: string, input: ByteReader, location: string[]): void {
  const schema = recordSchemas[type]
  const element = /^vector<(.+)>$/.exec(type)?.[1]
  if (schema !== undefined) {
    for (const [name, fieldType] of Object.entries(schema)) {
      location.push(`.${name}`)
      skip(fieldType, input, location)
      location.pop()
    }
  } else if (element !== undefined) {
    const count = input.readCount(1)
    for (let i = 0; i < count; i++) {
      location.push(`[${i}]`)
      skip(element, input, location)
      location.pop()
    }
  } else skipPrimitive(type, input)
}

function skipPrimitive(type: string, input: ByteReader): void {
  if (type.endsWith('?') && input.remaining() === 0) return
  switch (type.replace('?', '')) {
    case 'byte':
    case 'boolean':
      input.readByte()
      return
    case 'int':
      input.readInt()
      return
    case 'long':
    case 'number':
      input.readLong()
      return
    case 'ustring':
    case 'text':
    case 'buffer':
      input.readSlice()
      return
    default:
      throw new Error(`the schema has the unknown type ${type}`)
  }
}
