// Connects the core's `FastHeartbeats`, which has the rules, to a leader's links and timers.

import { FastHeartbeats, type Leader } from '@tskeeper/core'
import type { TimerHandle } from '../runtime/runtime.ts'
import { writeFastHeartbeat } from './link/learner-master-packets.ts'
import type { QuorumLink } from './link/quorum-link.ts'
import type { RoleDeps } from './role.ts'

export function makeFastHeartbeats(
  deps: RoleDeps,
  leader: Leader<QuorumLink>,
  resign: (reason: string) => void,
): FastHeartbeats<QuorumLink> {
  const { minSessionTimeoutMs, tickTimeMs, quorum } = deps.config
  const settings = {
    serverId: deps.serverId,
    leaderSilenceLimitMs: quorum.leaderSilenceLimitMs,
    minSessionTimeoutMs,
    tickTimeMs,
  }
  let timer: TimerHandle | null = null
  const heartbeats: FastHeartbeats<QuorumLink> = new FastHeartbeats(settings, leader, {
    hasLeases: (link) => deps.limits.of(link).hasLeases,
    startTimer: (delayMs) => {
      timer = deps.runtime.timers.after(delayMs, () => heartbeats.intervalPassed())
    },
    cancelTimer: () => timer?.cancel(),
    sendFastHeartbeat: (link, isFailoverAllowed, reportsLearnerSilent) => {
      writeFastHeartbeat(link.out, leader.round, isFailoverAllowed, reportsLearnerSilent, heartbeats.isPartitioned)
      link.flush()
    },
    resign,
    signed: (isFailoverAllowed) => deps.clients.fastHeartbeat(isFailoverAllowed, heartbeats.isPartitioned),
    contacted: () => deps.clients.partition.heard(),
  })
  return heartbeats
}
