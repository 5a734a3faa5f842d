// The `Lesson` type, and the queries about a run that the lessons' checks use.

import type { LessonStep, Sandbox, SandboxSetup } from '../run/sandbox.ts'
import type { RecordedMessage } from '../run/traffic-recorder.ts'

export interface Lesson {
  readonly id: string
  readonly name: string
  readonly title: string
  readonly setup: SandboxSetup
  readonly steps: readonly LessonStep[]
  readonly summary: string
}

/** Whether there is a leader that is newer than `epoch`, and all running servers serve in its epoch. */
export function hasNewLeader({ leader, members }: Sandbox, epoch: number): boolean {
  const isSettled = members.every((one) => one.role === 'down' || (one.isServing && one.epoch === leader?.epoch))
  return isSettled && (leader?.epoch ?? 0) > epoch
}

/** The servers whose trees have the node with this data, as in `1 and 2`. */
export function formatServersHavingNode(run: Sandbox, path: string, data: string): string {
  const ids = run.members.filter((member) => member.dataOf(path) === data).map(({ id }) => String(id))
  return new Intl.ListFormat('en-GB').format(ids)
}

/** A node's children in the leader's tree. Empty while messages are in flight, so that a lesson step ends only after they arrive. */
export function childrenOnLeader(run: Sandbox, parent: string): string[] {
  const nodes = run.isBusy ? [] : (run.leader?.tree(100) ?? [])
  return nodes.flatMap(({ path }) => (path.startsWith(`${parent}/`) ? path.slice(parent.length + 1) : []))
}

export function messagesSentSince(run: Sandbox, kind: string, sinceMs: number): RecordedMessage[] {
  return run.traffic.history.filter((message) => message.kind === kind && message.sentMs >= sinceMs)
}

/** The zxid of the first proposal since `sinceMs` that makes the change, such as `create /a`; 0 if there is none. */
export function proposalZxid(run: Sandbox, change: string, sinceMs: number = Number.POSITIVE_INFINITY): number {
  return (
    messagesSentSince(run, 'proposal', sinceMs).find(({ fields }) => String(fields['change']).split(', ').includes(change))
      ?.zxid ?? 0
  )
}
