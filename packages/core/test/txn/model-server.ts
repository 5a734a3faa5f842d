// A naive implementation of the rules for writes: each request is checked against the model and applied at once. The preparer,
// which runs ahead of the tree, and the real servers of the fault tests must produce the same results and the same tree.

import { BlockList, isIPv4 } from 'node:net'
import { type Acl, ErrorCode, type MultiPart, Op, Perm, type Stat } from '@tskeeper/protocol/server'
import type { Identity } from '../../src/acl/auth-id.ts'
import { CONTAINER, freshNode, type ModelNode, ownerName, parentOf, TreeModel, ttlOwner } from '../tree/tree-model.ts'
import type { Write } from './preparer-fixture.ts'

const RESERVED = ['/', '/zookeeper', '/zookeeper/quota', '/zookeeper/config']
/** The root, or names other than "." and ".." without control, surrogate, private or special characters. */
const VALID_PATH = /^\/$|^(\/(?!\.\.?(\/|$))[^/\0-\x1f\x7f-\x9f\ud800-\uf8ff\ufff0-\uffff]+)+$/

type Create = Extract<MultiPart, { readonly op: 1 | 15 | 19 | 21 }>

/** The sender of a request, and its place in the history. */
export interface Origin {
  readonly sessionId: bigint
  readonly identities: readonly Identity[]
  readonly zxid: number
  readonly timeMs: number
}

export interface Outcome {
  /** For a multi, the error of the part that failed. */
  readonly error: number
  /** The path that a create returned. */
  readonly path: string | null
  readonly stat: Stat | null
  /** The outcomes of a multi's parts. */
  readonly parts: readonly Outcome[]
}

export class ModelServer {
  readonly model: TreeModel = new TreeModel()
  private origin: Origin = { sessionId: 0n, identities: [], zxid: 0, timeMs: 0 }
  /** The nodes that the current request has replaced, in order. */
  private replaced: [path: string, node: ModelNode | undefined][] = []

  write(write: Write, origin: Origin): Outcome {
    this.origin = origin
    this.replaced = []
    return write.op === Op.multi ? this.multi(write.parts) : this.single(write, false)
  }

  closeSession(id: bigint, zxid: number): void {
    for (const path of this.model.ephemeralsOf(id)) this.remove(path, zxid)
    this.model.sessions.delete(id)
  }

  deleteContainer(path: string, zxid: number): number {
    if (RESERVED.includes(path)) return ErrorCode.BAD_ARGUMENTS
    const node = this.model.nodes.get(path)
    if (node === undefined) return ErrorCode.NO_NODE
    if (this.model.stat(path).numChildren > 0) return ErrorCode.NOT_EMPTY
    if (ownerName(node.owner) === 'ephemeral') return ErrorCode.BAD_VERSION
    this.remove(path, zxid)
    return ErrorCode.OK
  }

  private multi(requests: readonly MultiPart[]): Outcome {
    const parts: Outcome[] = []
    for (const [index, request] of requests.entries()) {
      const outcome = this.single(request, true)
      const { error } = outcome
      parts.push(outcome)
      if (error === ErrorCode.OK) continue
      for (const [path, node] of this.replaced.toReversed()) this.model.put(path, node)
      const codeAt = (at: number): number => (at < index ? ErrorCode.OK : at > index ? ErrorCode.RUNTIME_INCONSISTENCY : error)
      return { ...bare(error), parts: requests.map((_, at) => bare(codeAt(at))) }
    }
    return { ...bare(ErrorCode.OK), parts }
  }

  private single(write: Exclude<Write, { readonly op: 14 }> | MultiPart, isPart: boolean): Outcome {
    const path = write.request.path ?? ''
    const withStat = (code: number): Outcome => ({ ...bare(code), stat: code === ErrorCode.OK ? this.model.stat(path) : null })
    switch (write.op) {
      case Op.create:
      case Op.create2:
      case Op.createContainer:
      case Op.createTTL: {
        const created = this.create(write, isPart)
        return typeof created === 'number'
          ? bare(created)
          : { ...bare(ErrorCode.OK), path: created, stat: this.model.stat(created) }
      }
      case Op.delete:
        return bare(this.delete(path, write.request.version))
      case Op.setData:
        return withStat(this.setData(path, write.request.data, write.request.version))
      case Op.setACL:
        return withStat(this.setAcl(path, write.request.acl, write.request.version))
      case Op.check:
        return bare(this.check(path, write.request.version))
      default:
        return bare(ErrorCode.MARSHALLING_ERROR)
    }
  }

  /** Returns the new node's path, or the code of the error. */
  private create(create: Create, isPart: boolean): string | number {
    const { flags, acl } = create.request
    let { op } = create
    const ttl = create.op === Op.createTTL ? create.request.ttl : -1
    const isTtl = flags === 5 || flags === 6
    // In a multi the flags say what kind of node it is.
    if (isPart && op === Op.createTTL && !isTtl) op = Op.create
    if (isPart && flags === 4) op = Op.createContainer
    if (flags < 0 || flags > 6) return ErrorCode.BAD_ARGUMENTS
    if (isTtl !== (op === Op.createTTL)) return ErrorCode.BAD_ARGUMENTS
    if (isTtl && (ttl < 1 || ttl > 1099511627775)) return ErrorCode.BAD_ARGUMENTS
    if (op === Op.createContainer && flags !== 4) return ErrorCode.BAD_ARGUMENTS
    let path = create.request.path ?? ''
    if (!path.includes('/') || path.includes('\0')) return ErrorCode.BAD_ARGUMENTS
    const fixed = storedAcl(acl, this.origin.identities)
    if (fixed === null) return ErrorCode.INVALID_ACL
    const parent = this.model.nodes.get(parentOf(path))
    if (parent === undefined) return ErrorCode.NO_NODE
    if (!this.may(parent, Perm.create)) return ErrorCode.NO_AUTH
    if (flags === 2 || flags === 3 || flags === 6) path += String(parent.cversion).padStart(10, '0')
    if (!VALID_PATH.test(path)) return ErrorCode.BAD_ARGUMENTS
    if (this.model.nodes.has(path)) return ErrorCode.NODE_EXISTS
    if (ownerName(parent.owner) === 'ephemeral') return ErrorCode.NO_CHILDREN_FOR_EPHEMERALS

    let owner = 0n
    if (op === Op.createContainer) owner = CONTAINER
    else if (op === Op.createTTL) owner = ttlOwner(ttl)
    else if (flags === 1 || flags === 3) owner = this.origin.sessionId
    const { zxid, timeMs } = this.origin
    const born = { czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: timeMs, mtime: timeMs }
    this.put(parentOf(path), { ...parent, cversion: parent.cversion + 1, pzxid: zxid })
    this.put(path, freshNode({ data: create.request.data, acl: fixed, owner, ...born }))
    return path
  }

  private delete(path: string, version: number): number {
    if (!path.includes('/') || path.includes('\0') || RESERVED.includes(path)) return ErrorCode.BAD_ARGUMENTS
    const parent = this.model.nodes.get(parentOf(path))
    if (parent === undefined) return ErrorCode.NO_NODE
    if (!this.may(parent, Perm.delete)) return ErrorCode.NO_AUTH
    const node = this.model.nodes.get(path)
    if (node === undefined) return ErrorCode.NO_NODE
    if (version !== -1 && version !== node.version) return ErrorCode.BAD_VERSION
    if (this.model.stat(path).numChildren > 0) return ErrorCode.NOT_EMPTY
    this.remove(path, this.origin.zxid)
    return ErrorCode.OK
  }

  private setData(path: string, data: Uint8Array | null, version: number): number {
    if (!VALID_PATH.test(path)) return ErrorCode.BAD_ARGUMENTS
    const node = this.model.nodes.get(path)
    if (node === undefined) return ErrorCode.NO_NODE
    if (!this.may(node, Perm.write)) return ErrorCode.NO_AUTH
    if (version !== -1 && version !== node.version) return ErrorCode.BAD_VERSION
    this.put(path, { ...node, data, version: node.version + 1, mzxid: this.origin.zxid, mtime: this.origin.timeMs })
    return ErrorCode.OK
  }

  private setAcl(path: string, acl: readonly Acl[] | null, version: number): number {
    if (!VALID_PATH.test(path)) return ErrorCode.BAD_ARGUMENTS
    const fixed = storedAcl(acl, this.origin.identities)
    if (fixed === null) return ErrorCode.INVALID_ACL
    const node = this.model.nodes.get(path)
    if (node === undefined) return ErrorCode.NO_NODE
    if (!this.may(node, Perm.admin)) return ErrorCode.NO_AUTH
    if (version !== -1 && version !== node.aversion) return ErrorCode.BAD_VERSION
    this.put(path, { ...node, acl: fixed, aversion: node.aversion + 1 })
    return ErrorCode.OK
  }

  private check(path: string, version: number): number {
    if (!VALID_PATH.test(path)) return ErrorCode.BAD_ARGUMENTS
    const node = this.model.nodes.get(path)
    if (node === undefined) return ErrorCode.NO_NODE
    if (!this.may(node, Perm.read)) return ErrorCode.NO_AUTH
    return version === -1 || version === node.version ? ErrorCode.OK : ErrorCode.BAD_VERSION
  }

  private remove(path: string, zxid: number): void {
    this.put(parentOf(path), { ...this.model.node(parentOf(path)), pzxid: zxid })
    this.put(path, undefined)
  }

  private put(path: string, node: ModelNode | undefined): void {
    this.replaced.push([path, this.model.nodes.get(path)])
    this.model.put(path, node)
  }

  private may({ acl }: ModelNode, perm: number): boolean {
    const { identities } = this.origin
    if (identities.some(({ scheme }) => scheme === 'super')) return true
    const isHeld = ({ scheme, id }: Acl): boolean =>
      scheme === 'world' ||
      identities.some((own) => own.scheme === scheme && (scheme === 'ip' ? isInNetwork(own.id, id) : own.id === id))
    return acl.some((entry) => (entry.perms & perm) !== 0 && isHeld(entry))
  }
}

function bare(error: number): Outcome {
  return { error, path: null, stat: null, parts: [] }
}

/** The list without repeated entries, and with the sender's logins in place of `auth`. Null if the list is invalid. */
function storedAcl(wanted: readonly Acl[] | null, identities: readonly Identity[]): Acl[] | null {
  const logins = identities.filter(({ scheme }) => scheme === 'digest')
  const isValid = ({ scheme, id }: Acl): boolean => {
    if (scheme === 'auth') return logins.length > 0
    if (scheme === 'digest') return /^[^:]*:[^:]+$/.test(id)
    return scheme === 'ip' ? isIPv4(id.split('/')[0] ?? '') : scheme === 'world' && id === 'anyone'
  }
  if (wanted === null || wanted.length === 0 || !wanted.every(isValid)) return null
  const distinct = new Map(wanted.map((entry) => [`${entry.perms} ${entry.scheme} ${entry.id}`, entry]))
  return [...distinct.values()].flatMap((entry) =>
    entry.scheme === 'auth' ? logins.map(({ scheme, id }) => ({ perms: entry.perms, scheme, id })) : [entry],
  )
}

function isInNetwork(address: string, network: string): boolean {
  const [base = '', bits = '32'] = network.split('/')
  const list = new BlockList()
  list.addSubnet(base, Number(bits))
  return list.check(address)
}
