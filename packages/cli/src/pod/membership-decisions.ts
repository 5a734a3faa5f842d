// The decisions of a pod, without I/O. A pod observes Kubernetes and the other pods, takes one step, and observes again. Steps
// are independent, so each may fail or be repeated. Pods are identified by server id, which is the ordinal + 1.

import { serverNames } from '@tskeeper/server/internal/tools'

/**
 * A pod's announced plan. `stay`: the pod is not terminating. `wait`: it is terminating, but the ensemble still needs it. `go`:
 * it is about to stop.
 */
export type ShutdownIntent = 'stay' | 'wait' | 'go'

/** The state of one pod's server. A pod that waits with an empty disk has no voters. */
export interface PodReport {
  readonly id: number
  readonly isServing: boolean
  readonly intent: ShutdownIntent
  /** `used`: the tree has been restored, or has held clients' data. Null if it is unused and open, or the server has no role. */
  readonly tree: 'used' | 'awaits restore' | null
  /** The version of the server's configuration; 0 until it has had a leader. */
  readonly version: number
  readonly voters: readonly number[]
  /** The voters that are pods of this StatefulSet. Servers that an operator has added are never removed. */
  readonly podVoters: readonly number[]
  /** The `server.N` lines of the configuration. */
  readonly lines: readonly string[]
}

/** The StatefulSet's `replicas`. `refused`: the set or the pod's permissions seem to be gone. `unknown`: the request failed. */
export type ReplicaCount = number | 'refused' | 'unknown'

export interface StatefulSetView {
  readonly id: number
  readonly size: ReplicaCount
  /** The reports of the servers that answered, including this pod's own. */
  readonly reports: readonly PodReport[]
}

/**
 * The maximum number of pods in a new ensemble's initial membership; the others join later. With more initial members, pods with empty
 * disks could outvote members with data.
 */
export const INITIAL_MEMBERS_MAX = 3

/** How a pod with an empty disk starts. */
export type BootstrapDecision =
  /** Start with another server's membership. With `hasData`, this server never elects a member whose disk is also empty. */
  | { readonly kind: 'copy'; readonly source: PodReport; readonly hasData: boolean }
  | { readonly kind: 'found'; readonly count: number }
  /** Do not start yet. `unheard` lists the pods that have not answered and whose volumes may have data. */
  | { readonly kind: 'wait'; readonly unheard: readonly number[] }

/**
 * Decides how a pod with an empty disk starts. If servers with empty disks shared a membership, they could elect a leader, and so
 * create a second ensemble or overwrite the existing data. So unless some pod reports data, this pod waits until every pod in
 * `volumeIds` has reported an empty disk. There is no other way to know that a volume is empty.
 */
export function decideBootstrap({ id, size, reports }: StatefulSetView, volumeIds: readonly number[]): BootstrapDecision {
  const hasData = reports.some(({ version }) => version > 0)
  const unheard = volumeIds.filter((other) => other !== id && !reports.some((report) => report.id === other))
  if (!hasData && unheard.length > 0) return { kind: 'wait', unheard }
  const source =
    newest(reports.filter(({ isServing }) => isServing)) ?? newest(reports.filter(({ voters }) => voters.includes(id)))
  if (source !== null) return { kind: 'copy', source, hasData }
  if (hasData || id !== 1 || !isRunning(size)) return { kind: 'wait', unheard: [] }
  // A pod with an id above `size` may be starting with a membership that it copied before this pod lost its disk. Include that pod in the
  // initial membership, so that the two cannot form separate quorums.
  return { kind: 'found', count: Math.min(Math.max(size, ...volumeIds), INITIAL_MEMBERS_MAX) }
}

export interface PodReconfig {
  readonly joining: readonly number[]
  readonly leaving: readonly number[]
  readonly fromVersion: number
}

/**
 * Returns the reconfiguration that this pod should request. Any pod removes all surplus voters, including dead ones. It removes
 * them in one step, because an intermediate membership might have no quorum. The leader refuses a change while the new voters
 * have no quorum.
 */
export function nextReconfig({ id, size, reports }: StatefulSetView, intent: ShutdownIntent): PodReconfig | null {
  const localReport = reports.find((report) => report.id === id)
  if (localReport === undefined || !localReport.isServing) return null
  const leaving = surplus(localReport, size)
  const isWanted = intent === 'stay' && !(isRunning(size) && id > size)
  // Pods join in id order, so that an ensemble of three or more always contains the initial members.
  const isNext = !localReport.voters.includes(id) && (id === 1 || localReport.voters.includes(id - 1))
  const joining = isWanted && isNext ? [id] : []
  return joining.length + leaving.length === 0 ? null : { joining, leaving, fromVersion: localReport.version }
}

/**
 * Returns the reason why a terminating pod must keep running, or null if it may stop. `hasServedLately` is false if the server
 * has had no leader for longer than an election takes.
 */
export function reasonToDelayShutdown({ id, size, reports }: StatefulSetView, hasServedLately: boolean): string | null {
  const known = newest(reports)
  if (known === null) return hasServedLately ? 'no server answers' : null
  const otherVoters = known.voters.filter((voter) => voter !== id)
  if (otherVoters.length === 0) return null
  const others = reports.filter((report) => report.id !== id)
  // The StatefulSet was scaled to 0 or uninstalled. Require the other pods to be terminating too, because a starting Kubernetes API server
  // may refuse a request by mistake.
  if ((size === 0 || size === 'refused') && others.every(({ intent }) => intent !== 'stay')) return null
  const leaving = surplus(known, size)
  // This pod is removed by a scale-down and will not return. It must run until the ensemble has removed it from the voters, even
  // while there is no quorum.
  if (leaving.includes(id) && known.version > 0) return 'it is still a member'
  if (leaving.length > 0 && hasServedLately) return 'the ensemble is about to shrink'
  // Only servers with the newest configuration count toward the remaining quorum. A server with an older configuration may still
  // need this server's vote.
  const helpers = others.filter(({ isServing, intent, version }) => isServing && intent !== 'go' && version === known.version)
  const missing = otherVoters.filter((voter) => !helpers.some((helper) => helper.id === voter))
  if ((otherVoters.length - missing.length) * 2 > known.voters.length || !hasServedLately) return null
  // A two-member ensemble always needs both members, so waiting would never end.
  if (size === 2 && missing.length === 0) return null
  return `the other members have no quorum without it${missing.length === 0 ? '' : `. Away or stopping: ${serverNames(missing)}`}`
}

/**
 * Returns a terminating pod's next intent. The pod announces `go`, observes the others again, and stops only if that is still
 * safe. If two pods do this at the same time, at least one sees the other's announcement, so they never both assume that the
 * other stays.
 */
export function nextShutdownIntent(intent: 'wait' | 'go', mayStop: boolean): ShutdownIntent | 'stop' {
  if (!mayStop) return 'wait'
  return intent === 'go' ? 'stop' : 'go'
}

function isRunning(size: ReplicaCount): size is number {
  return typeof size === 'number' && size > 0
}

function surplus({ podVoters }: PodReport, size: ReplicaCount): readonly number[] {
  return isRunning(size) ? podVoters.filter((id) => id > size) : []
}

function newest(reports: readonly PodReport[]): PodReport | null {
  const servers = reports.filter(({ voters }) => voters.length > 0)
  return servers.reduce<PodReport | null>((best, next) => (best === null || next.version > best.version ? next : best), null)
}

/** A pod as the API server describes it. */
export interface PodStatus {
  readonly id: number
  /** The pod was created from an older template, and the StatefulSet would recreate it from the current one. */
  readonly isOutdated: boolean
  readonly createdMs: number
  readonly isScheduled: boolean
  /** False while the pod is pending, or its server is waiting for an image or a restart. */
  readonly isStarted: boolean
  readonly isReady: boolean
  readonly isDeleted: boolean
}

/**
 * Returns the pods to delete because they block an upgrade, with this pod last. The StatefulSet replaces one pod and waits until
 * that pod is ready, which requires a quorum. Without a quorum, it never gets to the broken pods that the upgrade would repair. A
 * pod that may recover by itself is replaced only if the new template is known to start.
 */
export function podsBlockingUpgrade<Pod extends PodStatus>(id: number, pods: readonly Pod[]): readonly Pod[] {
  const localReport = pods.find((pod) => pod.id === id)
  if (localReport === undefined) return []
  const isCandidate = (pod: Pod): boolean => pod.isOutdated && !pod.isReady && !pod.isDeleted
  // The scheduler waits minutes before it retries a pod that was blocked by the anti-affinity of a pod that is now deleted.
  // Recreating the blocked pod gets it scheduled at once.
  const isForgotten = (pod: Pod): boolean => !pod.isScheduled && !pod.isDeleted && pod.createdMs <= localReport.createdMs
  // Keep a crashed pod if no pod of the new template has started. The crashed pod may recover, but its replacement would not
  // start.
  const updated = pods.filter((pod) => !pod.isOutdated)
  const isTemplateStuck = updated.length > 0 && !updated.some((pod) => pod.isStarted)
  const isHopeless = (pod: Pod): boolean => isCandidate(pod) && !pod.isStarted && !(pod.isScheduled && isTemplateStuck)
  const others = pods.filter(
    (pod) => pod !== localReport && (localReport.isOutdated ? isHopeless(pod) : isCandidate(pod) || isForgotten(pod)),
  )
  // This pod's anti-affinity keeps new pods off its Kubernetes node, so replace it too if at most half of the pods are scheduled.
  const isInTheWay = pods.filter((pod) => pod.isScheduled).length * 2 <= pods.length
  return isCandidate(localReport) && isInTheWay ? [...others, localReport] : others
}
