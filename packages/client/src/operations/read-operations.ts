import { type ByteReader, type ByteWriter, CONTAINER_QUESTION, Op, PIN_NAME, readAcl } from '@tskeeper/protocol'
import { decodeText } from '../data-encoding.ts'
import { ReadValue } from '../readable-value.ts'
import type { NodeDescription } from '../recipe-hooks.ts'
import type { AclValue, ChildrenValue, Identity, ReadableValue } from '../results.ts'
import { readStat, type Stat } from '../stat.ts'
import type { Operation, RequestContent } from './operation.ts'

export const getData: Operation<undefined, ReadableValue> = {
  op: Op.getData,
  name: 'getData',
  isWrite: false,
  watchKind: 'data',
  resultIfMissing: undefined,
  encode: writePathAndWatch,
  decode: decodeNodeValue,
  statOf: ({ stat }) => stat,
}

/** The result is null if the node does not exist. The watch is set in that case, too. */
export const exists: Operation<undefined, Stat | null> = {
  op: Op.exists,
  name: 'exists',
  isWrite: false,
  watchKind: 'exists',
  resultIfMissing: null,
  encode: writePathAndWatch,
  decode: readStat,
  statOf: (stat) => stat,
}

export const getChildren: Operation<undefined, string[]> = {
  op: Op.getChildren,
  name: 'getChildren',
  isWrite: false,
  watchKind: 'children',
  resultIfMissing: undefined,
  encode: writePathAndWatch,
  decode: decodeChildNames,
}

export const getChildrenWithPin: Operation<undefined, string[]> = { ...getChildren, decode: readStrings }

export const getChildren2: Operation<undefined, ChildrenValue> = {
  op: Op.getChildren2,
  name: 'getChildren2',
  isWrite: false,
  watchKind: 'children',
  resultIfMissing: undefined,
  encode: writePathAndWatch,
  decode: (input) => ({ children: decodeChildNames(input), stat: readStat(input) }),
}

export const getChildren2WithPin: Operation<undefined, ChildrenValue> = {
  ...getChildren2,
  decode: (input) => ({ children: readStrings(input), stat: readStat(input) }),
}

export const getAcl: Operation<undefined, AclValue> = {
  op: Op.getACL,
  name: 'getACL',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: writePath,
  decode: (input) => {
    const acl = []
    for (let left = input.readCount(12); left > 0; left--) acl.push(readAcl(input))
    return { acl, stat: readStat(input) }
  },
}

/** A getACL with `CONTAINER_QUESTION`, whose result `pick` takes from the reply. */
function describing<T>(pick: (node: NodeDescription) => T): Operation<undefined, T> {
  return {
    op: Op.getACL,
    name: 'getACL',
    isWrite: false,
    watchKind: null,
    resultIfMissing: undefined,
    encode: (out, request) => {
      writePath(out, request)
      out.writeInt(CONTAINER_QUESTION)
    },
    decode: (input, request) => {
      const { acl, stat } = getAcl.decode(input, request)
      return pick({
        acl,
        stat,
        isContainer: input.remaining() === 0 ? null : input.readBoolean(),
        ttlMs: input.remaining() === 0 ? null : Number(input.readLong()),
        isValueUnpinned: input.remaining() === 0 ? null : input.readBoolean(),
      })
    },
  }
}

export const describeNode: Operation<undefined, NodeDescription> = describing((node) => node)
export const isContainer: Operation<undefined, boolean | null> = describing((node) => node.isContainer)
export const getTtlMs: Operation<undefined, number | null> = describing((node) => node.ttlMs || null)

/** Reads after a sync return data at least as new as the sync. It is idempotent, so it counts as a read. */
export const sync: Operation<undefined, undefined> = {
  op: Op.sync,
  name: 'sync',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: writePath,
  decode: () => undefined,
}

export const getAllChildrenNumber: Operation<undefined, number> = {
  op: Op.getAllChildrenNumber,
  name: 'getAllChildrenNumber',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: writePath,
  decode: (input) => input.readInt(),
}

/** Lists the session's ephemeral nodes. The returned paths include the chroot. */
export const getEphemerals: Operation<undefined, string[]> = {
  op: Op.getEphemerals,
  name: 'getEphemerals',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: writePath,
  decode: readStrings,
}

export const whoAmI: Operation<undefined, Identity[]> = {
  op: Op.whoAmI,
  name: 'whoAmI',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: () => undefined,
  decode: (input) => {
    const identities: Identity[] = []
    for (let left = input.readCount(8); left > 0; left--) {
      identities.push({ scheme: input.readString() ?? '', id: input.readString() ?? '' })
    }
    return identities
  },
}

export function decodeNodeValue(input: ByteReader, { path }: { readonly path: string | null }): ReadableValue {
  const data = input.readBuffer()
  return new ReadValue(data, readStat(input), path)
}

/** Decodes a node's child names. Omits `_tskeeper_pin`, the child that keeps a container from being deleted (see container-pins.ts). */
export function decodeChildNames(input: ByteReader): string[] {
  const names = readStrings(input)
  const index = names.indexOf(PIN_NAME)
  if (index >= 0) names.splice(index, 1)
  return names
}

/** Shorter lists are decoded name by name. */
const BLOCKS_FROM_COUNT = 16
/** The most bytes decoded at once. Kept small, because each name is a slice that keeps its whole block in memory. */
const BLOCK_BYTES = 2_048

/** Reads a vector of strings. A long list is decoded in blocks and then cut into names, which is several times faster. */
function readStrings(input: ByteReader): string[] {
  const strings: string[] = []
  const count = input.readCount(4)
  while (count - strings.length >= BLOCKS_FROM_COUNT && readAsciiBlock(input, strings, count));
  while (strings.length < count) strings.push(input.readString() ?? '')
  return strings
}

/** Appends the next names, up to a total of `count`. Reads nothing and returns false unless they are short and ASCII. */
function readAsciiBlock(input: ByteReader, strings: string[], count: number): boolean {
  const { bytes, view, position: start } = input
  const limit = start + Math.min(BLOCK_BYTES, input.remaining())
  let end = start
  for (let left = count - strings.length; left > 0 && end + 4 <= limit; left--) {
    const next = end + 4 + view.getUint32(end)
    if (next > limit) break
    end = next
  }
  // Decode the block including its length prefixes. A non-ASCII byte shows as a shorter text or as U+FFFD.
  const text = decodeText(bytes.subarray(start, end))
  if (end === start || text.length !== end - start || text.includes('\ufffd')) return false
  for (let at = 0; at < text.length;) {
    const next = at + 4 + view.getUint32(start + at)
    strings.push(text.slice(at + 4, next))
    at = next
  }
  input.position = end
  return true
}

function writePath(out: ByteWriter, request: RequestContent<undefined>): void {
  out.writeString(request.serverPath)
}

function writePathAndWatch(out: ByteWriter, request: RequestContent<undefined>): void {
  out.writeString(request.serverPath)
  out.writeBoolean(request.watch !== null)
}
