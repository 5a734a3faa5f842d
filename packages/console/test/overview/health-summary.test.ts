import type { Overview, QuorumStatus } from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import { healthSummary } from '../../src/overview/health-summary.ts'

const SERVER: Overview['server'] = {
  id: 1,
  mode: 'follower',
  state: 'serving',
  uptimeMs: 1,
  nodeCount: 5,
  dataBytes: 1,
  ephemeralCount: 0,
  watchCount: 0,
  sessionCount: 0,
}

function sentence(quorum: Partial<QuorumStatus> | null, state: Overview['server']['state'] = 'serving'): string[] {
  const all = { voterCount: 3, upCount: 3, unknownCount: 0, hasQuorum: true, spareCount: 1 }
  const { tone, headline, consequence } = healthSummary({
    server: { ...SERVER, state },
    members: [],
    quorum: quorum === null ? null : { ...all, ...quorum },
  })
  return [tone, headline, consequence]
}

test('the summary says how many voters are up and whether writes are available', () => {
  expect(sentence({})).toEqual(['good', 'All 3 voters are up', 'Any one of them can fail without stopping writes.'])
  expect(sentence({ voterCount: 5, upCount: 5, spareCount: 2 })[2]).toBe('Any 2 of them can fail without stopping writes.')
  expect(sentence({ upCount: 2, spareCount: 0 })).toEqual([
    'warning',
    '2 of 3 voters are up: writes are available',
    'Writes will stop if one more voter fails.',
  ])
  expect(sentence({ upCount: 1, hasQuorum: false, spareCount: 0 }, 'not serving')).toEqual([
    'bad',
    '1 of 3 voters is up: writes are unavailable',
    'Writes will resume when a majority of the voters is back.',
  ])
})

test('voters that cannot be queried are not reported as down while this server is serving', () => {
  expect(sentence({ upCount: 1, unknownCount: 2, hasQuorum: false, spareCount: 0 })).toEqual([
    'good',
    'Writes are available',
    '2 voters cannot be queried from here. This server is serving, so there is a quorum.',
  ])
})

test('the summary of a standalone server says that there is no failover', () => {
  expect(sentence(null)).toEqual(['good', 'This standalone server is serving', 'No other server takes over if it fails.'])
  expect(sentence(null, 'not serving')[0]).toBe('bad')
})
