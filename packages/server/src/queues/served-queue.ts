// One queue that this member's clients use, or for which it prepares writes. Its index follows the applied tree exactly.

import { type ByteArea, byteAreaOf, type DataTree, NodeField, TreeWalk } from '@tskeeper/core'
import {
  ADMISSIONS_NODE,
  CLAIMS_DIRECTORY,
  claimCountOf,
  ENTRIES_DIRECTORY,
  GROUPS_DIRECTORY,
  groupPrefixOf,
  LIMITS_NODE,
  PAUSE_NODE,
  parseLimits,
  parsePauseDuration,
  TIMED_PAUSE_NODE,
} from '@tskeeper/protocol/layouts'
import { JobIndex, type JobNode, type KnownQueue, type QueueSettings } from '@tskeeper/protocol/queues'
import { ByteWriter, utf8Bytes, utf8Read, validatePath } from '@tskeeper/protocol/server'

/** The most jobs of the index that a request looks at. */
export const SCAN_MAX = 4096
/** Indexing a name takes about as long as visiting this many nodes. */
const NAME_COST = 16
/** Limits are short. A longer node is invalid, and not worth parsing for each claim. */
const SETTING_BYTES_MAX = 4096

/** The applied tree, or the leader's pending view. */
export interface NodeFinder {
  findNode(path: DataView, start: number, length: number): number
}

export type Directory = 'queue' | 'entries' | 'claims' | 'groups'

/** Large enough that writing a job's usual path need not measure it first. */
const scratch = new ByteWriter(2048)

export class ServedQueue implements NodeFinder {
  readonly index: JobIndex
  /** Clients cannot know it, because it comes from the tree's own seed. */
  readonly hashSeed: number
  readonly tree: DataTree
  readonly paths: Readonly<Record<Directory, string>>
  /** Each path with a final slash. */
  readonly prefixes: Readonly<Record<Directory, ByteArea>>

  /** `entries` is the path of the directory of jobs. */
  constructor(tree: DataTree, entries: string, nowMs: () => number) {
    const queue = entries.slice(0, -ENTRIES_DIRECTORY.length - 1)
    const claims = claimsPathOf(entries)
    const groups = `${queue}/${GROUPS_DIRECTORY}`
    const prefixOf = (path: string): ByteArea => byteAreaOf(utf8Bytes(`${path}/`))
    this.tree = tree
    this.paths = { queue, entries, claims, groups }
    this.prefixes = { queue: prefixOf(queue), entries: prefixOf(entries), claims: prefixOf(claims), groups: prefixOf(groups) }
    this.hashSeed = tree.hashOf(this.prefixes.entries.view, 0, this.prefixes.entries.bytes.length)
    this.index = new JobIndex((node) => this.nameOf('entries', node), this.hashSeed, nowMs)
  }

  /** Fills the index from the tree. The caller reports each child that comes, goes or is renumbered, also between the steps. */
  *build(): Generator<undefined, void> {
    const namesPerStep = Math.ceil(this.tree.sliceNodes / NAME_COST)
    const jobs = this.childrenOf('entries').map((node) => this.jobNodeOf(node))
    yield* this.index.load(jobs, namesPerStep)
    let count = 0
    for (const claim of this.childrenOf('claims')) {
      this.setClaim(claim, true)
      count += 1
      if (count % namesPerStep === 0) yield
    }
  }

  childAdded(directory: Directory, node: number): void {
    if (directory === 'claims') this.setClaim(node, true)
    if (directory !== 'entries') return
    const job = this.jobNodeOf(node)
    // A claim can be older than its job's node.
    this.index.add(job, this.find(this, 'claims', job.name) !== 0)
  }

  childRemoved(directory: Directory, node: number): void {
    if (directory === 'claims') this.setClaim(node, false)
    if (directory === 'entries') this.index.delete(node)
  }

  private setClaim(claim: number, isClaimed: boolean): void {
    const job = this.find(this, 'entries', this.nameOf('claims', claim))
    if (job !== 0) this.index.setClaim(job, isClaimed)
  }

  private jobNodeOf(node: number): JobNode {
    return { node, name: this.nameOf('entries', node), ctimeMs: this.tree.nodes.getNumber(node, NodeField.CTIME) }
  }

  /** The tree may change before the next child is asked for. Children that are added meanwhile are left out. */
  private *childrenOf(directory: Directory): Generator<number, undefined> {
    const top = this.tree.findPath(this.paths[directory])
    if (top === 0) return
    const walk = new TreeWalk(this.tree, top)
    try {
      walk.advance()
      while (walk.next !== 0) {
        const child = walk.next
        walk.skipSubtree()
        yield child
      }
    } finally {
      walk.close()
    }
  }

  findNode(path: DataView, start: number, length: number): number {
    return this.tree.find(path, start, length)
  }

  /** A child of one of the directories, or 0. */
  find(finder: NodeFinder, directory: Directory, name: string): number {
    const { bytes } = this.prefixes[directory]
    // The prefix overwrites the name's length, so that no string is joined.
    scratch.reset()
    scratch.ensure(bytes.length + 4)
    scratch.position = bytes.length
    scratch.writeString(name)
    scratch.bytes.set(bytes, 4)
    return finder.findNode(scratch.view, 4, scratch.position - 4)
  }

  /** The name of a child of the directory. */
  nameOf(directory: Directory, node: number): string {
    scratch.reset()
    this.tree.nodes.writeName(node, this.prefixes[directory].bytes.length, scratch)
    return utf8Read(scratch.bytes, 4, scratch.position)
  }

  /** The queue as `chooseJobs` needs it. */
  known(finder: NodeFinder, newer?: KnownQueue['newer']): KnownQueue {
    const { nodes } = this.tree
    const interruptionsOf: KnownQueue['interruptionsOf'] = ({ name }) => {
      const node = this.find(finder, 'entries', name)
      return claimCountOf({ cversion: nodes.getInt(node, NodeField.CVERSION), aversion: nodes.getInt(node, NodeField.AVERSION) })
    }
    const isGroupTaken: KnownQueue['isGroupTaken'] = ({ name }) => this.find(finder, 'groups', groupPrefixOf(name) ?? '') !== 0
    return { index: this.index, scanMax: SCAN_MAX, interruptionsOf, isGroupTaken, ...(newer && { newer }) }
  }

  /** Reads the pauses and the limits, whoever may read them. Invalid limits count as a pause. The data comes from the applied tree. */
  settings(finder: NodeFinder, nowMs: number): QueueSettings {
    const { nodes } = this.tree
    const dataOf = (node: number): Uint8Array =>
      (nodes.getInt(node, NodeField.DATA_LENGTH) <= SETTING_BYTES_MAX && this.tree.data(node)) || new Uint8Array(0)
    const textOf = (node: number): string => ((data) => utf8Read(data, 0, data.length))(dataOf(node))
    const stored = this.find(this, 'queue', LIMITS_NODE)
    const timed = this.find(this, 'queue', TIMED_PAUSE_NODE)
    const limits = stored === 0 ? null : parseLimits(textOf(stored))
    const claims = limits === null ? 0 : this.find(finder, 'queue', CLAIMS_DIRECTORY)
    const log = limits === null ? 0 : this.find(this, 'queue', ADMISSIONS_NODE)
    const hasInvalidLimits = stored !== 0 && limits === null
    return {
      isPaused: hasInvalidLimits || this.find(finder, 'queue', PAUSE_NODE) !== 0,
      timedPause:
        timed === 0
          ? undefined
          : { durationMs: parsePauseDuration(textOf(timed)), ctimeMs: nodes.getNumber(timed, NodeField.CTIME) },
      limits,
      claimCount: claims === 0 ? 0 : nodes.getInt(claims, NodeField.CHILD_COUNT),
      log: log === 0 ? null : { data: dataOf(log), mtimeMs: nodes.getNumber(log, NodeField.MTIME) },
      nowMs,
    }
  }
}

/** Whether a path can be a queue's directory of jobs. */
export function isEntriesPath(path: string): boolean {
  return path.endsWith(`/${ENTRIES_DIRECTORY}`) && path.lastIndexOf('/') > 0 && validatePath(path) === null
}

export function claimsPathOf(entries: string): string {
  return `${entries.slice(0, -ENTRIES_DIRECTORY.length)}${CLAIMS_DIRECTORY}`
}
