// Connects the core's `LifeSigns`, which has the rules, to a leader's links and timers.

import { type Leader, LifeSigns } from '@tskeeper/core'
import type { TimerHandle } from '../../runtime/runtime.ts'
import { writeLifeSign } from './link/master-packets.ts'
import type { QuorumLink } from './link/quorum-link.ts'
import type { RoleDeps } from './role.ts'

export function makeLifeSigns(
  deps: RoleDeps,
  leader: Leader<QuorumLink>,
  resign: (reason: string) => void,
): LifeSigns<QuorumLink> {
  const { minSessionTimeoutMs, tickTimeMs, quorum } = deps.config
  const settings = {
    serverId: deps.serverId,
    leaderSilenceLimitMs: quorum.leaderSilenceLimitMs,
    minSessionTimeoutMs,
    tickTimeMs,
  }
  let timer: TimerHandle | null = null
  const signs = new LifeSigns(settings, leader, {
    abilitiesOf: (link) => deps.limits.of(link),
    startTimer: (delayMs) => {
      timer = deps.runtime.timers.after(delayMs, () => signs.intervalPassed())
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
