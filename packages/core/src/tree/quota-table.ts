// Quotas limit the number of nodes and bytes in a subtree. The limits of /a/b are the text of the node
// /zookeeper/quota/a/b/zookeeper_limits, and the usage is in its sibling zookeeper_stats. Clients create both as ordinary nodes.
// The server updates the usage without transactions.

import { ErrorCode, utf8Bytes, utf8Read } from '@tskeeper/protocol/server'
import { DATA_LENGTH, MZXID, VERSION } from '../nodes/node-fields.ts'
import { nextInPreorder } from '../nodes/node-links.ts'
import { QuotaUsageCounter } from './quota-usage-counter.ts'
import { QUOTA_PATH } from './reserved-paths.ts'
import type { TreeAccess } from './tree-interfaces.ts'

const LIMITS_NAME = '/zookeeper_limits'
const STATS_NAME = '/zookeeper_stats'
/**
 * Quota texts longer than this are cached by mzxid and version. The server's own usage updates change neither field, but their texts are
 * always too short to be cached.
 */
const SHORT_TEXT_BYTES_MAX = 128

/** -1 means no limit. */
export interface QuotaLimits {
  readonly count: number
  readonly bytes: number
  readonly countHardLimit: number
  readonly byteHardLimit: number
}

export interface QuotaUsage {
  readonly count: number
  readonly bytes: number
}

export interface Quota {
  /** The root of the limited subtree. */
  readonly path: string
  readonly limits: QuotaLimits
  readonly usage: QuotaUsage
}

/** A limit that a request would exceed. */
export interface QuotaViolation {
  /** The root of the limited subtree. */
  readonly path: string
  readonly what: 'count' | 'bytes'
  readonly isHard: boolean
  readonly limit: number
  readonly usage: number
}

/** The result of a quota check: the client's error code, and the soft or hard limit that would be exceeded. */
export interface QuotaCheckResult {
  readonly code: number
  readonly excess: QuotaViolation | null
}

const WITHIN_QUOTA: QuotaCheckResult = { code: ErrorCode.OK, excess: null }

export class QuotaTable {
  private readonly tree: TreeAccess
  /** Paths with a limits node; never "/". */
  private readonly prefixes: Set<string> = new Set()
  private readonly top = new QuotaTrieNode()
  /**
   * The usage counts in progress for new quotas, by path. Until a subtree is fully counted, its stats node keeps its original text and the
   * limits are not enforced.
   */
  private readonly counts: Map<string, QuotaUsageCounter> = new Map()
  /** The parsed long texts by node. Every write below a quota reads its texts, and a client can make them a megabyte long. */
  private readonly longTexts: Map<number, { readonly mark: string; readonly pairs: Pairs }> = new Map()
  private readonly countWaiters: (() => void)[] = []
  /** The zxid of the last transaction that started counting a subtree's usage. */
  private countedZxid = 0
  /** Whether a usage count of a subtree has started since the last call of `afterCounts`. */
  hasNewCount = false
  /** The estimated heap size of all quotas: see `quotaHeapBytes`. */
  heapBytes = 0

  constructor(tree: TreeAccess) {
    this.tree = tree
  }

  isEmpty(): boolean {
    return this.prefixes.size === 0
  }

  *all(): Generator<Quota> {
    for (const path of this.prefixes) {
      const quota = this.read(path)
      if (quota !== null) yield quota
    }
  }

  /** The quota of this path or of its nearest ancestor with one. Null if there is none. */
  nearest(path: string): Quota | null {
    const prefix = this.deepestPrefix(path)
    return prefix === null ? null : this.read(prefix)
  }

  private read(path: string): Quota | null {
    const limitsNode = this.tree.findPath(QUOTA_PATH + path + LIMITS_NAME)
    const statsNode = this.tree.findPath(QUOTA_PATH + path + STATS_NAME)
    if (limitsNode === 0) return null
    return { path, limits: limitsOf(this.pairs(limitsNode)), usage: usageOf(statsNode === 0 ? new Map() : this.pairs(statsNode)) }
  }

  /** A node below /zookeeper/ was created. */
  nodeCreated(node: number): void {
    const path = this.tree.path(node)
    if (!path.startsWith(`${QUOTA_PATH}/`)) return
    const prefix = quotaTargetPathOf(path)
    if (prefix !== '') this.add(prefix)
    else if (path.endsWith(STATS_NAME)) this.beginCount(path.slice(QUOTA_PATH.length, -STATS_NAME.length), node)
  }

  /** A node below /zookeeper/ is about to be deleted. */
  nodeDeleted(node: number): void {
    this.longTexts.delete(node)
    const prefix = quotaTargetPathOf(this.tree.path(node))
    if (!this.prefixes.delete(prefix)) return
    this.heapBytes -= quotaHeapBytes(prefix)
    removeTrieNode(this.top, prefix)
  }

  private add(prefix: string): void {
    this.prefixes.add(prefix)
    this.heapBytes += quotaHeapBytes(prefix)
    let trieNode = this.top
    for (const name of prefix.slice(1).split('/')) {
      let next = trieNode.below.get(name)
      if (next === undefined) {
        next = new QuotaTrieNode()
        // A copy, because a slice would keep the whole path in memory after its quota is gone.
        const bytes = utf8Bytes(name)
        trieNode.below.set(utf8Read(bytes, 0, bytes.length), next)
      }
      trieNode = next
    }
    trieNode.hasQuota = true
  }

  /** Updates the usage after a node was created, deleted or resized. The node must be in the tree during the call. */
  changed(node: number, addedBytes: number, addedNodes: number): void {
    if (this.prefixes.size === 0) return
    const prefix = this.deepestPrefix(this.tree.path(node))
    if (prefix === null) return
    const stats = this.tree.findPath(QUOTA_PATH + prefix + STATS_NAME)
    if (stats === 0) return
    const count = this.counts.get(prefix)
    if (count?.isFor(stats) === true) {
      count.count += addedNodes
      count.bytes += addedBytes
      return
    }
    const usage = usageOf(this.pairs(stats))
    this.writeUsage(stats, { count: usage.count + addedNodes, bytes: usage.bytes + addedBytes })
  }

  /** Whether a proper descendant of the node has a quota. */
  hasBelow(node: number): boolean {
    if (this.prefixes.size === 0) return false
    const path = this.tree.path(node)
    let trieNode: QuotaTrieNode | undefined = this.top
    for (let start = 1; start < path.length && trieNode !== undefined;) {
      const end = nameEnd(path, start)
      trieNode = trieNode.below.get(path.slice(start, end))
      start = end + 1
    }
    return trieNode !== undefined && trieNode.below.size > 0
  }

  /**
   * Checks whether a change at this path would exceed a quota. Only applied changes count towards the usage, not pending ones.
   */
  check(path: string, addedBytes: number, addedNodes: number): QuotaCheckResult {
    if (this.prefixes.size === 0) return WITHIN_QUOTA
    const prefix = this.deepestPrefix(path)
    if (prefix === null) return WITHIN_QUOTA
    const limitsNode = this.tree.findPath(QUOTA_PATH + prefix + LIMITS_NAME)
    if (limitsNode === 0) return WITHIN_QUOTA
    const limits = limitsOf(this.pairs(limitsNode))
    const statsNode = this.tree.findPath(QUOTA_PATH + prefix + STATS_NAME)
    if (statsNode === 0 || this.counts.has(prefix)) return WITHIN_QUOTA
    const usage = usageOf(this.pairs(statsNode))
    const count =
      addedNodes === 0 ? null : excessOf(prefix, 'count', limits.count, limits.countHardLimit, usage.count + addedNodes)
    const bytes =
      addedBytes === 0 ? null : excessOf(prefix, 'bytes', limits.bytes, limits.byteHardLimit, usage.bytes + addedBytes)
    const excess = count?.isHard === true ? count : (bytes ?? count)
    if (excess === null) return WITHIN_QUOTA
    return { code: excess.isHard ? ErrorCode.QUOTA_EXCEEDED : ErrorCode.OK, excess }
  }

  /** Finds all quotas and recounts their usage. Call it after loading a snapshot. */
  rebuild(): void {
    this.prefixes.clear()
    this.heapBytes = 0
    this.top.below.clear()
    const top = this.tree.findPath(QUOTA_PATH)
    if (top === 0) return
    for (let node = nextInPreorder(this.tree.nodes, top, top); node !== 0; node = nextInPreorder(this.tree.nodes, node, top)) {
      const prefix = quotaTargetPathOf(this.tree.path(node))
      if (prefix === '') continue
      this.add(prefix)
      this.recount(prefix)
    }
  }

  private beginCount(prefix: string, stats: number): void {
    const { tree, counts } = this
    counts.get(prefix)?.close()
    counts.delete(prefix)
    const top = tree.findPath(prefix)
    // A multi may set thousands of quotas, so count the usage synchronously only for the first quota of each transaction.
    const zxid = tree.nodes.getNumber(stats, MZXID)
    const stepsMax = zxid === this.countedZxid ? 0 : tree.sliceNodes
    this.countedZxid = zxid
    const isLong = top !== 0 && tree.countDescendants(top, stepsMax) < 0
    if (!isLong) {
      this.recount(prefix)
      return
    }
    counts.set(prefix, new QuotaUsageCounter(tree, top, stats))
    this.hasNewCount = true
  }

  get isCounting(): boolean {
    return this.counts.size > 0 || this.countWaiters.length > 0
  }

  /** Calls `done` from `countSome` once no subtree's usage is being counted. */
  afterCounts(done: () => void): void {
    this.hasNewCount = false
    this.countWaiters.push(done)
  }

  /**
   * Advances the oldest usage count by `nodeCount` nodes. Do not call it from a transaction or a request: it may resume waiting clients.
   */
  countSome(nodeCount: number): void {
    const [first] = this.counts
    if (first?.[1].step(nodeCount) === true) this.endCount(...first)
    if (this.counts.size === 0) for (const done of this.countWaiters.splice(0)) done()
  }

  /** Completes all pending usage counts. Call it after log replay, during which `countSome` is not called. */
  finishCounts(): void {
    while (this.isCounting) this.countSome(Number.POSITIVE_INFINITY)
    this.hasNewCount = false
  }

  private endCount(prefix: string, count: QuotaUsageCounter): void {
    count.close()
    this.counts.delete(prefix)
    const stats = this.tree.findPath(QUOTA_PATH + prefix + STATS_NAME)
    if (count.isFor(stats)) this.writeUsage(stats, count)
  }

  private recount(prefix: string): void {
    const stats = this.tree.findPath(QUOTA_PATH + prefix + STATS_NAME)
    if (stats === 0) return
    const top = this.tree.findPath(prefix)
    let count = 0
    let bytes = 0
    for (let node = top; node !== 0; node = nextInPreorder(this.tree.nodes, node, top)) {
      count++
      bytes += this.tree.nodes.getInt(node, DATA_LENGTH)
    }
    this.writeUsage(stats, { count, bytes })
  }

  private writeUsage(stats: number, usage: QuotaUsage): void {
    this.tree.overwriteData(stats, utf8Bytes(`count=${usage.count},bytes=${usage.bytes}`))
  }

  /** The deepest path at or above `path` that has a quota. The search goes top-down and stops where the trie ends. */
  deepestPrefix(path: string): string | null {
    let trieNode: QuotaTrieNode | undefined = this.top
    let found = 0
    for (let start = 1; start < path.length;) {
      const end = nameEnd(path, start)
      trieNode = trieNode.below.get(path.slice(start, end))
      if (trieNode === undefined) break
      if (trieNode.hasQuota) found = end
      start = end + 1
    }
    return found === 0 ? null : path.slice(0, found)
  }

  private pairs(node: number): Pairs {
    const { nodes } = this.tree
    if (nodes.getInt(node, DATA_LENGTH) <= SHORT_TEXT_BYTES_MAX) return parsePairs(this.text(node))
    const mark = `${nodes.getNumber(node, MZXID)} ${nodes.getInt(node, VERSION)}`
    let parsed = this.longTexts.get(node)
    if (parsed?.mark !== mark) {
      parsed = { mark, pairs: parsePairs(this.text(node)) }
      this.longTexts.set(node, parsed)
    }
    return parsed.pairs
  }

  private text(node: number): string {
    const data = this.tree.data(node)
    return data === null ? '' : utf8Read(data, 0, data.length)
  }
}

/** The path that the limits node at `path` applies to. Empty if `path` is not that of a limits node. */
export function quotaTargetPathOf(path: string): string {
  return path.startsWith(`${QUOTA_PATH}/`) && path.endsWith(LIMITS_NAME) ? path.slice(QUOTA_PATH.length, -LIMITS_NAME.length) : ''
}

/** An estimate of the heap size of a path's quota: the path, its names and nodes in the trie, and its parsed texts. */
export function quotaHeapBytes(path: string): number {
  return 256 + 4 * path.length + 256 * path.split('/').length
}

/** A node in the trie of paths that have quotas. */
class QuotaTrieNode {
  readonly below: Map<string, QuotaTrieNode> = new Map()
  hasQuota = false
}

/** Removes a path's quota from the trie, and prunes the branch that only led to it. */
function removeTrieNode(top: QuotaTrieNode, path: string): void {
  let trieNode = top
  /** The deepest trie node on the path that must stay; `next` is the name of its child on the path. */
  let staying = top
  let next = ''
  for (let start = 1; start < path.length;) {
    const end = nameEnd(path, start)
    const name = path.slice(start, end)
    if (next === '' || trieNode.hasQuota || trieNode.below.size > 1) {
      staying = trieNode
      next = name
    }
    const below = trieNode.below.get(name)
    if (below === undefined) return
    trieNode = below
    start = end + 1
  }
  trieNode.hasQuota = false
  if (trieNode.below.size === 0) staying.below.delete(next)
}

function nameEnd(path: string, start: number): number {
  const slash = path.indexOf('/', start)
  return slash < 0 ? path.length : slash
}

function excessOf(path: string, what: 'count' | 'bytes', soft: number, hard: number, usage: number): QuotaViolation | null {
  const isHard = hard > -1
  const limit = isHard ? hard : soft
  return limit > -1 && usage > limit ? { path, what, isHard, limit, usage } : null
}

/**
 * Parses a limits node, such as `count=3,bytes=-1=;byteHardLimit=20;countHardLimit=3`. Clients write the extra "=" for
 * compatibility with old parsers. Malformed entries, which earlier releases could store, are ignored.
 */
export function parseQuotaLimitsText(text: string): QuotaLimits {
  return limitsOf(parsePairs(text))
}

function limitsOf(values: Pairs): QuotaLimits {
  return {
    count: values.get('count') ?? -1,
    bytes: values.get('bytes') ?? -1,
    countHardLimit: values.get('countHardLimit') ?? -1,
    byteHardLimit: values.get('byteHardLimit') ?? -1,
  }
}

function usageOf(values: Pairs): QuotaUsage {
  return { count: values.get('count') ?? 0, bytes: values.get('bytes') ?? 0 }
}

type Pairs = ReadonlyMap<string, number>

const KEYS = ['count', 'bytes', 'countHardLimit', 'byteHardLimit']

function parsePairs(text: string): Pairs {
  const values = new Map<string, number>()
  for (const entry of text.split(SEPARATORS)) {
    const pair = parsePair(entry)
    const key = KEYS.find((each) => each === pair?.[0])
    if (pair !== null && key !== undefined) values.set(key, pair[1])
  }
  return values
}

const SEPARATORS = /[,;]+/
/** A key and a whole number. The number may be empty, which means -1, only if more text follows a second "=". */
const PAIR = /^([^=]+)=(?:([+-]?\d+)(?:=|$)|=+[^=])/
const LONG_MAX = 2n ** 63n - 1n

/** Returns null for an entry that Apache's parser rejects. */
function parsePair(entry: string): [string, number] | null {
  const [, key, digits = '-1'] = PAIR.exec(entry) ?? []
  const value = Number(digits)
  if (key === undefined || Math.abs(value) > 2 ** 63) return null
  return Number.isSafeInteger(value) || (BigInt(digits) <= LONG_MAX && BigInt(digits) >= -LONG_MAX - 1n) ? [key, value] : null
}

/**
 * Whether a client may write this text to this path. A limits or stats node needs well-formed text and a subtree to apply to:
 * Apache's servers before 3.10 fail on any other, also as members of the same ensemble.
 */
export function isValidQuotaWrite(path: string, text: () => string): boolean {
  const name = path.slice(path.lastIndexOf('/'))
  if (!path.startsWith(`${QUOTA_PATH}/`) || (name !== LIMITS_NAME && name !== STATS_NAME)) return true
  if (path === QUOTA_PATH + name) return false
  const entries = text().split(SEPARATORS)
  while (entries.at(-1) === '') entries.pop()
  return entries.every((entry) => parsePair(entry) !== null)
}
