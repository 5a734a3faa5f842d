// Reads the state of a recipe from the server's tree, with the operator's permissions.

import { NodeField, nodesBelow, PointInTimeWalk } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import {
  displayTextOfNodeData,
  type RecipeNodeInfo,
  type RecipeNodeSource,
  RecipeStateReader,
} from '@tskeeper/protocol/recipe-state'
import type { RecipeReply } from './api.ts'
import { Refused } from './refused-error.ts'
import type { TreeSearchDeps } from './tree-search.ts'

/** The most holders that the page lists. The same limit applies to waiters, running jobs and failed jobs. */
const LISTED_MAX = 50
const SHARDS_MAX = 500
/** The most child names that one request lists. An open page repeats its request, so each must be cheap. */
const NAMES_MAX = 100_000
/** The names listed between two pauses: about a millisecond of work. */
const SLICE_NAMES = 1000

export async function describeRecipe(path: string, nowMs: number, deps: TreeSearchDeps): Promise<RecipeReply> {
  const source = new TreeSource(path, deps)
  const reader = new RecipeStateReader(source, LISTED_MAX)
  const names = (await source.list(path)) ?? []
  const recipe =
    (await reader.line(path, names)) ??
    (await reader.partitioner(path, names, SHARDS_MAX)) ??
    (await reader.queue(path, names, nowMs))
  await source.checkAgain()
  return { recipe, nowMs, isPartlyHidden: source.isPartlyHidden, exceededChildren: source.isTooLarge ? NAMES_MAX : null }
}

function decode(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString()
}

class TreeSource implements RecipeNodeSource {
  isPartlyHidden = false
  isTooLarge = false
  private readonly top: string
  private readonly deps: TreeSearchDeps
  /** The paths read so far, whose ACLs `checkAgain` rechecks. */
  private readonly revealed = new Set<string>()
  private listedCount = 0

  constructor(top: string, deps: TreeSearchDeps) {
    this.top = top
    this.deps = deps
  }

  async list(path: string): Promise<readonly string[] | null> {
    const { tree, reader } = this.deps
    const node = this.find(path)
    if (node === 0) return []
    this.isPartlyHidden ||= node === null
    if (node === null) return null
    if (this.listedCount + reader.countChildren(node) > NAMES_MAX) {
      this.isTooLarge = true
      return null
    }
    this.listedCount += reader.countChildren(node)
    const names: string[] = []
    const start = path === '/' ? 1 : path.length + 1
    const walk = new PointInTimeWalk(
      tree,
      nodesBelow(tree, node, false),
      (child) => void names.push(tree.path(child).slice(start)),
    )
    try {
      for (let count = 1; walk.advance(); count++) {
        if (count % SLICE_NAMES !== 0) continue
        await this.pause()
        if (this.find(path) === 0) return []
      }
      return names
    } finally {
      walk.close()
    }
  }

  async node(path: string, textLengthMax?: number): Promise<RecipeNodeInfo | 'unreadable' | null> {
    const { tree } = this.deps
    const { nodes } = tree
    const node = this.find(path)
    if (node === 0) return null
    if (node === null) return 'unreadable'
    return {
      czxid: BigInt(nodes.getNumber(node, NodeField.CZXID)),
      pzxid: BigInt(nodes.getNumber(node, NodeField.PZXID)),
      ctimeMs: nodes.getNumber(node, NodeField.CTIME),
      session: nodes.kind(node) === NodeField.KIND_EPHEMERAL ? hexText(nodes.getLong(node, NodeField.OWNER)) : null,
      childCount: nodes.getInt(node, NodeField.CHILD_COUNT),
      text: await displayTextOfNodeData(nodes.getInt(node, NodeField.DATA_LENGTH), () => tree.data(node), decode, textLengthMax),
    }
  }

  async pause(): Promise<void> {
    await this.deps.pause()
    if (this.deps.ended.aborted) throw new Refused('not allowed', 'The request has ended.')
  }

  /** Throws `Refused` if a node that was read has become unreadable, because ACLs may change while the request yields. */
  async checkAgain(): Promise<void> {
    for (const [index, path] of [...this.revealed].entries()) {
      if (index > 0 && index % SLICE_NAMES === 0) await this.pause()
      if (this.find(path) === null) throw new Refused('not allowed', 'An ACL changed during this request.')
    }
  }

  /** Returns 0 if the node is missing, and null if the operator may not read it, or may not know whether it exists. */
  private find(path: string): number | null {
    const { reader } = this.deps
    const node = reader.find(path)
    const isBelow = this.top === '/' || path.startsWith(`${this.top}/`)
    if (node !== 0 && !reader.mayRead(node)) return null
    if (isBelow && !reader.access.maySee(path, this.top)) return null
    if (node !== 0) this.revealed.add(path)
    return node
  }
}
