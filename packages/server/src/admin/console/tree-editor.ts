// Applies the operator's edits to the tree. Each edit is an ordinary client request with the operator's identities.
// `edit-handlers.ts` decides who may edit.

import { type Database, type Identity, NodeField, TreeWalk } from '@tskeeper/core'
import { hexText, type Logger } from '@tskeeper/protocol/basics'
import {
  type Acl,
  aclNeedsPin,
  ByteWriter,
  baseName,
  CHECK_STAT,
  CHECK_STAT_PROBE_VERSION,
  CreateMode,
  type CreateRequest,
  childPath,
  counterAfterName,
  counterChildName,
  ErrorCode,
  type ExpectedStat,
  errorEntry,
  formatSequence,
  type MultiPart,
  OPEN_ACL,
  Op,
  PIN_NAME,
  parentPath,
  READ_ACL,
  readCreateResponse,
  readMultiResponse,
  UNUSED_VERSION,
  unpinnedAclWarning,
  utf8Bytes,
  withoutTemporaryEntries,
  writeCreateRequest,
  writeExpectedStat,
  writeMultiHeader,
  writeMultiRequest,
  writeSetAclRequest,
  writeSetDataRequest,
} from '@tskeeper/protocol/server'
import { namingNodes } from '../../runtime/log-node-paths.ts'
import type { Timers } from '../../runtime/runtime.ts'
import type { DeletionReply, SetAclReply } from './api.ts'
import { type AcceptClient, InnerConnectionLost, InProcessClient, type InProcessReply } from './in-process-client.ts'
import { Refused } from './refused-error.ts'
import type { TreeReader } from './tree-reader.ts'

/** The operator who makes a change. */
export interface EditAuthor {
  readonly identities: readonly Identity[]
  readonly remoteAddress: string
  /** The user names, for the server's log. */
  readonly name: string
}

/** The node that a request expects to change. Without `czxid`, only the version must match. */
export interface ExpectedNode {
  readonly version: number
  readonly czxid: number | null
}

export interface TreeEditorDeps {
  readonly acceptClient: AcceptClient
  readonly database: () => Database
  readonly timers: Timers
  readonly logger: Logger
  readonly config: { readonly juteMaxBuffer: number }
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>
}

/** Larger subtrees must be deleted with the shell, where the deletion can be watched and interrupted. */
const DELETED_MAX = 100_000
/** The limits for one multi of deletes: the number of nodes, and the total length of their paths. */
const BATCH_NODES = 1000
const BATCH_BYTES = 256 * 1024
const SLICE_NODES = 2000
/** The xid and the opcode. */
const REQUEST_HEADER_BYTES = 8
/** An upper bound on the bytes that a multi with a `Guard` adds to a write, without the path. */
const GUARD_BYTES = 128

/** The expected Stat of the node that the operator saw. A version alone cannot distinguish it from a recreated node. */
interface Guard extends ExpectedStat {
  readonly path: string
  readonly version: number
}

export class TreeEditor {
  private readonly deps: TreeEditorDeps

  constructor(deps: TreeEditorDeps) {
    this.deps = deps
  }

  /** Creates a node with its parent's ACL. Returns its path, including the sequence number of a sequential node. */
  async create(editor: EditAuthor, path: string, data: Uint8Array, flags: number): Promise<string> {
    const { acls, tree } = this.deps.database()
    const parent = tree.findPath(parentPath(path))
    if (parent === 0) throw new Refused('no such node', `The parent node ${parentPath(path)} does not exist.`)
    const acl = withoutTemporaryEntries(acls.list(tree.nodes.getInt(parent, NodeField.ACL_ID)))
    const reply = await this.sendRequest(editor, Op.create, (out) => writeCreateRequest(out, { path, data, acl, flags }))
    check(reply.code, path)
    const created = readCreateResponse(reply.body).path ?? path
    this.logEdit(editor, created, `created ${created}`)
    return created
  }

  /** `version` is the data version that the operator saw. */
  async setData(editor: EditAuthor, path: string, data: Uint8Array, { version, czxid }: ExpectedNode): Promise<void> {
    this.refuseReplaced(path, czxid)
    const request = { path, data, version }
    const pin = data.length > 0 ? this.pinForFirstValue(path) : null
    if (pin === null) check((await this.sendRequest(editor, Op.setData, (out) => writeSetDataRequest(out, request))).code, path)
    else await this.setAndPin(editor, path, { op: Op.setData, request }, pin)
    this.logEdit(editor, path, `changed the data of ${path}`)
  }

  /** The operation that pins the node, if it is a container without data and without a pin. */
  private pinForFirstValue(container: string): MultiPart | null {
    const { acls, tree } = this.deps.database()
    const node = tree.findPath(container)
    if (node === 0 || tree.nodes.kind(node) !== NodeField.KIND_CONTAINER) return null
    const path = childPath(container, PIN_NAME)
    if (tree.nodes.getInt(node, NodeField.DATA_LENGTH) > 0 || tree.findPath(path) !== 0) return null
    const acl = withoutTemporaryEntries(acls.list(tree.nodes.getInt(node, NodeField.ACL_ID)))
    return { op: Op.create, request: { path, data: new Uint8Array(0), acl, flags: CreateMode.persistent } }
  }

  /** Uses one transaction, so that the servers cannot delete the container between its value and its pin. */
  private async setAndPin(editor: EditAuthor, path: string, set: MultiPart, pin: MultiPart): Promise<void> {
    const reply = await this.sendRequest(editor, Op.multi, (out) => writeMultiRequest(out, [set, pin]))
    check(reply.code, path)
    const [setCode = ErrorCode.OK, pinCode = ErrorCode.OK] = readMultiResponse(reply.body).map(codeOf)
    check(setCode, path)
    check(pinCode, childPath(path, PIN_NAME), `Nothing is changed: ${path} is a container, whose value vanishes without a pin. `)
  }

  /** `version` is the ACL version that the operator saw. */
  async setAcl(editor: EditAuthor, path: string, acl: readonly Acl[], { version, czxid }: ExpectedNode): Promise<SetAclReply> {
    this.refuseReplaced(path, czxid)
    const request = { path, acl, version }
    const warning = aclNeedsPin(acl) ? await this.pinForAcl(editor, request) : null
    // The node may have been replaced while it was being pinned.
    this.refuseReplaced(path, czxid)
    check((await this.sendRequest(editor, Op.setACL, (out) => writeSetAclRequest(out, request))).code, path)
    this.logEdit(editor, path, `changed the ACL of ${path}`)
    return warning === null ? {} : { warning }
  }

  /**
   * Pins a container that would accept the change. That comes first, because the new ACL may forbid it. Returns a warning if it is refused.
   */
  private async pinForAcl(
    editor: EditAuthor,
    { path, acl, version }: { readonly path: string; readonly acl: readonly Acl[]; readonly version: number },
  ): Promise<string | null> {
    const { tree } = this.deps.database()
    const node = tree.findPath(path)
    if (node === 0 || tree.nodes.kind(node) !== NodeField.KIND_CONTAINER) return null
    if (version !== -1 && version !== tree.nodes.getInt(node, NodeField.AVERSION)) return null
    const pin = { path: childPath(path, PIN_NAME), data: new Uint8Array(0), acl: READ_ACL, flags: CreateMode.persistent }
    if (tree.findPath(pin.path) !== 0) return null
    const trial = await this.sendRequest(editor, Op.setACL, (out) =>
      writeSetAclRequest(out, { path, acl, version: UNUSED_VERSION }),
    )
    if (trial.code !== ErrorCode.BAD_VERSION) return null
    const { code } = await this.sendRequest(editor, Op.create, (out) => writeCreateRequest(out, pin))
    if (code === ErrorCode.OK || code === ErrorCode.NODE_EXISTS) return null
    const reason = code === ErrorCode.NO_AUTH ? 'you may not create children there' : (errorEntry(code)?.name ?? `error ${code}`)
    return `The ACL is saved. But ${unpinnedAclWarning(path, reason)}. Save it again when the node can get one more child.`
  }

  /**
   * Restores the data that a node had at `zxid`. Overwrites the node if `target` is its Stat. Otherwise creates a persistent
   * node with the given `acl` and sequence `counter`.
   */
  async restore(
    editor: EditAuthor,
    { path, zxid, data }: { readonly path: string; readonly zxid: number; readonly data: Uint8Array | null },
    target:
      | { readonly version: number; readonly czxid: number; readonly aversion: number }
      | { readonly acl: readonly Acl[]; readonly counter?: number },
  ): Promise<void> {
    if ('version' in target) {
      const request = { path, data, version: target.version }
      // Check the ACL version too, because a changed ACL may expose the data to readers that the operator has not approved.
      const guard = { ...request, czxid: BigInt(target.czxid), aversion: target.aversion }
      const hasCapacity = (data?.length ?? 0) + 2 * utf8Bytes(path).length + GUARD_BYTES <= this.deps.config.juteMaxBuffer
      if (!hasCapacity) check((await this.sendRequest(editor, Op.setData, (out) => writeSetDataRequest(out, request))).code, path)
      else check((await this.connect(editor, (client) => commit(client, guard, [{ op: Op.setData, request }]))).code, path)
    } else
      await this.createAgain(editor, { path, data, acl: target.acl, flags: CreateMode.persistent }, target.counter ?? 0, zxid)
    this.logEdit(editor, path, `restored ${path} as it was at ${hexText(zxid)}`)
  }

  /** Adds a child to a container or TTL node, so that the servers do not delete it and its data. Returns false if the create is refused. */
  async pin(editor: EditAuthor, path: string): Promise<boolean> {
    const { tree } = this.deps.database()
    const node = tree.findPath(path)
    const kind = node === 0 ? null : tree.nodes.kind(node)
    if (kind !== NodeField.KIND_CONTAINER && kind !== NodeField.KIND_TTL) return true
    const pin = childPath(path, PIN_NAME)
    if (tree.findPath(pin) === 0)
      await this.create(editor, pin, new Uint8Array(0), CreateMode.persistent).catch((error: unknown) => {
        if (!(error instanceof Refused)) throw error
      })
    return this.deps.database().tree.findPath(pin) !== 0
  }

  /** Recreates a node, and raises its own and its parent's sequence counters so that no sequential name is issued twice. */
  private async createAgain(
    editor: EditAuthor,
    request: CreateRequest & { readonly path: string },
    counter: number,
    zxid: number,
  ): Promise<void> {
    const { path } = request
    const { tree } = this.deps.database()
    const parent = tree.findPath(parentPath(path))
    const afterName = counterAfterName(baseName(path))
    // If the name is sequential, the parent's sequence counter must be above its number. That already holds for a parent that
    // existed at `zxid`, so only a newer parent may need a higher counter.
    const isParentNew = parent !== 0 && tree.nodes.getNumber(parent, NodeField.CZXID) > zxid
    const isParentBehind = isParentNew && tree.nodes.getInt(parent, NodeField.PERSISTED_CVERSION) + 1 < afterName
    const raises = [
      ...(isParentBehind ? raiseCounterOps(parentPath(path), afterName) : []),
      ...(counter > 0 ? raiseCounterOps(path, counter) : []),
    ]
    if (raises.length === 0)
      return check((await this.sendRequest(editor, Op.create, (out) => writeCreateRequest(out, request))).code, path)
    const reply = await this.sendRequest(editor, Op.multi, (out) =>
      writeMultiRequest(out, [{ op: Op.create, request }, ...raises]),
    )
    check(reply.code, path)
    const [code = ErrorCode.OK, ...others] = readMultiResponse(reply.body).map(codeOf)
    check(code, path)
    if (others.some((other) => other !== ErrorCode.OK))
      throw new Refused(
        'conflict',
        `Nothing is changed: ${path} needs a higher sequence counter. Raising it requires the create, delete and admin permissions, ` +
          'and the leader must run tskeeper. Use: tskeeper revert',
      )
  }

  /** Counts the nodes that `delete` would remove. */
  async forecastDeletion(reader: TreeReader, path: string): Promise<DeletionReply> {
    const { paths, ephemeralCount } = await this.subtree(reader, path)
    return { count: paths.length, ephemeralCount }
  }

  /** Deletes a subtree, provided that its top is the node that the operator saw, and that it still has the confirmed size. */
  async delete(
    editor: EditAuthor,
    reader: TreeReader,
    path: string,
    { count, version, czxid: seenZxid }: ExpectedNode & { readonly count: number },
  ): Promise<void> {
    const top = reader.find(path)
    const czxid = top === 0 ? 0 : this.deps.database().tree.nodes.getNumber(top, NodeField.CZXID)
    // The guard's check op needs read permission, but deleting a single node does not. So an unreadable node gets no guard.
    const guard = top !== 0 && reader.mayRead(top) ? { path, version, czxid: BigInt(czxid) } : null
    const { paths } = await this.subtree(reader, path)
    if (czxid !== (seenZxid ?? czxid)) check(ErrorCode.BAD_VERSION, path)
    if (paths.length !== count)
      throw new Refused(
        'conflict',
        `The subtree now has ${paths.length} nodes, not ${count}. Check it again before you delete it.`,
      )
    let deletedCount = 0
    try {
      await this.connect(editor, async (client) => {
        // The list has parents first, so delete in reverse order.
        for (const all of batchesOf(paths.toReversed())) {
          // Skip nodes that are already gone: ephemerals of ended sessions, and containers that earlier batches have emptied.
          const batch = all.filter((each) => this.deps.database().tree.findPath(each) !== 0)
          if (batch.length === 0) continue
          const ops = batch.map(
            (each): MultiPart => ({ op: Op.delete, request: { path: each, version: each === path ? version : -1 } }),
          )
          const { code, index } = await commit(client, guard, ops)
          check(code, batch[index] ?? path, deletedCount === 0 && count > 1 ? 'Nothing is deleted. ' : '')
          deletedCount += batch.length
        }
      })
    } catch (error) {
      if (deletedCount === 0 || !(error instanceof Refused)) throw error
      this.logEdit(editor, path, `deleted ${deletedCount} nodes below ${path}, and then stopped at an error`)
      const others = error.code === 'not serving' ? 'and more may be' : 'the others are not'
      throw new Refused(
        error.code,
        `${deletedCount} nodes are deleted, ${others}. ${error.message} To finish, delete ${path} again.`,
      )
    }
    this.logEdit(editor, path, `deleted ${path}${paths.length === 1 ? '' : ` with all that is below it, ${paths.length} nodes`}`)
  }

  /** The paths of a node and all its descendants, parents first. */
  private async subtree(reader: TreeReader, path: string): Promise<{ paths: string[]; ephemeralCount: number }> {
    const { tree } = this.deps.database()
    const top = reader.find(path)
    if (top === 0) throw new Refused('no such node', `There is no node ${path}.`)
    const paths: string[] = []
    let ephemeralCount = 0
    const walk = new TreeWalk(tree, top)
    try {
      while (walk.next !== 0) {
        const node = walk.next
        if (!reader.mayRead(node) && tree.nodes.getInt(node, NodeField.CHILD_COUNT) > 0)
          throw new Refused('not allowed', `The ACL of ${tree.path(node)} does not let you see what is below it.`)
        if (tree.nodes.kind(node) === NodeField.KIND_EPHEMERAL) ephemeralCount++
        paths.push(tree.path(node))
        if (paths.length > DELETED_MAX)
          throw new Refused(
            'conflict',
            `There are more than ${DELETED_MAX} nodes below it. Delete them with the shell: deleteall ${path}`,
          )
        // Advance before yielding to the event loop, because the walk can handle its next node being deleted meanwhile.
        walk.advance()
        if (paths.length % SLICE_NODES === 0) await this.deps.pause()
      }
    } finally {
      walk.close()
    }
    return { paths, ephemeralCount }
  }

  private refuseReplaced(path: string, seenZxid: number | null): void {
    const { tree } = this.deps.database()
    const node = tree.findPath(path)
    if (node !== 0 && seenZxid !== null && tree.nodes.getNumber(node, NodeField.CZXID) !== seenZxid)
      check(ErrorCode.BAD_VERSION, path)
  }

  private sendRequest(editor: EditAuthor, op: number, write: Parameters<InProcessClient['request']>[1]): Promise<InProcessReply> {
    const record = new ByteWriter()
    write(record)
    // Refuse an oversized request here. The server would close the connection, and the operator would not know the outcome.
    const length = REQUEST_HEADER_BYTES + record.position
    const { juteMaxBuffer } = this.deps.config
    if (length > juteMaxBuffer)
      throw new Refused(
        'too long',
        `Nothing is changed: the request is too long. With path and ACL it has ${length} bytes, and the limit (jute.maxbuffer) is ${juteMaxBuffer}.`,
      )
    return this.connect(editor, (client) => client.request(op, (out) => out.writeBytes(record.written())))
  }

  private async connect<Result>(editor: EditAuthor, act: (client: InProcessClient) => Promise<Result>): Promise<Result> {
    const { acceptClient, timers } = this.deps
    try {
      return await InProcessClient.use(acceptClient, editor, timers, act)
    } catch (error) {
      if (!(error instanceof InnerConnectionLost)) throw error
      throw new Refused(
        'not serving',
        'The server ended the connection. Check whether the change was applied. The server log may give the reason.',
      )
    }
  }

  private logEdit({ name, remoteAddress }: EditAuthor, path: string, action: string): void {
    this.deps.logger.info(`Console: ${name} at ${remoteAddress} ${action}`, namingNodes([path]))
  }
}

/**
 * Commits the ops if the node matches `guard`. An Apache leader checks only the version. Returns the first
 * error and the index of its op, which is -1 for the guard.
 */
async function commit(
  client: InProcessClient,
  guard: Guard | null,
  ops: readonly MultiPart[],
): Promise<{ code: number; index: number }> {
  const probe: MultiPart = { op: Op.check, request: { path: '/', version: CHECK_STAT_PROBE_VERSION } }
  const hasIdentity = guard !== null && (await commit(client, null, [probe])).code === ErrorCode.BAD_ARGUMENTS
  const { code, body } = await client.request(Op.multi, (out) => {
    if (guard !== null) {
      writeMultiHeader(out, { type: hasIdentity ? CHECK_STAT : Op.check, done: false, err: -1 })
      out.writeString(guard.path)
      out.writeInt(guard.version)
      if (hasIdentity) writeExpectedStat(out, guard)
    }
    writeMultiRequest(out, ops)
  })
  if (code !== ErrorCode.OK) return { code, index: -1 }
  // Checking the first result is enough, because all results of a failed multi are errors.
  if (body.view.getInt32(body.position) !== Op.error) return { code, index: -1 }
  const codes = readMultiResponse(body).map(codeOf)
  const failed = codes.findIndex((each) => each !== ErrorCode.OK && each !== ErrorCode.RUNTIME_INCONSISTENCY)
  return { code: codes[failed] ?? ErrorCode.RUNTIME_INCONSISTENCY, index: failed - Number(guard !== null) }
}

/**
 * The multi operations that raise a sequence counter to `counter + 1`. The last one fails unless the leader has raised the
 * counter.
 */
function raiseCounterOps(parent: string, counter: number): MultiPart[] {
  const child = childPath(parent, counterChildName(counter))
  const pair = (flags: number, created: string): MultiPart[] => [
    { op: Op.create, request: { path: child, data: null, acl: OPEN_ACL, flags } },
    { op: Op.delete, request: { path: created, version: -1 } },
  ]
  return [...pair(CreateMode.persistent, child), ...pair(CreateMode.persistentSequential, child + formatSequence(counter))]
}

function codeOf(result: ReturnType<typeof readMultiResponse>[number]): number {
  return result.op === Op.error ? result.response.err : ErrorCode.OK
}

function* batchesOf(paths: readonly string[]): Generator<string[]> {
  let batch: string[] = []
  let byteCount = 0
  for (const path of paths) {
    if (batch.length === BATCH_NODES || byteCount > BATCH_BYTES) {
      yield batch
      batch = []
      byteCount = 0
    }
    batch.push(path)
    byteCount += path.length
  }
  yield batch
}

/** Throws `Refused` with a readable message unless `code` is OK. `before` is a prefix for the message. */
function check(code: number, path: string, before = ''): void {
  switch (code) {
    case ErrorCode.OK:
      return
    case ErrorCode.NO_AUTH:
      throw new Refused('not allowed', `${before}The ACLs do not let you do this with ${path}.`)
    case ErrorCode.NO_NODE:
      throw new Refused('no such node', `${before}There is no node ${path}.`)
    case ErrorCode.BAD_VERSION:
      throw new Refused('conflict', `${before}Somebody has changed ${path} meanwhile.`)
    case ErrorCode.NODE_EXISTS:
      throw new Refused('conflict', `${before}There is a node ${path} already.`)
    default:
      throw new Refused(
        'conflict',
        `${before}The server refused this for ${path}: ${errorEntry(code)?.meaning ?? `error ${code}`}.`,
      )
  }
}
