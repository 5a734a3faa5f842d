// Connects the core's `Handover`, which has the rules, to a leader's links, pipeline and timers.

import { Handover, type Leader } from '@tskeeper/core'
import type { TimerHandle } from '../../../runtime/runtime.ts'
import type { ProposingPipeline } from '../../../writes/proposing-pipeline.ts'
import { sendSuccessor } from '../link/handover-packets.ts'
import type { QuorumLink } from '../link/quorum-link.ts'
import type { RoleDeps } from '../role.ts'

/** An operator's request is the function that takes its refusal. */
export type LeaderHandover = Handover<QuorumLink, (reason: string) => void>

/** `end` ends the role. */
export function makeHandover(
  deps: RoleDeps,
  leader: Leader<QuorumLink>,
  pipeline: ProposingPipeline,
  end: (reason: string) => void,
  lastAckMs: (link: QuorumLink) => number,
): LeaderHandover {
  const { timers } = deps.runtime
  const { keepsConnections, areLocalSessionsEnabled } = deps.config.quorum
  let timer: TimerHandle | null = null
  const handover: LeaderHandover = new Handover(deps.serverId, leader, {
    knowsHandover: (link) => deps.limits.of(link).knowsHandover,
    closesConnections: (link) =>
      link === null ? !keepsConnections || areLocalSessionsEnabled : deps.limits.of(link).closesConnections === true,
    isOpen: (link) => link.isOpen,
    isDrained: () => pipeline.inProcess === 0,
    lastAckMs,
    startTimer: (delayMs) => {
      timer = timers.after(delayMs, () => handover.timedOut())
    },
    cancelTimer: () => timer?.cancel(),
    refuse: (requester, reason) => requester(reason),
    closeWrites: () => pipeline.close(),
    awaitDrain: () => pipeline.whenIdle(() => handover.progressed()),
    nameSuccessor: (successorId, links) => {
      for (const link of links) sendSuccessor(link, successorId)
      deps.member.successorNamed(successorId)
    },
    // Deferred, because the caller may be in the middle of a commit.
    resign: (reason) => timers.soon(() => end(reason)),
  })
  return handover
}
