// Says in words what a revert does to queues, pauses, schedules and counters, whose nodes mean little to the reader of a plan.

import { baseName } from '@tskeeper/protocol'
import { shellQuote, shownText } from '@tskeeper/protocol/basics'
import { dueMs, PAUSE_NODE } from '@tskeeper/protocol/layouts'
import { truncatedPathList } from '../subtree/subtree-diff.ts'
import { timeText } from '../text/time-arguments.ts'
import { claimOf, type JobNode, jobNodeAt, type Recipe, type RevertedTrees, stateNumberOf } from './recipe-nodes.ts'
import type { RevertStep } from './revert-plan.ts'
import type { LeftOutRecipe, SparedRecipes } from './spare-recipes.ts'

const STATES = ['waiting', 'waiting or running', 'delayed', 'running', 'failed'] as const

interface Job {
  readonly identity: string
  readonly state: (typeof STATES)[number]
}

type JobSteps = Record<'create' | 'delete' | 'set', Job[]>

/** The number of sentences in a plan. One more line names the other recipes. */
const EFFECTS_MAX = 10

export function effectsText(steps: readonly RevertStep[], found: SparedRecipes, nowMs: number): string {
  const effects: { readonly path: string; readonly text: string }[] = []
  const queues = new Map<string, JobSteps>()
  for (const step of steps) {
    const [recipe, job] = [found.recipes.get(step.path), jobNodeAt(step.path, found.trees)]
    if (step.type === 'set-acl') continue
    if (job !== null) {
      const own = queues.get(job.queue) ?? { create: [], delete: [], set: [] }
      queues.set(job.queue, own)
      own[step.type].push({ identity: job.identity, state: stateOf(step.path, job, found.trees, nowMs) })
      continue
    }
    if (recipe === undefined) continue
    const text = { queue: pauseText, schedule: scheduleText, counter: counterText }[recipe.kind](step, recipe)
    if (text !== null) effects.push({ path: recipe.path, text })
  }
  for (const [path, jobs] of queues) effects.push({ path, text: jobsText(path, jobs, found) })
  effects.sort((left, right) => compareText(left.path, right.path))
  const lines = effects.slice(0, EFFECTS_MAX).map(({ text }) => `This revert ${text}.\n`)
  const others = [...new Set(effects.slice(EFFECTS_MAX).map(({ path }) => path))]
  if (others.length === 0) return lines.join('')
  const deletedCount = [...queues.values()].reduce((sum, jobs) => sum + lostJobs(jobs).length, 0)
  return `${lines.join('')}It also changes ${truncatedPathList(others)}. Jobs that it deletes in all: ${deletedCount}.\n`
}

/** `--include` is relative to `chroot`, which is `/` if there is none. */
export function leftOutText(leftOut: readonly LeftOutRecipe[], chroot: string): string {
  const damaged = leftOut.filter(({ deletedJobCount }) => deletedJobCount > 0)
  const example = (damaged[0] ?? leftOut[0])?.path
  if (example === undefined) return ''
  const groups = [
    ['Queues left out, so that no job is lost or repeated', leftOut.filter(({ kind }) => kind === 'queue')],
    ['Schedules left out, so that no period runs twice', leftOut.filter(({ kind }) => kind === 'schedule')],
    ['Counters left out, so that no number repeats', leftOut.filter(({ kind }) => kind === 'counter')],
    ['Unfinished jobs were deleted from these queues, and do not come back', damaged],
  ] as const
  const lines = groups.flatMap(([title, group]) =>
    group.length === 0 ? [] : `${title}: ${truncatedPathList(group.map(({ path }) => path))}\n`,
  )
  return `${lines.join('')}To revert one of them too, add --include ${shellQuote(chroot === '/' ? example : example.slice(chroot.length))}\n`
}

function compareText(left: string, right: string): number {
  return Number(left > right) - Number(left < right)
}

function stateOf(path: string, { entry, isFailed }: JobNode, trees: RevertedTrees, nowMs: number): Job['state'] {
  if (entry === null) return 'waiting'
  if (isFailed) return 'failed'
  if (dueMs(entry, true) > nowMs) return 'delayed'
  return trees.now.has(claimOf(path)) ? 'running' : trees.includes(claimOf(path)) ? 'waiting' : 'waiting or running'
}

/** A retry or a failure renames a job's node. Undoing that deletes one node and creates another, but loses no job. */
function lostJobs(jobs: JobSteps): Job[] {
  const created = new Set(jobs.create.map(({ identity }) => identity))
  return jobs.delete.filter(({ identity }) => !created.has(identity))
}

function jobsText(queue: string, jobs: JobSteps, { history }: SparedRecipes): string {
  const presentStates = new Map(jobs.delete.map(({ identity, state }) => [identity, state]))
  const counts = new Map<string, number>()
  const count = (phrase: string): void => void counts.set(phrase, (counts.get(phrase) ?? 0) + 1)
  for (const { identity, state } of jobs.create) {
    const [present, ending] = [presentStates.get(identity), history.endings.get(identity)]
    if (present === undefined && ending === undefined) count('brings back # @ that may have run or been deleted')
    else if (present === undefined && ending === 'deleted') count('brings back # deleted @')
    else if (present === undefined)
      count(`brings back # ${state === 'failed' ? 'failed @ that had been discarded or rerun' : 'finished or cancelled @'}`)
    else if (present === 'failed' && state !== 'failed') count('requeues # failed @')
    else if (present !== 'failed' && state === 'failed') count('moves # requeued @ back to failed')
    else count('resets the attempts of # retried @')
  }
  for (const _ of jobs.set) count('changes the payload of # @')
  const others = [...counts].sort(([left], [right]) => compareText(left, right))
  counts.clear()
  const lost = lostJobs(jobs)
  for (const { state } of lost) count(state)
  const deletion = `deletes ${listText(STATES.filter((state) => counts.has(state)).map((state) => `${counts.get(state)} ${state}`))} @`
  const clauses = [...(lost.length === 0 ? [] : [[deletion, lost.length] as const]), ...others].map(([phrase, number], index) => {
    const noun = `${index === 0 ? 'job' : 'one'}${number === 1 ? '' : 's'}${index === 0 ? ` of ${shownText(queue)}` : ''}`
    return phrase.replace('#', String(number)).replace('@', () => noun)
  })
  return clauses.length === 1 ? clauses.join() : `${clauses.slice(0, -1).join(', ')}, and ${clauses.at(-1)}`
}

function listText(items: readonly string[]): string {
  return items.length < 2 ? items.join() : `${items.slice(0, -1).join(', ')} and ${items.at(-1)}`
}

function pauseText({ type, path }: RevertStep, queue: Recipe): string | null {
  if (baseName(path) !== PAUSE_NODE || type === 'set') return null
  return `${type === 'create' ? 'pauses' : 'resumes'} the queue ${shownText(queue.path)}`
}

/** The number in a step's node, now and after the step. Null if the node is missing or has other data. */
function numbersOf(step: RevertStep, { kind }: Recipe): [now: bigint | null, then: bigint | null] {
  return [
    step.type === 'create' ? null : stateNumberOf(kind, step.now.data),
    step.type === 'delete' ? null : stateNumberOf(kind, step.past.data),
  ]
}

function scheduleText(step: RevertStep, recipe: Recipe): string | null {
  const [now, then] = numbersOf(step, recipe)
  const schedule = `the schedule ${shownText(recipe.path)}`
  if (then === null) return `erases the record of ${schedule}, so it forgets which jobs have run and which are overdue`
  const time = timeText(Number(then))
  if (now === null) return `brings back ${schedule}, whose periods after ${time} count as not run`
  if (then < now) return `sets ${schedule} back to ${time}, so the jobs of the periods since then may run again`
  return then === now
    ? `changes the next period of ${schedule}`
    : `sets ${schedule} forward to ${time}, so the jobs of the periods until then do not run`
}

function counterText(step: RevertStep, recipe: Recipe): string | null {
  const [now, then] = numbersOf(step, recipe)
  const counter = `the counter ${shownText(recipe.path)}`
  if (then === null) return `erases ${counter}, so its numbers may repeat`
  if (now === null) return `brings back ${counter} at ${then}`
  return then < now ? `sets ${counter} back from ${now} to ${then}, so its numbers may repeat` : null
}
