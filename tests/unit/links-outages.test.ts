import { describe, expect, it } from 'vitest'
import { DOCUMENTED_SCENARIOS, parseScenario } from '../faults/links/failures.ts'
import { COLUMNS, longestPauseMs, type Outage } from '../faults/links/outage-report.ts'

describe('a scenario of the benchmark of links', () => {
  it('keeps the order, targets and offsets of its failures', () => {
    const { steps } = parseScenario('hung-disk:follower,kill:same@1500')
    expect(steps.map(({ failure, target, offsetMs }) => [failure.name, target, offsetMs])).toEqual([
      ['hung-disk', 'follower', 0],
      ['kill', 'same', 1500],
    ])
  })

  it.each([
    ['kill', 'FAILURE:TARGET'],
    ['kill:leader,kill:other@1.5', 'FAILURE:TARGET'],
    ['flood:leader', "no failure 'flood'"],
    ['kill:observer', "no target 'observer'"],
    ['kill:same', 'needs an earlier failure'],
  ])('is rejected if it reads %s', (text, message) => {
    expect(() => parseScenario(text)).toThrow(message)
  })

  it('is valid for each row of the manual', () => {
    expect(() => DOCUMENTED_SCENARIOS.map(parseScenario)).not.toThrow()
  })
})

describe('the report of an outage', () => {
  it("measures the pause from the failure, across all clients' acknowledgements", () => {
    expect(longestPauseMs([0, 5900, 7000, 6400], 5000, 7100)).toBe(900)
  })

  it('does not take the end of the run for the end of a pause', () => {
    expect(longestPauseMs([100, 200], 0, 60_000)).toBe(Number.POSITIVE_INFINITY)
  })

  it('has the median pauses and the worst losses', () => {
    const endless = Number.POSITIVE_INFINITY
    const runs: Outage[] = [
      { ensemblePauseMs: 100, clientPauseMs: 100, retryingClientPauseMs: 100, lostLocks: [], lostSessions: [], members: '' },
      {
        ensemblePauseMs: endless,
        clientPauseMs: endless,
        retryingClientPauseMs: endless,
        lostLocks: [6000, 15_000],
        lostSessions: null,
        members: '',
      },
      { ensemblePauseMs: 900, clientPauseMs: endless, retryingClientPauseMs: 3200, lostLocks: [], lostSessions: [], members: '' },
    ]
    expect(Object.values(COLUMNS).map((textOf) => textOf(runs))).toEqual(['0.9 s', '3.2 s', 'no end', '2 (6, 15 s)', 'unknown'])
  })
})
