// Checks the verdicts of `status`, `backup` and `doctor` against the true state. It only reads, so it changes no run.

import { hexText } from '@tskeeper/protocol/basics'
import { type ServerView, SyncJudge, type SyncReport } from '@tskeeper/server/internals'
import type { ServerNode } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import type { ZabHistoryMonitor } from './replicated-history.ts'
import { Violation } from './violation.ts'

const CHECK_INTERVAL_MS = 25
/** The ticks within which a leader must detect a silent learner: one, plus a margin for clock drift. */
const NOTICE_TICKS = 1.5

interface Answer extends SyncReport {
  readonly zxid: number
  readonly node: ServerNode
  readonly view: ServerView
}

export class CliDiagnosisChecker {
  private readonly network: VirtualNetwork
  private readonly nodes: readonly ServerNode[]
  private readonly history: ZabHistoryMonitor
  private readonly tickMs: number
  private nextCheckMs = 0
  /** Since when each learner has been unable to reach its running leader or observer master. */
  private readonly cuts = new Map<ServerNode, { readonly leader: ServerNode; readonly sinceMs: number }>()

  constructor(network: VirtualNetwork, nodes: readonly ServerNode[], history: ZabHistoryMonitor, tickMs: number) {
    this.network = network
    this.nodes = nodes
    this.history = history
    this.tickMs = tickMs
  }

  start(): void {
    const { world } = this.network
    world.afterEvent = () => {
      this.forgetHealedCuts()
      if (world.nowMs < this.nextCheckMs) return
      this.nextCheckMs = world.nowMs + CHECK_INTERVAL_MS
      const answers = this.nodes.flatMap(answerOf)
      const wrongDiagnosis = this.untruthOfSync(answers) ?? findFalseDigestAlarm(answers)
      if (wrongDiagnosis !== null) world.fail(new Violation('tools tell the truth', wrongDiagnosis))
    }
  }

  private untruthOfSync(answers: readonly Answer[]): string | null {
    const { history } = this
    const judge = new SyncJudge(answers)
    const leader = answers.find((each) => each === judge.leader)
    if (leader === undefined) return null
    const last = history.transactionAt(leader.zxid)
    for (const member of answers) {
      const { name } = member.node.machine
      const isInSync = judge.lagOf(member) === 0
      if (history.transactionAt(member.zxid) < last) {
        if (isInSync) return `status shows ${name} in sync, but it lacks ${hexText(last)}`
        if (judge.isComplete(member, member.zxid)) return `backup accepts the data of ${name}, which lack ${hexText(last)}`
      }
      const master = answers.find(({ id }) => id === member.masterId) ?? leader
      if (member !== leader && this.isLongCut(member.node, master.node) && isInSync)
        return `status shows ${name} in sync, but it is cut off from the leader`
    }
    return null
  }

  private isLongCut(follower: ServerNode, leader: ServerNode): boolean {
    if (!this.isCut(follower, leader)) return false
    const { nowMs } = this.network.world
    const cut = this.cuts.get(follower)
    if (cut?.leader === leader) return nowMs - cut.sinceMs > NOTICE_TICKS * this.tickMs
    this.cuts.set(follower, { leader, sinceMs: nowMs })
    return false
  }

  private forgetHealedCuts(): void {
    for (const [follower, { leader }] of this.cuts) if (!this.isCut(follower, leader)) this.cuts.delete(follower)
  }

  private isCut({ machine: follower }: ServerNode, { machine: leader }: ServerNode): boolean {
    return !leader.isHeldUp && this.network.isCut(follower.address, leader.address)
  }
}

/** Describes a digest mismatch, or returns null. No simulated fault corrupts a tree, so every mismatch is a false alarm. */
function findFalseDigestAlarm(answers: readonly Answer[]): string | null {
  const seen = new Map<number, bigint>()
  for (const { zxid, digest } of answers.flatMap(({ view }) => view.presentDigests())) {
    if ((seen.get(zxid) ?? digest) !== digest) return `doctor finds different data at ${hexText(zxid)}`
    seen.set(zxid, digest)
  }
  return null
}

/** The member's diagnostic info, if it is up and replies. */
function answerOf(node: ServerNode): Answer[] {
  const { view } = node
  if (view === null || !node.machine.isUp || node.machine.isHeldUp) return []
  const { ensemble, mode: role, lastZxid: zxid } = view
  const contact = ensemble?.contact
  if (contact == null || ensemble?.phase !== 'broadcast') return []
  return [{ node, view, id: node.id, role, zxid, leaderId: ensemble.leaderId, followerCount: null, ...contact }]
}
