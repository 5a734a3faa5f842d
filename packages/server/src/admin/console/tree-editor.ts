// Applies the operator's edits to the tree. Each edit is an ordinary client request with the operator's identities. In addition,
// an operator may edit only with an identity that some ACL names, because the console's password does not identify a user.

import { type Database, type Identity, NodeField, TreeWalk } from '@tskeeper/core'
import { hexText, type Logger } from '@tskeeper/protocol/basics'
import {
  type Acl,
  ByteWriter,
  baseName,
  CreateMode,
  type CreateRequest,
  childPath,
  counterAfterName,
  counterChildName,
  ErrorCode,
  errorEntry,
  formatSequence,
  type MultiPart,
  OPEN_ACL,
  Op,
  parentPath,
  readCreateResponse,
  readMultiResponse,
  withoutTemporaryEntries,
  writeCreateRequest,
  writeDeleteRequest,
  writeMultiRequest,
  writeSetAclRequest,
  writeSetDataRequest,
} from '@tskeeper/protocol/server'
import type { Timers } from '../../runtime/runtime.ts'
import type { DeletionReply } from './api.ts'
import { InnerClient, InnerConnectionLost, type InnerReply, type TakeClient } from './inner-client.ts'
import { Refused } from './refused.ts'
import type { TreeReader } from './tree-reader.ts'

/** The operator who makes a change. */
export interface Editor {
  readonly identities: readonly Identity[]
  readonly remoteAddress: string
  /** The user names, for the server's log. */
  readonly name: string
}

export interface TreeEditorParts {
  readonly takeClient: TakeClient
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

export class TreeEditor {
  private readonly parts: TreeEditorParts

  constructor(parts: TreeEditorParts) {
    this.parts = parts
  }

  /** Creates a node with its parent's ACL. Returns its path, including the sequence number of a sequential node. */
  async create(editor: Editor, path: string, data: Uint8Array, flags: number): Promise<string> {
    const { acls, tree } = this.parts.database()
    const parent = tree.findPath(parentPath(path))
    if (parent === 0) throw new Refused('no such node', `The parent node ${parentPath(path)} does not exist.`)
    const acl = withoutTemporaryEntries(acls.list(tree.nodes.getInt(parent, NodeField.ACL_ID)))
    const reply = await this.ask(editor, Op.create, (out) => writeCreateRequest(out, { path, data, acl, flags }))
    check(reply.code, path)
    const created = readCreateResponse(reply.body).path ?? path
    this.tell(editor, `created ${created}`)
    return created
  }

  /** `version` is the data version that the operator saw. */
  async setData(editor: Editor, path: string, data: Uint8Array, version: number): Promise<void> {
    const reply = await this.ask(editor, Op.setData, (out) => writeSetDataRequest(out, { path, data, version }))
    check(reply.code, path)
    this.tell(editor, `changed the data of ${path}`)
  }

  /** `version` is the ACL version that the operator saw. */
  async setAcl(editor: Editor, path: string, acl: readonly Acl[], version: number): Promise<void> {
    const reply = await this.ask(editor, Op.setACL, (out) => writeSetAclRequest(out, { path, acl, version }))
    check(reply.code, path)
    this.tell(editor, `changed the ACL of ${path}`)
  }

  /**
   * Restores the data that a node had at `zxid`. Overwrites the node if `target` has a `version`. Otherwise creates a persistent
   * node with the given `acl` and sequence `counter`.
   */
  async restore(
    editor: Editor,
    { path, zxid, data }: { readonly path: string; readonly zxid: number; readonly data: Uint8Array | null },
    target: { readonly version: number } | { readonly acl: readonly Acl[]; readonly counter?: number },
  ): Promise<void> {
    if ('version' in target) {
      const reply = await this.ask(editor, Op.setData, (out) => writeSetDataRequest(out, { path, data, version: target.version }))
      check(reply.code, path)
    } else
      await this.createAgain(editor, { path, data, acl: target.acl, flags: CreateMode.persistent }, target.counter ?? 0, zxid)
    this.tell(editor, `restored ${path} as it was at ${hexText(zxid)}`)
  }

  /** Recreates a node, and raises its own and its parent's sequence counters so that no sequential name is issued twice. */
  private async createAgain(
    editor: Editor,
    request: CreateRequest & { readonly path: string },
    counter: number,
    zxid: number,
  ): Promise<void> {
    const { path } = request
    const { tree } = this.parts.database()
    const parent = tree.findPath(parentPath(path))
    const afterName = counterAfterName(baseName(path))
    // If the name is sequential, the parent's sequence counter must be above its number. That already holds for a parent that
    // existed at `zxid`, so only a newer parent may need a higher counter.
    const isParentNew = parent !== 0 && tree.nodes.getNumber(parent, NodeField.CZXID) > zxid
    const isParentBehind = isParentNew && tree.nodes.getInt(parent, NodeField.PERSISTED_CVERSION) + 1 < afterName
    const raises = [
      ...(isParentBehind ? raiseParts(parentPath(path), afterName) : []),
      ...(counter > 0 ? raiseParts(path, counter) : []),
    ]
    if (raises.length === 0)
      return check((await this.ask(editor, Op.create, (out) => writeCreateRequest(out, request))).code, path)
    const reply = await this.ask(editor, Op.multi, (out) => writeMultiRequest(out, [{ op: Op.create, request }, ...raises]))
    check(reply.code, path)
    const [code = ErrorCode.OK, ...others] = readMultiResponse(reply.body).map(codeOf)
    check(code, path)
    if (others.some((other) => other !== ErrorCode.OK))
      throw new Refused(
        'conflict',
        `Nothing is changed: ${path} needs a higher sequence counter. Raising it requires the create, delete and admin permissions, ` +
          'and the leader must run this release of tskeeper. Use: tskeeper revert',
      )
  }

  /** Counts the nodes that `delete` would remove. */
  async forecastDeletion(reader: TreeReader, path: string): Promise<DeletionReply> {
    const { paths, ephemeralCount } = await this.subtree(reader, path)
    return { count: paths.length, ephemeralCount }
  }

  /** Deletes a subtree, provided that it still has the size that the operator confirmed. */
  async delete(editor: Editor, reader: TreeReader, path: string, expected: { count: number; version: number }): Promise<void> {
    const { paths } = await this.subtree(reader, path)
    if (paths.length !== expected.count)
      throw new Refused(
        'conflict',
        `The subtree now has ${paths.length} nodes, not ${expected.count}. Check it again before you delete it.`,
      )
    if (paths.length === 1) {
      const reply = await this.ask(editor, Op.delete, (out) => writeDeleteRequest(out, { path, version: expected.version }))
      check(reply.code, path)
    } else await this.deleteAll(editor, paths, { path, version: expected.version })
    this.tell(editor, `deleted ${path}${paths.length === 1 ? '' : ` with all that is below it, ${paths.length} nodes`}`)
  }

  private async deleteAll(editor: Editor, paths: readonly string[], top: { path: string; version: number }): Promise<void> {
    let deletedCount = 0
    await this.connect(editor, async (client) => {
      // The list has parents first, so delete in reverse order.
      for (const batch of batchesOf(paths.toReversed())) {
        const parts: MultiPart[] = batch.map((path) => ({ op: Op.delete, request: { path, version: -1 } }))
        const reply = await client.request(Op.multi, (out) => writeMultiRequest(out, [{ op: Op.check, request: top }, ...parts]))
        const codes = reply.code === ErrorCode.OK ? readMultiResponse(reply.body).map(codeOf) : [reply.code]
        const failed = codes.findIndex((code) => code !== ErrorCode.OK && code !== ErrorCode.RUNTIME_INCONSISTENCY)
        if (failed >= 0) {
          if (deletedCount > 0) this.tell(editor, `deleted ${deletedCount} nodes below ${top.path}, and then stopped at an error`)
          const before = deletedCount > 0 ? `${deletedCount} nodes are deleted, the others are not. ` : 'Nothing is deleted. '
          check(codes[failed] ?? ErrorCode.OK, batch[failed - 1] ?? top.path, before)
        }
        deletedCount += batch.length
      }
    })
  }

  /** The paths of a node and all its descendants, parents first. */
  private async subtree(reader: TreeReader, path: string): Promise<{ paths: string[]; ephemeralCount: number }> {
    const { tree } = this.parts.database()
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
        // Advance before the pause. The walk handles the deletion of its next node during the pause.
        walk.advance()
        if (paths.length % SLICE_NODES === 0) await this.parts.pause()
      }
    } finally {
      walk.close()
    }
    return { paths, ephemeralCount }
  }

  private ask(editor: Editor, op: number, write: Parameters<InnerClient['request']>[1]): Promise<InnerReply> {
    const record = new ByteWriter()
    write(record)
    // The server would close the connection on an oversized request, and the operator would not know the outcome.
    const length = REQUEST_HEADER_BYTES + record.position
    const { juteMaxBuffer } = this.parts.config
    if (length > juteMaxBuffer)
      throw new Refused(
        'too long',
        `Nothing is changed: the request is too long. With path and ACL it has ${length} bytes, and the limit (jute.maxbuffer) is ${juteMaxBuffer}.`,
      )
    return this.connect(editor, (client) => client.request(op, (out) => out.writeBytes(record.written())))
  }

  private async connect<Result>(editor: Editor, act: (client: InnerClient) => Promise<Result>): Promise<Result> {
    const { takeClient, timers } = this.parts
    try {
      return await InnerClient.use(takeClient, editor, timers, act)
    } catch (error) {
      if (!(error instanceof InnerConnectionLost)) throw error
      throw new Refused(
        'not serving',
        'The server ended the connection. Check whether the change was applied. The server log may give the reason.',
      )
    }
  }

  private tell({ name, remoteAddress }: Editor, action: string): void {
    this.parts.logger.info(`Console: ${name} at ${remoteAddress} ${action}`)
  }
}

/**
 * The multi operations that raise a sequence counter to `counter + 1`. The last one fails unless the leader has raised the
 * counter.
 */
function raiseParts(parent: string, counter: number): MultiPart[] {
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
