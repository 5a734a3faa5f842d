// What a lesson is, and the questions that its checks ask about a run.

import type { Call } from '../run/client.ts'
import type { Sandbox, Setup, Step } from '../run/sandbox.ts'
import type { Message } from '../run/traffic.ts'
import { listText } from '../run/words.ts'

export interface Lesson {
  readonly id: string
  readonly name: string
  readonly title: string
  readonly setup: Setup
  readonly steps: readonly Step[]
  readonly summary: string
}

/** The client's latest command. */
export function callOf(run: Sandbox, letter: string): Call {
  return run.client(letter).calls.at(-1) ?? { line: '', beganMs: 0, endedMs: null, result: null, error: null }
}

/** The leader's id, if all running servers serve in its epoch. */
export function settledLeader({ leader, members }: Sandbox): number | null {
  const isSettled = members.every((one) => one.role === 'down' || (one.isServing && one.epoch === leader?.epoch))
  return isSettled ? (leader?.id ?? null) : null
}

/** The servers whose trees have the node with these data, as in `1 and 2`. */
export function holders(run: Sandbox, path: string, data: string): string {
  return listText(run.members.filter((member) => member.dataOf(path) === data).map(({ id }) => id))
}

/** The children of a node in the leader's tree. Empty while messages move, so that a step does not end in the middle of them. */
export function childrenOf(run: Sandbox, parent: string): string[] {
  const nodes = run.isBusy ? [] : (run.leader?.tree(100) ?? [])
  return nodes.flatMap(({ path }) => (path.startsWith(`${parent}/`) ? path.slice(parent.length + 1) : []))
}

export function sent(run: Sandbox, kind: string | null, sinceMs = 0): Message[] {
  return run.traffic.history.filter((message) => message.kind === (kind ?? message.kind) && message.sentMs >= sinceMs)
}
