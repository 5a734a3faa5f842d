import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'

/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

test(
  'with retryWrites every call has a known outcome if only connections break',
  async () => {
    const scenario = scenarioWithFeatures(1, 'counting', 'abandoned', 'flaky-client')
    // Deadlines end the wait, and a series of lost handshakes can outlast the session.
    const clients = scenario.clients.map((plan) => plan.map((operation) => ({ ...operation, deadlineMs: null })))
    const faults = scenario.faults.map((fault) => ({ ...fault, handshakeCount: 0 }))
    const { failure, calls } = await simulate({ ...scenario, clients, faults })
    expect(failure).toBeNull()
    expect(calls.interrupted).toBeGreaterThan(10)
    expect(calls.unknown).toBe(0)
  },
  RUN_LIMIT_MS,
)
