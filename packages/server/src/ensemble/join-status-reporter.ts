// Tells the operator why a member cannot join its ensemble, and polls for an approval. The causes are diverged data, another cluster's
// data, a new or incomplete disk in an established ensemble, a member list that only empty members have, a refused login,
// or a port that cannot be bound.

import { type DataConflict, type DiskDataLoss, type MemberLifecycle, mayLead, mayVote, serverNames } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import { formatAcceptLossInstruction, formatDataLoss } from '@tskeeper/storage/directory/disk-inspection'
import type { Timers } from '../runtime/runtime.ts'
import { type ForeignServer, foreignServerText, NEWER_LIST_ADVICE } from '../status/server-view.ts'
import type { ElectionService } from './election/election-service.ts'
import type { QuorumPortBindMonitor } from './leader/quorum-port-bind-monitor.ts'
import type { NewDiskPermission } from './new-disk-permission.ts'
import type { Role } from './role.ts'

/** How often a server that cannot join polls for changes, such as an operator's approval of its disk. */
const CHECK_INTERVAL_MS = 1000
const CONTRADICTION =
  'The history of this server contradicts that of the elected server. If a quorum follows the elected server, this server sets its data aside and gets a copy from the leader. ' +
  'If the members are evenly divided, no server serves clients until an operator decides: stop the server with the wrong data, move its version-2 directory away and start it'

export interface JoinStatusReporterDeps {
  readonly timers: Timers
  readonly logger: Logger
  /** See `diskChoicesText`. */
  readonly diskChoices: () => string
  readonly permission: Pick<NewDiskPermission, 'isGranted' | 'path'>
  readonly port: QuorumPortBindMonitor
  readonly election: () => ElectionService
  readonly member: MemberLifecycle
}

export class JoinStatusReporter {
  private readonly deps: JoinStatusReporterDeps
  /** The last warning about a wait. Every change is logged, because an operator may declare the servers that it names lost. */
  private loggedWaitReason = ''
  private lastObstacle: string | null = null
  private isWatching = false

  constructor(deps: JoinStatusReporterDeps) {
    this.deps = deps
  }

  reportConflict(data: DataConflict): void {
    const { logger, diskChoices } = this.deps
    if (data.kind === 'outside') {
      logger.warn(
        `This server stays outside the ensemble: its data are of another history than that of the quorum in epoch ${data.leaderEpoch}. Nothing was changed. ` +
          diskChoices(),
      )
    } else if (data.kind === 'contradicted') {
      logger.warn(CONTRADICTION)
    } else if (data.kind === 'outvoted') {
      logger.warn(
        `The data of this server contradict the ensemble's data on ${serverNames(data.sids)}. This server will not lead, and sets its data aside when it gets a copy from the leader`,
      )
    }
  }

  /** Call when this server begins to serve. */
  synchronised(): void {
    this.loggedWaitReason = ''
  }

  /** Starts polling for an operator's permission, and logging what the server waits for. Call when an election begins. */
  startPolling(): void {
    const { member, permission } = this.deps
    // With a refused member list, every election may end before the first poll.
    const listText = this.listText()
    if (listText !== null) this.logWaitReason(listText)
    // Check at once if an operator has already approved the data loss. The approval takes effect only during an election, and every
    // election may end before the first poll, with a winner that cannot lead without this disk.
    this.checkAfter(!mayLead(member.disk) && permission.isGranted() ? 0 : CHECK_INTERVAL_MS)
  }

  private checkAfter(delayMs: number): void {
    if (this.isWatching) return
    this.isWatching = true
    this.deps.timers.after(delayMs, () => this.check())
  }

  stopPolling(): void {
    this.isWatching = false
  }

  private check(): void {
    if (!this.isWatching) return
    this.isWatching = false
    const { member, election } = this.deps
    if (!member.pollApproval()) {
      const { disk } = member
      const { awaitedVoters } = election().machine
      const operatorText = this.loginText() ?? this.strandedText() ?? this.listText()
      if (operatorText !== null) this.logWaitReason(operatorText)
      else if (disk.kind === 'incomplete') this.logWaitReason(this.lossText(disk))
      else if (awaitedVoters !== null) this.logWaitReason(this.newDiskText(awaitedVoters))
      else if (this.foreignText() !== '') this.logWaitReason(`a quorum${this.foreignText()}`)
    }
    this.checkAfter(CHECK_INTERVAL_MS)
  }

  /** Call once a second. Logs what a role waits for if that has not changed since the last call, so that a normal election logs nothing. */
  logLastingObstacle(role: Role | null): void {
    const obstacle = role?.obstacle ?? null
    if (obstacle !== null && obstacle === this.lastObstacle) this.logWaitReason(obstacle)
    this.lastObstacle = obstacle
  }

  private logWaitReason(text: string): void {
    if (text !== this.loggedWaitReason) this.deps.logger.warn(`No leader yet: this server waits for ${text}`)
    this.loggedWaitReason = text
  }

  /** Explains to operators what this server waits for. Returns null if it serves or the reason is unknown. */
  waitingFor(role: Role | null): string | null {
    const { disk, backoff } = this.deps.member
    if (backoff.outsideOf !== null) {
      return (
        `an operator: its data are of another history than those of the quorum that serves in epoch ${backoff.outsideOf}. ` +
        this.deps.diskChoices()
      )
    }
    const isAdmitted = role !== null && role.leadership === null && role.progress !== 'discovery'
    const listText = isAdmitted ? null : this.listText()
    if (listText !== null) return listText
    if (role !== null) return role.obstacle
    const operatorText = this.loginText() ?? this.strandedText()
    if (operatorText !== null) return operatorText
    if (disk.kind === 'incomplete') return this.lossText(disk)
    if (!mayVote(disk)) {
      return (
        "the other members to elect a leader: this server's data is incomplete or does not belong to the ensemble. " +
        'If the others are no quorum and have the right data, stop it, move its version-2 directory away and start it. ' +
        `To let it count anyway, create the file ${this.deps.permission.path}`
      )
    }
    const { port } = this.deps
    const election = this.deps.election()
    if (election.machine.awaitedVoters !== null) return this.newDiskText(election.machine.awaitedVoters)
    const silent = election.machine.silentVoters
    const portProblem = port.problem === null ? '' : `. This server does not stand for election: ${port.problem}`
    if (silent.length === 0) return `the end of an election${portProblem}`
    const isOthersDiskNew = election.machine.newDiskIds.length > 0
    const others = isOthersDiskNew
      ? `. The new disk of ${serverNames(election.machine.newDiskIds)} does not count towards a quorum, because it may have lost writes`
      : ''
    return `${serverNames(silent)}, from which no message has arrived${others}${portProblem}${this.foreignText()}`
  }

  /** Null unless a voter refuses the login. That voter is up, so advice to go on without it would lose its writes for nothing. */
  private loginText(): string | null {
    const { refusingVoters, machine } = this.deps.election()
    if (refusingVoters.length === 0) return null
    return (
      `${serverNames(machine.silentVoters)}, from which no message has arrived. Its login with ${serverNames(refusingVoters)} is refused: ` +
      'give all members the same quorum.auth.password, or matching JAAS files, and restart those that you change'
    )
  }

  private get foreignVoters(): ForeignServer[] {
    return this.deps.election().screening.foreignServers.filter(({ isDialled }) => isDialled)
  }

  /**
   * Null if the voters that have no other cluster ID are a quorum. This server's data may then be the ensemble's, so its operator gets no
   * command that moves it away.
   */
  private strandedText(): string | null {
    const found = this.foreignVoters
    const { committed } = this.deps.election().machine.electorate
    const rest = [...committed.voters].filter((id) => !found.some(({ serverId }) => serverId === id))
    if (found.length === 0 || this.deps.election().screening.guard.identity.isEmpty || committed.containsQuorum(new Set(rest)))
      return null
    return (
      `an operator: its data belongs to another cluster than that of ${serverNames(found.map(({ serverId }) => serverId))}. ` +
      `${found.map(foreignServerText).join('. ')}. This server keeps its data. If an address was reused, start the absent member or correct DNS. ` +
      this.deps.diskChoices()
    )
  }

  /** Empty unless other ensembles answer at members' addresses. */
  private foreignText(): string {
    const found = this.foreignVoters
    if (found.length === 0) return ''
    return (
      `. ${found.map(foreignServerText).join('. ')}. This server keeps its data. Start the absent members, or correct DNS. ` +
      "A member with another cluster's disk then names the commands for it"
    )
  }

  /**
   * Null unless the members with data lack a list that empty ones have. The file `initialize` would not help, and could lose writes later.
   */
  private listText(): string | null {
    const { guard } = this.deps.election().screening
    if (guard.listDisputes.length === 0) return null
    const others = serverNames(guard.listDisputes)
    const problem = guard.identity.isEmpty
      ? `its own disk is new, and its member list is newer than that of ${others}`
      : `it takes no newer member list from the empty disk of ${others}`
    return `a member with both the data and the newest member list: ${problem}. Start absent members that have data. ${NEWER_LIST_ADVICE}`
  }

  private lossText(loss: DiskDataLoss): string {
    const silent = this.deps.election().machine.silentVoters
    return (
      `a leader with all data${silent.length === 0 ? '' : `, and has not heard from ${serverNames(silent)}`}: its own disk is incomplete, and ${formatDataLoss(loss)}. ` +
      `First check that its disks are mounted, and start absent members. If no member has the data, as after restoring copies of all, continue with what is there: create the file ${this.deps.permission.path}, or restart with ${formatAcceptLossInstruction(loss)}. Begin with the member that lacks the fewest. A backup, or a folder in set-aside, can be restored afterwards`
    )
  }

  private newDiskText(awaited: readonly number[]): string {
    return (
      `${awaited.length === 0 ? 'a server with the data of the ensemble' : serverNames(awaited)}: its own disk is new, the ensemble has a history, and they may have the only copy of acknowledged writes. ` +
      `To go on without them, and lose such writes, create the file ${this.deps.permission.path}`
    )
  }
}
