import type { ControlSession } from './control-session.ts'
import type { ReplyFrame } from './reply-frame.ts'
import type { Session } from './session.ts'

/** The settings of a run that all workloads need. */
export interface WorkloadParameters {
  /** The node that contains all nodes of the run. It exists before `prepare`. */
  readonly root: string
  readonly connections: number
  /** Operations outstanding on each connection. */
  readonly window: number
  readonly payloadBytes: number
  readonly seed: number
  /** The target is an echo server. The workload then prepares no nodes and skips the checks that need server state. */
  readonly isRaw: boolean
}

/**
 * One kind of operation, repeated. An operation is `requestsPerOperation` requests that are sent together;
 * it is done when the last of them is answered.
 *
 * `slot` numbers the operations that are outstanding anywhere, from 0 to connections x window - 1: a workload
 * keeps what it must remember about an operation in arrays with that index, so that nothing is allocated
 * for each.
 */
export interface Workload {
  readonly requestsPerOperation: number
  /** Creates the nodes for the operations. */
  prepare(control: ControlSession): Promise<void>
  /** Encodes the requests of one operation into the session's output. */
  issue(session: Session, slot: number): void
  /** Whether the operation in this slot is a write. Only workloads that mix reads and writes implement this. */
  isWrite?(slot: number): boolean
  /** Checks one reply completely; `part` counts the requests of the operation from 0. Throws a `Violation`. */
  verify(session: Session, slot: number, part: number, reply: ReplyFrame): void
  /** Checks that the server's final state matches all acknowledged operations. The sessions are still open. */
  inspect(control: ControlSession): Promise<void>
  /** Checks the server's final state again after the sessions have closed. */
  inspectAfterClose(control: ControlSession): Promise<void>
}
