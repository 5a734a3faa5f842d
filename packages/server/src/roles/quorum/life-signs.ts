// Connects the core's `LifeSigns`, which has the rules, to a leader's links and timers.

import { type Leader, LifeSigns } from '@tskeeper/core'
import type { TimerHandle } from '../../runtime/runtime.ts'
import { writeLifeSign } from './link/master-packets.ts'
import type { QuorumLink } from './link/quorum-link.ts'
import type { RoleParts } from './role-parts.ts'

export function makeLifeSigns(
  parts: RoleParts,
  leader: Leader<QuorumLink>,
  resign: (reason: string) => void,
): LifeSigns<QuorumLink> {
  const { minSessionTimeoutMs, tickTimeMs, quorum } = parts.config
  const settings = {
    serverId: parts.serverId,
    leaderSilenceLimitMs: quorum.leaderSilenceLimitMs,
    minSessionTimeoutMs,
    tickTimeMs,
  }
  let timer: TimerHandle | null = null
  const signs = new LifeSigns(settings, leader, {
    abilitiesOf: (link) => parts.limits.of(link),
    startTimer: (delayMs) => {
      timer = parts.runtime.timers.after(delayMs, () => signs.intervalPassed())
    },
    cancelTimer: () => timer?.cancel(),
    sendSign: (link, isFailoverAllowed, isUnheard) => {
      writeLifeSign(link.out, leader.round, isFailoverAllowed, isUnheard)
      link.flush()
    },
    resign,
  })
  return signs
}
