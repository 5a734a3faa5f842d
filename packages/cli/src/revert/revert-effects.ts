// Says in words what a revert does to queues, pauses, schedules and counters, whose nodes mean little to the reader of a plan.

import { decodeText } from '@tskeeper/client'
import { baseName, parentPath } from '@tskeeper/protocol'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { dueMs, LIMITS_NODE, PAUSE_NODE, parsePauseDuration, pauseRestMs, TIMED_PAUSE_NODE } from '@tskeeper/protocol/layouts'
import { truncatedPathList } from '../subtree/subtree-diff.ts'
import { pluralize } from '../text/pluralize.ts'
import { timeText } from '../text/time-arguments.ts'
import { returningJobs } from './moved-jobs.ts'
import { claimOf, type JobNode, jobNodeAt, type Recipe, type RevertedTrees, stateNumberOf } from './recipe-nodes.ts'
import type { RevertStep } from './revert-plan.ts'
import { commonAncestor, isAtOrBelow, optionArgument } from './revert-scope.ts'
import type { SparedRecipes } from './spare-recipes.ts'

const STATES = ['waiting', 'waiting or running', 'delayed', 'running', 'failed'] as const

interface Job {
  readonly identity: string
  readonly state: (typeof STATES)[number]
}

type JobSteps = Record<'create' | 'delete' | 'set', Job[]>

/** The number of sentences in a plan. One more line names the other recipes. */
const EFFECTS_MAX = 10
/** The number of `--include` options in one piece of advice. For more directories, it names their common ancestor. */
const INCLUSIONS_MAX = 10

export function effectsText(steps: readonly RevertStep[], found: SparedRecipes, nowMs: number): string {
  const effects: { readonly path: string; readonly text: string }[] = []
  const queues = new Map<string, JobSteps>()
  for (const step of steps) {
    const recipe = found.recipes.get(step.path)
    const job = jobNodeAt(step.path, found.trees)
    if (step.type === 'set-acl') continue
    if (job !== null) {
      const own = queues.getOrInsertComputed(job.queue, () => ({ create: [], delete: [], set: [] }))
      own[step.type].push({
        identity: job.identity,
        state: stateOf(step.path, job, found.trees, nowMs),
      })
      continue
    }
    if (recipe === undefined) continue
    const text = { queue: settingText, schedule: scheduleText, counter: counterText }[recipe.kind](step, recipe, nowMs)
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

/** Says what a revert leaves out or cannot bring back. Options are relative to `chroot`, which is `/` if there is none. */
export function adviceText(found: SparedRecipes, chroot: string): string {
  const { leftOut, sequential, displaced, replaced, uncertain, laterLosses, recipes } = found
  const argument = (path: string): string => optionArgument(path, chroot)
  const lines: string[] = []
  const list = (title: string, items: readonly { readonly path: string }[]): void => {
    if (items.length > 0) lines.push(`${title}: ${truncatedPathList([...new Set(items.map(({ path }) => path))])}`)
  }
  const titles = {
    queue: 'Queues not rolled back, so that new jobs stay and finished ones do not return',
    schedule: 'Schedules left out, so that no period runs twice',
    counter: 'Counters left out, so that no number repeats',
  }
  for (const [kind, title] of Object.entries(titles))
    list(
      title,
      leftOut.filter((recipe) => recipe.kind === kind),
    )
  if (leftOut[0] !== undefined) lines.push(`To revert one of them too, add --include ${argument(leftOut[0].path)}`)
  const queues = uncertain.map((path) => recipes.get(path) ?? { path })
  list(`Left out ${pluralize(queues.length, 'job')} that may have run or been deleted, in`, queues)
  lines.push(...inclusionAdvice("To bring back these queues' jobs, and delete their newer ones", queues, leftOut, chroot))
  list(
    'Deleted jobs that do not return, since new jobs have their names (read them with get --at)',
    displaced.map((path) => ({ path })),
  )
  list(
    'Deleted jobs that were moved or put again with their keys do not return to',
    replaced.map((path) => recipes.get(path) ?? { path }),
  )
  list('Jobs, counters or schedules created after that moment were deleted, and do not return', laterLosses)
  if (laterLosses[0] !== undefined)
    lines.push(
      `To bring them back, revert with --to ${hexText(laterLosses[0].zxid)}, just before the deletion, and then to this moment`,
    )
  const sumOf = (field: 'newCount' | 'goneCount'): number => sequential.reduce((sum, directory) => sum + directory[field], 0)
  list(`Left out sequential nodes, which may be jobs (${sumOf('newCount')} new, ${sumOf('goneCount')} gone), in`, sequential)
  lines.push(...inclusionAdvice('To delete the new ones and bring back the others', sequential, leftOut, chroot))
  const returning = [...new Set(returningJobs(found).map((path) => recipes.get(path)?.path ?? parentPath(path)))]
  if (returning.length > 0) {
    lines.push(
      `Sequential nodes come back, and would be doubled if they were moved elsewhere, in: ${truncatedPathList(returning)}`,
    )
  }
  return lines.map((line) => `${line}\n`).join('')
}

/** Covers all of the directories. A job may have been moved between them, and to include only one would lose or double it. */
function inclusionAdvice(
  purpose: string,
  directories: readonly { readonly path: string }[],
  leftOut: readonly Recipe[],
  chroot: string,
): string[] {
  const paths = [...new Set(directories.map(({ path }) => path))]
  if (paths.length === 0) return []
  const tops = paths.length > INCLUSIONS_MAX ? [commonAncestor(paths)] : paths
  const options = tops.map((path) => `--include ${optionArgument(path, chroot)}`)
  const lines = [`${purpose}, add ${options.join(' ')}`]
  const others = leftOut.filter(({ path }) => !paths.includes(path) && tops.some((top) => isAtOrBelow(path, top)))
  if (others.length > 0) {
    const list = truncatedPathList(others.map(({ path }) => path))
    lines.push(`That also reverts these queues, schedules and counters, unless you name them with --except: ${list}`)
  }
  return lines
}

function compareText(left: string, right: string): number {
  return Number(left > right) - Number(left < right)
}

function stateOf(path: string, { name, isFailed }: JobNode, trees: RevertedTrees, nowMs: number): Job['state'] {
  if (isFailed) return 'failed'
  if (dueMs(name, true) > nowMs) return 'delayed'
  if (trees.now.has(claimOf(path))) return 'running'
  return trees.includes(claimOf(path)) ? 'waiting' : 'waiting or running'
}

/** A retry or a failure renames a job's node. Undoing that deletes one node and creates another, but loses no job. */
function lostJobs(jobs: JobSteps): Job[] {
  const created = new Set(jobs.create.map(({ identity }) => identity))
  return jobs.delete.filter(({ identity }) => !created.has(identity))
}

/** In a phrase, `#` stands for the number of jobs, and `@` for the noun. */
function jobsText(queue: string, jobs: JobSteps, { history }: SparedRecipes): string {
  const presentStates = new Map(jobs.delete.map(({ identity, state }) => [identity, state]))
  const phrases = [
    ...jobs.create.map(({ identity, state }) => returnPhrase(state, presentStates.get(identity), history.endings.get(identity))),
    ...jobs.set.map(() => 'changes the payload of # @'),
  ]
  const groups = Map.groupBy(phrases, (phrase) => phrase)
  const counted = Array.from(groups, ([phrase, { length }]) => ({ phrase, count: length }))
  counted.sort((left, right) => compareText(left.phrase, right.phrase))
  const lost = lostJobs(jobs)
  if (lost.length > 0) counted.unshift({ phrase: deletionPhrase(lost), count: lost.length })
  const clauses = counted.map(({ phrase, count }, index) => {
    const plural = count === 1 ? '' : 's'
    const noun = index === 0 ? `job${plural} of ${shownText(queue)}` : `one${plural}`
    return phrase.replace('#', String(count)).replace('@', () => noun)
  })
  return clauses.length === 1 ? clauses.join() : `${clauses.slice(0, -1).join(', ')}, and ${clauses.at(-1)}`
}

/** What it means to create a job's past node. `present` is the state of the job's present node, which the revert deletes. */
function returnPhrase(past: Job['state'], present: Job['state'] | undefined, ending: 'finished' | 'deleted' | undefined): string {
  if (present === undefined) {
    if (ending === undefined) return 'brings back # @ that may have run or been deleted'
    if (ending === 'deleted') return 'brings back # deleted @'
    return past === 'failed' ? 'brings back # failed @ that had been discarded or rerun' : 'brings back # finished or cancelled @'
  }
  if (present === 'failed' && past !== 'failed') return 'requeues # failed @'
  if (present !== 'failed' && past === 'failed') return 'moves # requeued @ back to failed'
  return 'resets the attempts of # retried @'
}

function deletionPhrase(lost: readonly Job[]): string {
  const byState = Map.groupBy(lost, ({ state }) => state)
  const counts = STATES.filter((state) => byState.has(state)).map((state) => `${byState.get(state)?.length} ${state}`)
  return `deletes ${listText(counts)} @`
}

function listText(items: readonly string[]): string {
  return items.length < 2 ? items.join() : `${items.slice(0, -1).join(', ')} and ${items.at(-1)}`
}

function settingText(step: RevertStep, queue: Recipe, nowMs: number): string | null {
  const { type, path } = step
  if (step.type === 'delete' && baseName(path) === TIMED_PAUSE_NODE) {
    const durationMs = parsePauseDuration(decodeText(step.now.data ?? new Uint8Array(0)))
    return pauseRestMs(durationMs, step.now.stat.ctime, nowMs) > 0
      ? `ends the timed pause of the queue ${shownText(queue.path)}`
      : null
  }
  if (baseName(path) === LIMITS_NODE) {
    const verb = { create: 'brings back', set: 'changes', 'set-acl': 'changes', delete: 'removes' }[type]
    return `${verb} the limits of the queue ${shownText(queue.path)}`
  }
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
