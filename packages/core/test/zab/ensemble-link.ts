import type { SeededRandom } from '@tskeeper/protocol/basics'
import type { TransactionMark } from '@tskeeper/protocol/server'
import type { QuorumVerifier } from '../../src/membership/quorum-verifier.ts'
import type { CommittedWindow } from '../../src/zab/committed-window.ts'
import type { Leader } from '../../src/zab/leader.ts'
import type { Learner } from '../../src/zab/learner.ts'
import type { OwnTransaction } from '../../src/zab/lineage-marks.ts'
import type { EnsembleDisk } from './ensemble-disk.ts'
import type { Invariants } from './invariants.ts'
import type { Transaction } from './transactions.ts'

/** Marks the end of a connection in a packet queue. */
export const END_OF_STREAM = -1

/** One packet on a link. */
export interface Packet {
  readonly type: number
  readonly zxid: number
  readonly bytes: Uint8Array
  /** The content of a SNAP; null until the leader has finished sending it. */
  history: readonly Transaction[] | null
  /** The configuration in a NEWLEADER. */
  config: QuorumVerifier | null
}

const NO_BYTES = new Uint8Array(0)

/** Creates a packet. The data is empty by default. */
export function packetOf(type: number, zxid: number, bytes: Uint8Array = NO_BYTES): Packet {
  return { type, zxid, bytes, history: null, config: null }
}

/** The state that all servers of a run share. */
export interface Environment {
  readonly random: SeededRandom
  readonly invariants: Invariants
  readonly config: QuorumVerifier
  readonly isReconfigEnabled: boolean
  /** Proposed configurations by the zxid of their transaction. */
  readonly configs: Map<number, QuorumVerifier>
  /** Committed transactions that a server keeps in memory. */
  readonly windowEntries: number
  readonly links: Set<EnsembleLink>
}

/** An `EnsembleNode`, as its links and the effects of its roles see it. */
export interface LinkedNode {
  readonly sid: number
  readonly environment: Environment
  readonly disk: EnsembleDisk
  readonly run: number
  readonly isObserver: boolean
  readonly leader: Leader<EnsembleLink> | null
  readonly learner: Learner | null
  readonly window: CommittedWindow
  readonly incomingHistory: readonly Transaction[]
  readonly incomingConfig: QuorumVerifier | null
  tree: Transaction[]
  treeZxid: number
  isServing: boolean
  transactionAt(zxid: number): OwnTransaction
  latestMarks(): TransactionMark[]
  activate(next: QuorumVerifier, suggestedLeader: number | null, zxid: number): boolean
  later(action: () => void): void
  log(transaction: Transaction): void
  apply(transaction: Transaction): void
  deliverToLearner(link: EnsembleLink): void
  deliverToLeader(link: EnsembleLink): void
  endRole(isDatabaseBroken: boolean): void
}

/**
 * A connection between a learner and a leader, as two queues. Each end belongs to one run of a role, and ignores packets
 * afterwards.
 */
export class EnsembleLink {
  readonly leader: LinkedNode
  readonly learner: LinkedNode
  readonly leaderRun: number
  readonly learnerRun: number
  readonly isObserver: boolean
  toLeader: Packet[] = []
  toLearner: Packet[] = []
  isCut = false

  constructor(leader: LinkedNode, learner: LinkedNode, isObserver: boolean) {
    this.leader = leader
    this.learner = learner
    this.leaderRun = leader.run
    this.learnerRun = learner.run
    this.isObserver = isObserver
  }

  /** Closes the connection. Only some of the packets in flight still arrive. */
  cut(below: (limit: number) => number): void {
    if (this.isCut) return
    this.isCut = true
    this.toLeader.length = below(this.toLeader.length + 1)
    this.toLearner.length = below(this.toLearner.length + 1)
    this.toLeader.push(packetOf(END_OF_STREAM, 0))
    this.toLearner.push(packetOf(END_OF_STREAM, 0))
  }

  send(direction: 'toLeader' | 'toLearner', packet: Packet): void {
    if (!this.isCut) this[direction].push(packet)
  }
}
