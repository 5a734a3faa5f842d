// A naive model of the replicated state: a map from path to a plain object, changed by decoded transactions. It shares no code
// with the tree, and takes its digests from zlib. `../txn/model-server.ts` adds the rules for requests.

import { crc32 } from 'node:zlib'
import { type Acl, ErrorCode, Op, type Stat, type Transaction, type TxnBody, type TxnHeader } from '@tskeeper/protocol/server'

export interface ModelNode {
  data: Uint8Array | null
  acl: readonly Acl[]
  czxid: number
  mzxid: number
  ctime: number
  mtime: number
  version: number
  /** The persisted cversion, which counts only creates of children. */
  cversion: number
  aversion: number
  /** The stored ephemeralOwner, including the markers of containers and TTL nodes. */
  owner: bigint
  pzxid: number
}

export const OPEN_ACL: readonly Acl[] = [{ perms: 31, scheme: 'world', id: 'anyone' }]
export const CONTAINER = -(1n << 63n)

export function ttlOwner(ttl: number): bigint {
  return BigInt.asIntN(64, 0xff00000000000000n | BigInt(ttl))
}

export type OwnerName = 'persistent' | 'ephemeral' | 'container' | 'ttl'

/** The kind of node that an owner indicates, with extended types enabled. */
export function ownerName(owner: bigint): OwnerName {
  if (owner === 0n) return 'persistent'
  if (owner === CONTAINER) return 'container'
  return BigInt.asUintN(64, owner) >> 56n === 0xffn ? 'ttl' : 'ephemeral'
}

/** The path's parent; the root is "/" here. */
export function parentOf(path: string): string {
  const slash = path.lastIndexOf('/')
  return slash <= 0 ? '/' : path.slice(0, slash)
}

export function freshNode(fields: Partial<ModelNode> = {}): ModelNode {
  const zeros = { czxid: 0, mzxid: 0, ctime: 0, mtime: 0, version: 0, cversion: 0, aversion: 0, owner: 0n, pzxid: 0 }
  return { data: new Uint8Array(0), acl: OPEN_ACL, ...zeros, ...fields }
}

export class TreeModel {
  /** Only `put` adds and removes nodes. */
  readonly nodes: Map<string, ModelNode> = new Map()
  readonly sessions: Map<bigint, number> = new Map()
  /** The paths of each node's children. The fault tests have too many nodes for a scan. */
  private readonly childPaths = new Map<string, Set<string>>()

  constructor() {
    this.put('/', freshNode())
    this.put('/zookeeper', freshNode())
    this.put('/zookeeper/quota', freshNode())
    this.put('/zookeeper/config', freshNode({ acl: [{ perms: 1, scheme: 'world', id: 'anyone' }], aversion: -1 }))
  }

  /** Adds, replaces or removes one node, and changes no other. */
  put(path: string, node: ModelNode | undefined): void {
    if (node === undefined) {
      this.nodes.delete(path)
      this.childPaths.get(parentOf(path))?.delete(path)
      return
    }
    this.nodes.set(path, node)
    if (path !== '/') this.childPaths.set(parentOf(path), (this.childPaths.get(parentOf(path)) ?? new Set<string>()).add(path))
  }

  node(path: string): ModelNode {
    const node = this.nodes.get(path)
    if (node === undefined) throw new Error(`the model has no node ${path}`)
    return node
  }

  /** The sorted names. */
  children(path: string): string[] {
    return [...(this.childPaths.get(path) ?? [])].map((child) => child.slice(child.lastIndexOf('/') + 1)).sort()
  }

  descendants(path: string): string[] {
    return [...(this.childPaths.get(path) ?? [])].flatMap((child) => [child, ...this.descendants(child)])
  }

  /** The Stat that clients see. */
  stat(path: string): Stat {
    const { czxid, mzxid, ctime, mtime, version, cversion, aversion, owner, data, pzxid } = this.node(path)
    const numChildren = this.childPaths.get(path)?.size ?? 0
    return {
      ...{ czxid, mzxid, ctime, mtime, version },
      cversion: (2 * cversion - numChildren) | 0,
      aversion,
      ephemeralOwner: ownerName(owner) === 'ephemeral' ? owner : 0n,
      dataLength: data?.length ?? 0,
      numChildren,
      pzxid,
    }
  }

  ephemeralsOf(session: bigint): string[] {
    const paths: string[] = []
    for (const [path, { owner }] of this.nodes) if (owner === session && ownerName(owner) === 'ephemeral') paths.push(path)
    return paths.sort()
  }

  /** The sum of the nodes' digests, from scratch. */
  digest(): bigint {
    let sum = 0n
    for (const [path, node] of this.nodes) if (!path.startsWith('/zookeeper/')) sum += BigInt(nodeDigest(path, node))
    return BigInt.asUintN(64, sum)
  }

  /** Applies a transaction, even one that contradicts the tree. Returns its code, or one code for each part of a multi. */
  apply({ header, body }: Transaction): number[] {
    if (body.type !== Op.multi) return [this.applyBody(header, body)]
    const failed = body.parts.findIndex((part) => part.type === Op.error)
    if (failed < 0) return body.parts.map((part) => this.applyBody(header, part))
    return body.parts.map((part, index) => (index < failed || part.type !== Op.error ? ErrorCode.OK : part.txn.err))
  }

  private applyBody(header: TxnHeader, body: TxnBody): number {
    const { zxid, time } = header
    switch (body.type) {
      case Op.createSession:
        this.sessions.set(header.clientId, body.txn.timeoutMs)
        return ErrorCode.OK
      case Op.closeSession:
        for (const path of body.txn?.paths ?? []) this.delete(path ?? '', zxid)
        for (const path of this.ephemeralsOf(header.clientId)) this.delete(path, zxid)
        this.sessions.delete(header.clientId)
        return ErrorCode.OK
      case Op.error:
        return body.txn.err
      case Op.check:
        return ErrorCode.OK
      case Op.create:
      case Op.create2: {
        const { path, data, acl, ephemeral, parentCVersion } = body.txn
        return this.create(path, data, acl, ephemeral ? header.clientId : 0n, parentCVersion, zxid, time)
      }
      case Op.createContainer:
        return this.create(body.txn.path, body.txn.data, body.txn.acl, CONTAINER, body.txn.parentCVersion, zxid, time)
      case Op.createTTL: {
        const owner = ttlOwner(body.txn.ttl)
        return this.create(body.txn.path, body.txn.data, body.txn.acl, owner, body.txn.parentCVersion, zxid, time)
      }
      case Op.delete:
      case Op.deleteContainer:
        return this.delete(body.txn.path ?? '', zxid)
      case Op.setData:
      case Op.reconfig: {
        const node = this.nodes.get(body.txn.path ?? '')
        if (node === undefined) return ErrorCode.NO_NODE
        node.data = body.txn.data
        node.version = body.txn.version
        node.mzxid = zxid
        node.mtime = time
        return ErrorCode.OK
      }
      case Op.setACL: {
        const node = this.nodes.get(body.txn.path ?? '')
        if (node === undefined) return ErrorCode.NO_NODE
        node.acl = body.txn.acl ?? OPEN_ACL
        node.aversion = body.txn.version
        return ErrorCode.OK
      }
      default:
        throw new Error(`the model knows no transaction of the type ${body.type}`)
    }
  }

  private create(
    path: string | null,
    data: Uint8Array | null,
    acl: readonly Acl[] | null,
    owner: bigint,
    parentCversion: number,
    zxid: number,
    time: number,
  ): number {
    if (path === null) return ErrorCode.NO_NODE
    const parent = this.nodes.get(parentOf(path))
    if (parent === undefined) return ErrorCode.NO_NODE
    const cversion = parentCversion === -1 ? (parent.cversion + 1) | 0 : parentCversion
    if (cversion > parent.cversion) {
      parent.cversion = cversion
      parent.pzxid = zxid
    }
    const existing = this.nodes.get(path)
    if (existing !== undefined) {
      // In replay over a fuzzy snapshot the node already exists, but its ACL may be missing.
      existing.acl = acl ?? OPEN_ACL
      // Replayed changes of an earlier node with this path must not stay.
      if (existing.czxid === zxid) {
        existing.aversion = 0
        if (existing.mzxid < zxid) Object.assign(existing, { data, version: 0, mzxid: zxid, mtime: time })
      }
      return ErrorCode.NODE_EXISTS
    }
    const born = { czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: time, mtime: time }
    this.put(path, freshNode({ data, acl: acl ?? OPEN_ACL, owner, ...born }))
    return ErrorCode.OK
  }

  private delete(path: string, zxid: number): number {
    const parent = this.nodes.get(parentOf(path))
    if (parent !== undefined) parent.pzxid = Math.max(parent.pzxid, zxid)
    if (!this.nodes.has(path)) return ErrorCode.NO_NODE
    // Descendants of a deleted node can only come from later transactions, which will recreate them.
    for (const gone of [path, ...this.descendants(path)]) this.put(gone, undefined)
    return ErrorCode.OK
  }
}

/** CRC-32 over path, data and the sixty bytes of the Stat in the digest's own order. */
export function nodeDigest(path: string, node: Omit<ModelNode, 'acl'>): number {
  const stat = Buffer.alloc(60)
  stat.writeBigInt64BE(BigInt(node.czxid), 0)
  stat.writeBigInt64BE(BigInt(node.mzxid), 8)
  stat.writeBigInt64BE(BigInt(node.pzxid), 16)
  stat.writeBigInt64BE(BigInt(node.ctime), 24)
  stat.writeBigInt64BE(BigInt(node.mtime), 32)
  stat.writeInt32BE(node.version, 40)
  stat.writeInt32BE(node.cversion, 44)
  stat.writeInt32BE(node.aversion, 48)
  stat.writeBigInt64BE(node.owner, 52)
  return crc32(Buffer.concat([Buffer.from(path === '/' ? '' : path), node.data ?? Buffer.alloc(0), stat]))
}
