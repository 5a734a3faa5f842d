// Summarizes the state of the ensemble in a headline and a consequence.

import type { Overview, QuorumStatus } from '@tskeeper/server/internal/admin/console/api'
import { pluralize } from '../text/quantities.ts'

export type HealthLevel = 'good' | 'warning' | 'bad'

export interface HealthSummary {
  readonly tone: HealthLevel
  readonly headline: string
  readonly consequence: string
}

export const NOT_RESPONDING: HealthSummary = {
  tone: 'bad',
  headline: 'This server is not responding',
  consequence: 'It is down, hung or unreachable. In an ensemble, the console of another member shows the current state.',
}

export function healthSummary({ server, quorum }: Overview): HealthSummary {
  if (quorum !== null) return quorumSentence(quorum, server.state === 'serving')
  if (server.state !== 'serving')
    return { tone: 'bad', headline: 'This server is not serving', consequence: 'It is starting or stopping.' }
  return {
    tone: 'good',
    headline: 'This standalone server is serving',
    consequence: 'No other server takes over if it fails.',
  }
}

function quorumSentence(
  { voterCount, upCount, unknownCount, hasQuorum, spareCount }: QuorumStatus,
  isServing: boolean,
): HealthSummary {
  const up =
    upCount === voterCount
      ? `All ${voterCount} voters are up`
      : `${upCount} of ${voterCount} voters ${upCount === 1 ? 'is' : 'are'} up`
  if (hasQuorum) {
    const isAnyDown = upCount + unknownCount < voterCount
    return {
      tone: isAnyDown || spareCount === 0 ? 'warning' : 'good',
      headline: upCount === voterCount ? up : `${up}: writes are available`,
      consequence:
        spareCount === 0
          ? 'Writes will stop if one more voter fails.'
          : `Any ${spareCount === 1 ? 'one' : spareCount} of them can fail without stopping writes.`,
    }
  }
  // A serving member has a leader, and a leader has a quorum. So enough of the unknown voters must be up.
  if (isServing && unknownCount > 0) {
    const consequence = `${pluralize(unknownCount, 'voter')} cannot be queried from here. This server is serving, so there is a quorum.`
    return { tone: 'good', headline: 'Writes are available', consequence }
  }
  return {
    tone: 'bad',
    headline: `${up}: writes are unavailable`,
    consequence: 'Writes will resume when a majority of the voters is back.',
  }
}
