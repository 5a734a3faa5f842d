// Connects the core's `LeaderTransfer`, which has the rules, to a leader's links, pipeline and timers.

import { type Leader, LeaderTransfer } from '@tskeeper/core'
import type { TimerHandle } from '../../runtime/runtime.ts'
import type { ProposingPipeline } from '../../writes/proposing-pipeline.ts'
import { sendTransferSuccessor } from '../link/leader-transfer-packets.ts'
import type { QuorumLink } from '../link/quorum-link.ts'
import type { RoleDeps } from '../role.ts'

/** An operator's request is represented by the callback that reports its refusal. */
export type OperatorLeaderTransfer = LeaderTransfer<QuorumLink, (reason: string) => void>

/** `end` ends the role. */
export function makeLeaderTransfer(
  deps: RoleDeps,
  leader: Leader<QuorumLink>,
  pipeline: ProposingPipeline,
  end: (reason: string) => void,
  lastAckMs: (link: QuorumLink) => number,
): OperatorLeaderTransfer {
  const { timers } = deps.runtime
  const { keepsConnections, areLocalSessionsEnabled } = deps.config.quorum
  let timer: TimerHandle | null = null
  const leaderTransfer: OperatorLeaderTransfer = new LeaderTransfer(deps.serverId, leader, {
    knowsLeaderTransfer: (link) => deps.limits.of(link).knowsHandover,
    closesConnections: (link) =>
      link === null ? !keepsConnections || areLocalSessionsEnabled : deps.limits.of(link).closesConnections === true,
    isOpen: (link) => link.isOpen,
    isDrained: () => pipeline.inProcess === 0,
    lastAckMs,
    startTimer: (delayMs) => {
      timer = timers.after(delayMs, () => leaderTransfer.timedOut())
    },
    cancelTimer: () => timer?.cancel(),
    refuse: (requester, reason) => requester(reason),
    closeWrites: () => pipeline.close(),
    awaitDrain: () => pipeline.whenIdle(() => leaderTransfer.progressed()),
    nameSuccessor: (successorId, links) => {
      for (const link of links) sendTransferSuccessor(link, successorId)
      deps.member.successorNamed(successorId)
    },
    // Deferred, because the caller may be in the middle of a commit.
    resign: (reason) => timers.soon(() => end(reason)),
  })
  return leaderTransfer
}
