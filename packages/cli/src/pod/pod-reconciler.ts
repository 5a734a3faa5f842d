// The control loops of a pod: they observe, call `membership-decisions.ts`, and act. A failure is logged, and the next round retries.

import { lookup } from 'node:dns/promises'
import { existsSync } from 'node:fs'
import { connect, silentLogger } from '@tskeeper/client'
import { messageOf } from '@tskeeper/protocol/basics'
import { awaitedRestoreAdvice, hasDataMark } from './data-mark.ts'
import {
  deletePod,
  isPodTerminating,
  readPodsDuringRollout,
  readReplicaCount,
  readServerIdsWithVolumes,
  setDataMark,
} from './kubernetes-api.ts'
import {
  decideBootstrap,
  INITIAL_MEMBERS_MAX,
  nextReconfig,
  nextShutdownIntent,
  type PodReconfig,
  podsBlockingUpgrade,
  reasonToDelayShutdown,
  type ShutdownIntent,
  type StatefulSetView,
} from './membership-decisions.ts'
import { type InitialMembership, initializeMarkerPath, superPasswordPath } from './pod-files.ts'
import { fetchPodReports, serveEmptyDiskReport } from './pod-reports.ts'
import { idsUpTo, type PodSettings, podClientPort, podHostName, podName, podServerLine } from './pod-settings.ts'

const PAUSE_MS = 1000
const IDLE_PAUSE_MS = 3000
const GO_PAUSE_MS = 50
/**
 * The longest time that an election can take, which includes up to 30 s for a cached DNS entry to expire. After this long without
 * a leader, a terminating pod assumes that the quorum is already lost.
 */
const ELECTION_MS = 60_000
/** A pod counts as stuck only after this time, because it may be starting or in an election. */
const STUCK_MS = 10_000
const CONNECT_MS = 5000
const REQUEST_MS = 15_000

export class PodReconciler {
  intent: ShutdownIntent = 'stay'
  private readonly pod: PodSettings
  private readonly log: (text: string) => void
  /** The last line logged for each subject, so that an unchanged state is logged once. */
  private readonly lastLogged = new Map<string, string>()
  private servedAtMs = Number.NEGATIVE_INFINITY
  private wake: () => void = () => {}

  constructor(pod: PodSettings, log: (text: string) => void) {
    this.pod = pod
    this.log = log
  }

  /** Called when Kubernetes terminates this pod, possibly more than once. */
  end(): void {
    if (this.intent !== 'stay') return
    this.intent = 'wait'
    this.wake()
  }

  /** Waits for the initial membership of a new disk. Returns null if the pod is terminated first. */
  async firstMembers(): Promise<InitialMembership | null> {
    await using _ = await serveEmptyDiskReport(this.pod)
    while (this.intent === 'stay') {
      const members = await this.attempt('No list of members yet', () => this.findMembers())
      if (members !== null) return members
      await this.pause(PAUSE_MS)
    }
    return null
  }

  /** Keeps the membership equal to the StatefulSet's pods. Resolves when this pod is terminating and its server may stop. */
  async reconcileUntilStopped(password: string): Promise<void> {
    for (;;) {
      const isDone = await this.attempt('The membership could not be changed yet', () => this.step(password))
      if (isDone === true) return
      // Two terminating pods may each see the other's shutdown intent `go`, and both fall back to `wait`. The jitter keeps them from
      // retrying at the same time.
      await this.pause({ stay: IDLE_PAUSE_MS, wait: PAUSE_MS * (0.5 + Math.random()), go: GO_PAUSE_MS }[this.intent])
    }
  }

  /** Deletes the pods that block an upgrade, in an endless loop. */
  async monitorPods(): Promise<void> {
    const { pod } = this
    let isSignalChecked = false
    let stuckSince = new Map<string, number>()
    for (;;) {
      const before = stuckSince
      stuckSince = new Map()
      await this.attempt('Cannot check the pods', async () => {
        // Check once whether the pod is already being deleted. Process 1 ignores a SIGTERM that arrives before it has a handler,
        // and Kubernetes does not send another.
        if (!isSignalChecked && (await isPodTerminating(pod))) this.end()
        isSignalChecked = true
        for (const stuck of podsBlockingUpgrade(pod.id, await readPodsDuringRollout(pod))) {
          const sinceMs = before.get(stuck.uid) ?? performance.now()
          stuckSince.set(stuck.uid, sinceMs)
          if (performance.now() - sinceMs < STUCK_MS) continue
          await deletePod(pod, stuck)
          this.log(`Deleted the pod ${podName(pod, stuck.id)}: it was stuck, and the StatefulSet will create a new one\n`)
        }
      })
      await new Promise((resolve) => setTimeout(resolve, IDLE_PAUSE_MS))
    }
  }

  /** Reads the replica count and this pod's report, and the other pods' reports if `isOthersWanted`. */
  private async observe(isOthersWanted: boolean): Promise<StatefulSetView> {
    const { pod } = this
    const subject = `The size of ${pod.set} is unknown`
    const size = await readReplicaCount(pod, (error) => this.tell(subject, error))
    if (typeof size === 'number') this.lastLogged.delete(subject)
    const localReports = await fetchPodReports(pod, [pod.id])
    if (localReports[0]?.isServing) this.servedAtMs = performance.now()
    const last = Math.max(pod.id, INITIAL_MEMBERS_MAX, typeof size === 'number' ? size : 0, ...(localReports[0]?.podVoters ?? []))
    const others = isOthersWanted ? idsUpTo(last).filter((id) => id !== pod.id) : []
    return { id: pod.id, size, reports: [...localReports, ...(await fetchPodReports(pod, others))] }
  }

  private async findMembers(): Promise<InitialMembership> {
    const { pod } = this
    // Check the DNS name before writing the membership to disk. Until then, a chart upgrade can still correct the domain or
    // `replicas`.
    if (!(await isResolved(pod, pod.id)))
      throw new Error(
        `the name of this pod, ${podHostName(pod, pod.id)}, is unknown to DNS. If this persists, correct the value clusterDomain`,
      )
    const view = await this.observe(true)
    // List the volumes only if no pod is serving. With a leader they do not matter, so a pod can join while the API server is down.
    const volumeIds = view.reports.some(({ isServing }) => isServing) ? [] : await readServerIdsWithVolumes(pod)
    const unasked = volumeIds.filter((id) => !view.reports.some((report) => report.id === id))
    const reports = [...view.reports, ...(await fetchPodReports(pod, unasked))]
    const start = decideBootstrap({ ...view, reports }, existsSync(initializeMarkerPath(pod)) ? [] : volumeIds)
    if (start.kind === 'wait') throw new Error(`this pod has an empty disk, and waits for ${awaitedText(pod, start.unheard)}`)
    if (start.kind === 'copy') {
      const others = start.source.lines.filter((line) => !line.startsWith(`server.${pod.id}=`))
      return { lines: [...others, podServerLine(pod, pod.id)], hasData: start.hasData }
    }
    const founders = idsUpTo(start.count)
    const resolved = await Promise.all(founders.slice(1).map((id) => isResolved(pod, id)))
    if (resolved.length > 0 && !resolved.includes(true))
      throw new Error(`this pod has an empty disk, and waits for ${podHostName(pod, 2)}`)
    return { lines: founders.map((id) => podServerLine(pod, id)), hasData: false }
  }

  /** Returns true if the server may stop. */
  private async step(password: string): Promise<boolean> {
    // Read the intent once, so that a termination signal during this step takes effect only in the next step.
    const { intent } = this
    const view = await this.observe(intent !== 'stay')
    await this.watchTree(view)
    if (intent !== 'stay') {
      const reason = reasonToDelayShutdown(view, performance.now() - this.servedAtMs < ELECTION_MS)
      const next = nextShutdownIntent(intent, reason === null)
      if (next === 'stop') return true
      this.intent = next
      if (reason !== null) this.tell('This server cannot stop yet', reason)
    }
    const change = nextReconfig(view, this.intent)
    if (change !== null) await this.reconfigure(change, password)
    return false
  }

  /** Sets the data mark if it is due, or explains why the server awaits a restore. A failed mark stops nothing. */
  private async watchTree({ id, size, reports }: StatefulSetView): Promise<void> {
    const { pod } = this
    // Another request to an API server that does not answer would only delay this pod's other decisions.
    if (typeof size !== 'number') return
    const tree = reports.find((report) => report.id === id)?.tree
    if (tree === 'used' && !hasDataMark(pod))
      await this.attempt('Cannot record that the ensemble has data, so it would start empty after losing all volumes', () =>
        setDataMark(pod),
      )
    if (tree === 'awaits restore' && size > 0)
      this.tell('The ensemble awaits a restore', awaitedRestoreAdvice(pod, size, superPasswordPath(pod)))
  }

  /** Sends the reconfiguration through this pod's own server, because the others may have a different password. */
  private async reconfigure({ joining, leaving, fromVersion }: PodReconfig, password: string): Promise<void> {
    const { pod } = this
    const auth = [{ scheme: 'digest', auth: `super:${password}` }]
    const options = { auth, logger: silentLogger, deadlineMs: CONNECT_MS, requestTimeoutMs: REQUEST_MS }
    await using client = await connect(`127.0.0.1:${podClientPort(pod)}`, options)
    await client.reconfig({
      ...(joining.length > 0 && { joining: joining.map((id) => podServerLine(pod, id)) }),
      ...(leaving.length > 0 && { leaving }),
      fromVersion: BigInt(fromVersion),
    })
  }

  private async attempt<Result>(subject: string, action: () => Promise<Result>): Promise<Result | null> {
    try {
      return await action()
    } catch (error) {
      this.tell(subject, error)
      return null
    }
  }

  private tell(subject: string, reason: unknown): void {
    const line = `${subject}: ${messageOf(reason)}\n`
    if (this.lastLogged.get(subject) !== line) this.log(line)
    this.lastLogged.set(subject, line)
  }

  private pause(timeMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.wake = resolve
      setTimeout(resolve, timeMs)
    })
  }
}

function isResolved(pod: PodSettings, id: number): Promise<boolean> {
  return lookup(podHostName(pod, id)).then(
    () => true,
    () => false,
  )
}

function awaitedText(pod: PodSettings, unheard: readonly number[]): string {
  if (unheard.length === 0) return pod.id === 1 ? 'the size of the set or a leader' : `${podName(pod, 1)} or a leader`
  return (
    `${unheard.map((id) => podName(pod, id)).join(', ')}, whose volumes may have data. Let these pods run, by scaling up if necessary, ` +
    `or delete their claims. To begin without them, and lose their data, create the file ${initializeMarkerPath(pod)} in each waiting pod`
  )
}
