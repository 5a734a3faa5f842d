// Encodes everything needed to replay a run in the URL fragment. Links are untrusted input, so each value is validated.

import { masterWorkerLesson, sessionsLesson, watchesLesson } from './lessons/client-lessons.ts'
import type { Lesson } from './lessons/lesson.ts'
import { electionLesson, failoverLesson, observersLesson, quorumLesson, writeLesson } from './lessons/server-lessons.ts'
import { parseCommand } from './run/commands.ts'
import { VIRTUAL_TIME_MAX_MS } from './run/playground-run.ts'
import type { SandboxSetup, TimedSandboxAction } from './run/sandbox.ts'

export const LESSONS: readonly Lesson[] = [
  electionLesson,
  writeLesson,
  quorumLesson,
  sessionsLesson,
  watchesLesson,
  masterWorkerLesson,
  failoverLesson,
  observersLesson,
]
export const PERMALINK_LENGTH_MAX = 8000
export const PERMALINK_ACTIONS_MAX = 200
export const SEED_MAX: number = 2 ** 48
const MESSAGE_ID_MAX = 999_999_999

/** What the visitor has chosen to look at. It does not affect the run. */
export interface Selection {
  /** The letter of the client whose commands are shown. */
  readonly client: string
  /** The message whose details are open. */
  readonly messageId: number | null
  readonly hasHeartbeats: boolean
}

export interface Permalink extends Selection {
  /** A lesson's id, `free` or `simulator`. */
  readonly view: string
  readonly seed: number
  /** The size of the ensemble in free play. */
  readonly voters: number
  readonly observers: number
  readonly actions: readonly TimedSandboxAction[]
  readonly atMs: number
}

export const DEFAULT_PERMALINK: Permalink = {
  view: 'election',
  seed: 1,
  voters: 3,
  observers: 0,
  actions: [],
  atMs: 0,
  client: 'A',
  messageId: null,
  hasHeartbeats: false,
}

export function lessonOfPermalink({ view, voters, observers }: Permalink): Pick<Lesson, 'setup' | 'steps'> {
  return LESSONS.find(({ id }) => id === view) ?? { setup: { voters, observers, homes: [1, voters + observers, 2] }, steps: [] }
}

export function formatPermalink(link: Permalink): string {
  const { view, seed, voters, observers, actions, atMs, client, messageId, hasHeartbeats } = link
  const values = new URLSearchParams({ view, seed: String(seed) })
  if (view === 'free') for (const [name, value] of Object.entries({ voters, observers })) values.set(name, String(value))
  if (atMs > 0) values.set('at', String(atMs))
  if (client !== DEFAULT_PERMALINK.client) values.set('client', client)
  if (messageId !== null) values.set('message', String(messageId))
  if (hasHeartbeats) values.set('heartbeats', '1')
  if (actions.length > 0) values.set('do', JSON.stringify(actions))
  return `#${values}`
}

/** Throws an error for the visitor if the link is not valid. */
export function parsePermalink(text: string): Permalink {
  if (text.length > PERMALINK_LENGTH_MAX)
    throw new Error(`A link may have ${PERMALINK_LENGTH_MAX} characters, not ${text.length}.`)
  const values = new URLSearchParams(text.replace(/^#/, ''))
  const view = values.get('view') ?? DEFAULT_PERMALINK.view
  const views = [...LESSONS.map(({ id }) => id), 'free', 'simulator']
  if (!views.includes(view)) throw new Error(`There is no view "${view.slice(0, 60)}". Use ${views.join(', ')}.`)
  const numberOf = (name: string, min: number, max: number, fallback: number): number => {
    const given = values.get(name) ?? String(fallback)
    const value = given === '' ? Number.NaN : Number(given)
    if (value >= min && value <= max && (name === 'at' || Number.isInteger(value))) return value
    const kind = name === 'at' ? 'number' : 'whole number'
    throw new Error(`"${name}" must be a ${kind} from ${min} to ${max}, not "${given.slice(0, 60)}".`)
  }
  const link = {
    view,
    seed: numberOf('seed', 0, SEED_MAX, DEFAULT_PERMALINK.seed),
    voters: numberOf('voters', 3, 5, DEFAULT_PERMALINK.voters),
    observers: numberOf('observers', 0, 1, DEFAULT_PERMALINK.observers),
    atMs: numberOf('at', 0, VIRTUAL_TIME_MAX_MS, 0),
    actions: [],
    client: values.get('client') ?? DEFAULT_PERMALINK.client,
    messageId: values.has('message') ? numberOf('message', 0, MESSAGE_ID_MAX, 0) : null,
    hasHeartbeats: numberOf('heartbeats', 0, 1, 0) === 1,
  }
  const { setup } = lessonOfPermalink(link)
  const clients = clientsOf(setup)
  if (!clients.includes(link.client))
    throw new Error(`There is no client "${link.client.slice(0, 60)}". Use ${clients.join(', ')}.`)
  return { ...link, actions: parseActions(values.get('do') ?? '[]', setup) }
}

/** Whether a link can hold these actions, whatever time and selection it gets later. */
export function fitsPermalink(link: Permalink): boolean {
  const longest = formatPermalink({ ...link, atMs: 1 / 3e5, client: 'B', messageId: MESSAGE_ID_MAX, hasHeartbeats: true })
  return link.actions.length <= PERMALINK_ACTIONS_MAX && longest.length <= PERMALINK_LENGTH_MAX
}

function clientsOf({ homes }: SandboxSetup): string[] {
  return ['A', 'B', 'C', 'D', 'E'].slice(0, homes.length)
}

function parseActions(text: string, setup: SandboxSetup): TimedSandboxAction[] {
  let actions: unknown[]
  try {
    actions = [...JSON.parse(text)]
  } catch {
    throw new Error('"do" must be a list of actions in JSON. The link may have been cut short.')
  }
  if (actions.length > PERMALINK_ACTIONS_MAX)
    throw new Error(`A link may have ${PERMALINK_ACTIONS_MAX} actions, not ${actions.length}.`)
  let lastMs = 0
  for (const [index, action] of actions.entries()) {
    const [atMs, ...words] = Array.isArray(action) ? action : []
    if (!Number.isInteger(atMs) || atMs < lastMs || atMs > VIRTUAL_TIME_MAX_MS)
      throw new Error(`Action ${index + 1} must begin with a time from ${lastMs} to ${VIRTUAL_TIME_MAX_MS} ms.`)
    if (!isAction(words, setup)) throw new Error(`Action ${index + 1} is not possible with these servers and clients.`)
    lastMs = atMs
  }
  return actions as TimedSandboxAction[]
}

function isAction(words: readonly unknown[], setup: SandboxSetup): boolean {
  if (!words.every((word) => typeof word === 'string')) return false
  const [verb = '', first = '', second = ''] = words
  const servers = ['1', '2', '3', '4', '5', '6'].slice(0, setup.voters + setup.observers)
  const clients = clientsOf(setup)
  const all = [...servers, ...clients]
  if (words.length === 1) return verb === 'step' || verb === 'heal'
  if (words.length === 2 && verb === 'lead') return servers.includes(first)
  if (words.length === 2) return ['kill', 'start', 'pause', 'resume', 'isolate', 'rejoin'].includes(verb) && all.includes(first)
  if (words.length !== 3) return false
  if (verb === 'type') return clients.includes(first) && Boolean(parseCommand(second))
  return ['cut', 'mend'].includes(verb) && all.includes(first) && all.includes(second) && first !== second
}
