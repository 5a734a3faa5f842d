import { type Acl, type ByteWriter, CreateMode, Op, writeAcl } from '@tskeeper/protocol'
import { isZooKeeperError, ZooKeeperError } from '../errors.ts'
import type { CreatedNode, ReadableValue } from '../results.ts'
import { readStat, type Stat } from '../stat.ts'
import type { Operation } from './operation.ts'
import { decodeNodeValue, exists } from './read-operations.ts'

/** A node to create. */
export interface CreateBody {
  readonly data: Uint8Array | null
  readonly acl: readonly Acl[]
  readonly flags: number
  /** Null for nodes without a time to live. */
  readonly ttlMs: number | null
}

export function isEphemeral({ flags }: CreateBody): boolean {
  return flags === CreateMode.ephemeral || flags === CreateMode.ephemeralSequential
}

export const createContainer: Operation<CreateBody, CreatedNode> = {
  op: Op.createContainer,
  name: 'create',
  isWrite: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { serverPath, body }) => encodeCreateBody(out, serverPath, body),
  decode: (input) => ({ path: input.readString() ?? '', stat: readStat(input) }),
}

export const createTtl: Operation<CreateBody, CreatedNode> = { ...createContainer, op: Op.createTTL }

/** The original create, which returns no Stat. Only used with ZooKeeper 3.4. */
const createWithoutStat: Operation<CreateBody, string> = {
  op: Op.create,
  name: 'create',
  isWrite: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { serverPath, body }) => encodeCreateBody(out, serverPath, body),
  decode: (input) => input.readString() ?? '',
}

/** Returns the server path and the Stat. */
export const create2: Operation<CreateBody, CreatedNode> = {
  ...createContainer,
  op: Op.create2,
  substitute: async (session, { path, serverPath, body }) => {
    const created = await session.request(createWithoutStat, path, serverPath, body)
    try {
      const stat = await session.request(exists, path, created, undefined)
      if (stat !== null) return { path: created, stat }
    } catch (error) {
      if (!isZooKeeperError(error)) throw error
      throw new ZooKeeperError(error.code, error.message, {
        path,
        wireCode: error.wireCode,
        mayHaveBeenApplied: true,
        cause: error,
      })
    }
    throw new ZooKeeperError('NO_NODE', `create ${path}: another client deleted the node right after its creation (NO_NODE)`, {
      path,
      mayHaveBeenApplied: true,
    })
  },
}

export interface SetDataBody {
  readonly data: Uint8Array | null
  readonly version: number
}

export const setData: Operation<SetDataBody, Stat> = {
  op: Op.setData,
  name: 'setData',
  isWrite: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { serverPath, body }) => {
    out.writeString(serverPath)
    out.writeBuffer(body.data)
    out.writeInt(body.version)
  },
  decode: readStat,
}

/** The body is the expected version. */
export const deleteNode: Operation<number, undefined> = {
  op: Op.delete,
  name: 'delete',
  isWrite: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { serverPath, body }) => {
    out.writeString(serverPath)
    out.writeInt(body)
  },
  decode: () => undefined,
}

export interface SetAclBody {
  readonly acl: readonly Acl[]
  readonly version: number
}

export const setAcl: Operation<SetAclBody, Stat> = {
  op: Op.setACL,
  name: 'setACL',
  isWrite: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { serverPath, body }) => {
    out.writeString(serverPath)
    writeAcls(out, body.acl)
    out.writeInt(body.version)
  },
  decode: readStat,
}

/** A membership change in the protocol's text format. Unused fields are null. */
export interface ReconfigBody {
  readonly joining: string | null
  readonly leaving: string | null
  readonly members: string | null
  readonly fromVersion: bigint
}

export const reconfig: Operation<ReconfigBody, ReadableValue> = {
  op: Op.reconfig,
  name: 'reconfig',
  isWrite: true,
  // No server keeps its outcome.
  endsWithConnection: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { body }) => {
    out.writeString(body.joining)
    out.writeString(body.leaving)
    out.writeString(body.members)
    out.writeLong(body.fromVersion)
  },
  decode: decodeNodeValue,
}

/** Writes the body of every kind of create. */
export function encodeCreateBody(out: ByteWriter, serverPath: string, body: CreateBody): void {
  out.writeString(serverPath)
  out.writeBuffer(body.data)
  writeAcls(out, body.acl)
  out.writeInt(body.flags)
  if (body.ttlMs !== null) out.writeNumber(body.ttlMs)
}

function writeAcls(out: ByteWriter, acls: readonly Acl[]): void {
  out.writeInt(acls.length)
  for (const acl of acls) writeAcl(out, acl)
}
