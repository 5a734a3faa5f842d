// Says in words what a revert does to queues, pauses, schedules and counters, whose nodes mean little to the reader of a plan.

import { decodeText } from '@tskeeper/client'
import type { PastNode } from '@tskeeper/history/past-tree'
import { baseName, childPath, parentPath } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import * as layouts from '@tskeeper/protocol/layouts'
import { isQueuePartName } from '@tskeeper/protocol/recipe-state'
import type { LiveNode } from '../subtree/node-record.ts'
import { timeText } from '../text/time-arguments.ts'
import type { RevertStep } from './revert-plan.ts'

export interface RevertEffect {
  /** Completes "This revert ...". */
  readonly text: string
  /** The paths that `--except` needs to prevent the effect. */
  readonly paths: readonly string[]
}

/** The reverted subtree at the target moment and now. */
export interface RevertedTrees {
  readonly past: ReadonlyMap<string, PastNode>
  readonly now: ReadonlyMap<string, LiveNode>
  /** False for a path of which the two maps say nothing. */
  includes(path: string): boolean
}

/** The node of a job. */
interface JobNode {
  readonly queue: string
  /** The same in all nodes that a job has in its life. */
  readonly identity: string
  readonly state: 'waiting' | 'delayed' | 'running' | 'waiting or running' | 'failed'
  /** The child of the queue that holds the node; the queue itself if it has no directories. */
  readonly part: string
}

type JobSteps = Record<'create' | 'delete' | 'set', JobNode[]>

const { CLAIMS_DIRECTORY, DEAD_LETTER_DIRECTORY, ENTRIES_DIRECTORY, FLAT_JOB, PAUSE_NODE } = layouts
const QUEUE_DIRECTORIES = [ENTRIES_DIRECTORY, CLAIMS_DIRECTORY, layouts.RECEIPTS_DIRECTORY]
/** The ephemeral child that an `AtomicCounter` has while a client that has written to it is connected. */
const WRITER_MARKER = /^_u_[\da-f-]{36}$/
/** The start of a schedule's record. */
const RECORD = /^\{"timeMs":(\d{1,15}),"nextMs":/
/** Longer data is neither a schedule's record nor a counter. */
const STATE_BYTES_MAX = 200

export interface RevertEffects {
  /** Sorted by path. */
  readonly effects: readonly RevertEffect[]
  /** The paths that `--except` needs for the queues and schedules that these steps spare, but a later plan may not. */
  readonly idlePaths: readonly string[]
}

export function revertEffects(steps: readonly RevertStep[], trees: RevertedTrees, nowMs: number): RevertEffects {
  const [shared, counters] = [new Set<string>(), new Set<string>()]
  for (const nodes of [trees.past, trees.now]) {
    for (const path of nodes.keys()) {
      if (!isQueuePartName(baseName(path))) shared.add(parentPath(path))
      if (WRITER_MARKER.test(baseName(path))) counters.add(parentPath(path))
    }
  }
  /** Whether the node holds nothing but a queue, so that all of it can be left out. */
  const isOnlyQueue = (path: string): boolean =>
    trees.includes(path) && !shared.has(path) && !trees.past.get(path)?.data?.length && !trees.now.get(path)?.data?.length
  const effects: RevertEffect[] = []
  const queues = new Map<string, JobSteps>()
  for (const step of steps) {
    if (step.type === 'set-acl') continue
    const job = jobNodeAt(step.path, trees, nowMs)
    if (job !== null) {
      const own = queues.get(job.queue) ?? { create: [], delete: [], set: [] }
      queues.set(job.queue, own)
      own[step.type].push(job)
      continue
    }
    const text = pauseText(step, trees, shared) ?? scheduleText(step) ?? (counters.has(step.path) ? counterText(step) : null)
    const isInQueue = baseName(step.path) === PAUSE_NODE && isOnlyQueue(parentPath(step.path))
    if (text !== null) effects.push({ text, paths: [isInQueue ? parentPath(step.path) : step.path] })
  }
  for (const [queue, jobs] of queues) {
    const parts = new Set(Object.values(jobs).flatMap((nodes) => nodes.map(({ part }) => part)))
    const seesFailures = trees.includes(childPath(queue, DEAD_LETTER_DIRECTORY))
    const seesEntries = trees.includes(childPath(queue, ENTRIES_DIRECTORY))
    effects.push({ text: jobsText(queue, jobs, seesEntries, seesFailures), paths: isOnlyQueue(queue) ? [queue] : [...parts] })
  }
  const idlePaths = [...trees.now].flatMap(([path, { data }]) => {
    if (baseName(path) === 'record') return RECORD.test(shortTextOf(data)) ? path : []
    if (baseName(path) !== ENTRIES_DIRECTORY && baseName(path) !== DEAD_LETTER_DIRECTORY) return []
    const queue = parentPath(path)
    const isInUse = [CLAIMS_DIRECTORY, layouts.RECEIPTS_DIRECTORY].some((name) => trees.now.has(childPath(queue, name)))
    if (!isInUse || baseName(queue) === DEAD_LETTER_DIRECTORY) return []
    return isOnlyQueue(queue) ? queue : path
  })
  return { effects: effects.sort((left, right) => compareText(left.paths[0] ?? '', right.paths[0] ?? '')), idlePaths }
}

function compareText(left: string, right: string): number {
  return Number(left > right) - Number(left < right)
}

function hasQueueDirectory(path: string, { past, now }: RevertedTrees): boolean {
  return QUEUE_DIRECTORIES.some((name) => past.has(childPath(path, name)) || now.has(childPath(path, name)))
}

function jobNodeAt(path: string, trees: RevertedTrees, nowMs: number): JobNode | null {
  const [name, directory] = [baseName(path), parentPath(path)]
  const entry = baseName(directory) === ENTRIES_DIRECTORY ? layouts.parseEntryName(name) : null
  if (entry === null) return FLAT_JOB.test(name) ? { queue: directory, identity: name, state: 'waiting', part: directory } : null
  const [queue, formerName] = [parentPath(directory), layouts.nameBeforeFailure(entry)]
  const identity = formerName ?? entry.firstName
  // An ordinary queue may be called `failed`, too.
  if (baseName(queue) === DEAD_LETTER_DIRECTORY && (formerName !== null || hasQueueDirectory(parentPath(queue), trees)))
    return { queue: parentPath(queue), identity, state: 'failed', part: queue }
  const claim = childPath(queue, `${CLAIMS_DIRECTORY}/${name}`)
  const due = trees.now.has(claim) ? 'running' : trees.includes(claim) ? 'waiting' : 'waiting or running'
  return { queue, identity, state: layouts.dueMs(entry, true) > nowMs ? 'delayed' : due, part: directory }
}

function jobsText(queue: string, jobs: JobSteps, seesEntries: boolean, seesFailures: boolean): string {
  // A retry or a failure renames a job's node. Undoing that deletes one node and creates another, but loses no job.
  const deleted = new Map(jobs.delete.map((job) => [job.identity, job]))
  const counts = new Map<string, number>()
  const count = (phrase: string): void => void counts.set(phrase, (counts.get(phrase) ?? 0) + 1)
  for (const { identity, state } of jobs.create) {
    const present = deleted.get(identity)?.state
    deleted.delete(identity)
    if (present === undefined && state === 'failed')
      count(`brings back # failed @ that had been discarded${seesEntries ? ' or rerun' : ' or requeued'}`)
    else if (present === undefined) count(`brings back # finished${seesFailures ? '' : ' or failed'} @`)
    else if (present === 'failed' && state !== 'failed') count('requeues # failed @')
    else if (present !== 'failed' && state === 'failed') count('moves # requeued @ back to failed')
    else count('resets the attempts of # retried @')
  }
  for (const _ of jobs.set) count('changes the payload of # @')
  const others = [...counts].sort(([left], [right]) => compareText(left, right))
  counts.clear()
  for (const { state } of deleted.values()) count(state)
  const states = ['waiting', 'waiting or running', 'delayed', 'running', 'failed'].filter((state) => counts.has(state))
  const deletion = `deletes ${listText(states.map((state) => `${counts.get(state)} ${state}`))} @`
  const clauses = [...(deleted.size === 0 ? [] : [[deletion, deleted.size] as const]), ...others].map(
    ([phrase, number], index) => {
      const noun = `${index === 0 ? 'job' : 'one'}${number === 1 ? '' : 's'}${index === 0 ? ` of ${shownText(queue)}` : ''}`
      return phrase.replace('#', String(number)).replace('@', () => noun)
    },
  )
  return clauses.length === 1 ? clauses.join() : `${clauses.slice(0, -1).join(', ')}, and ${clauses.at(-1)}`
}

function listText(items: readonly string[]): string {
  return items.length < 2 ? items.join() : `${items.slice(0, -1).join(', ')} and ${items.at(-1)}`
}

/** `shared` are the nodes with children that no queue has. */
function pauseText(step: RevertStep, trees: RevertedTrees, shared: ReadonlySet<string>): string | null {
  if (baseName(step.path) !== PAUSE_NODE || (step.type !== 'create' && step.type !== 'delete')) return null
  const queue = parentPath(step.path)
  const isQueue = hasQueueDirectory(queue, trees) || hasQueueDirectory(childPath(queue, DEAD_LETTER_DIRECTORY), trees)
  // The servers delete the directories of an empty queue. Its pause then looks like any other empty node of that name.
  if (!isQueue && (shared.has(queue) || (step.type === 'create' ? step.past : step.now).data?.length)) return null
  const verb = step.type === 'create' ? 'pauses' : 'resumes'
  return isQueue ? `${verb} the queue ${shownText(queue)}` : `${verb} ${shownText(queue)}, if that is a queue`
}

/** The short data of a step's node as text, now and after the step. Empty if the node is missing. */
function statesOf(step: RevertStep): [now: string, then: string] {
  return [step.type === 'create' ? '' : shortTextOf(step.now.data), step.type === 'delete' ? '' : shortTextOf(step.past.data)]
}

function shortTextOf(data: Uint8Array | null): string {
  return data === null || data.length > STATE_BYTES_MAX ? '' : decodeText(data)
}

function scheduleText(step: RevertStep): string | null {
  if (baseName(step.path) !== 'record') return null
  const [now, then] = statesOf(step).map((text) => RECORD.exec(text)?.[1])
  const schedule = `the schedule ${shownText(parentPath(step.path))}`
  if (then === undefined)
    return now === undefined ? null : `erases the record of ${schedule}, so it forgets which jobs have run and which are overdue`
  const time = timeText(Number(then))
  if (now === undefined || Number(then) < Number(now))
    return `sets ${schedule} back to ${time}, so the jobs of the periods since then may run again`
  return then === now
    ? `changes the next period of ${schedule}`
    : `sets ${schedule} forward to ${time}, so the jobs of the periods until then do not run`
}

function counterText(step: RevertStep): string | null {
  const [now, then] = statesOf(step).map((text) => (/^-?\d+$/.test(text) ? BigInt(text) : undefined))
  if (now === undefined || then === undefined || then >= now) return null
  return `sets the counter ${shownText(step.path)} back from ${now} to ${then}, so its numbers may repeat`
}
