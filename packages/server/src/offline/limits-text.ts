// Formats a queue's limits for the command line and the console. This module also runs in the browser.

import type { QueueLimits } from '@tskeeper/protocol/layouts'
import type { InvalidLimits } from '@tskeeper/protocol/recipe-state'
import { exactDurationText } from './time-format.ts'

/** Such as `5 running, 100 per 1 min`. Empty without limits. */
export function limitsText(limits: QueueLimits | InvalidLimits): string {
  if ('invalidText' in limits) return 'invalid, so no job starts'
  const { runningMax, rate } = limits
  const parts = [runningMax && `${runningMax} running`, rate && `${rate.count} per ${exactDurationText(rate.windowMs)}`]
  return parts.filter((part) => part !== null).join(', ')
}
