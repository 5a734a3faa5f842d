// Elections over real sockets, which open, close and refuse connections differently from the in-memory network.

import { makeQuorumVerifier, parseMembership } from '@tskeeper/core'
import { PortPool } from '@tskeeper/harness/ports'
import { silentLogger } from '@tskeeper/protocol/basics'
import { PeerState } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ElectionService } from '../../src/ensemble/election/election-service.ts'
import { nodeRuntime } from '../../src/runtime/node/node-runtime.ts'

const HOST = '127.0.0.1'
const runtime = nodeRuntime()

/** Outside the ranges that other tests and outgoing connections use. */
const portPool = new PortPool(32_000, 700)

const settings = {
  electionConnectTimeoutMs: 5000,
  handshakeTimeoutMs: 2500,
  notificationIntervalMinMs: 200,
  notificationIntervalMaxMs: 60_000,
  electionBindAttemptsMax: 0,
  isPeerKeepAliveOn: false,
  listensOnAllAddresses: false,
  isMultiAddressEnabled: false,
  reachabilityCheckTimeoutMs: 1000,
  authentication: null,
  oracle: null,
  formerAddresses: [],
  history: { clusterId: () => 0, hasTransactions: () => true, compare() {} },
  quorumProofMs: 20_000,
}

interface Outcome {
  readonly service: ElectionService
  readonly decided: Promise<string>
}

function startLooking(serverId: number, lines: ReadonlyMap<string, string>): Outcome {
  const committed = makeQuorumVerifier(parseMembership(lines, 0, false))
  const { promise: decided, resolve: tell, reject: fail } = Promise.withResolvers<string>()
  const role = committed.member(serverId)?.role ?? 'participant'
  const configuration = { role, committed, lastSeen: null }
  const recovered = { lastZxid: 0, currentEpoch: 0 }
  const service = new ElectionService(serverId, configuration, recovered, settings, runtime, silentLogger, {
    decided: (state, vote) => tell(`${Object.keys(PeerState)[state]} ${vote.leader}`),
    adoptConfiguration: () => false,
    voterLooking: () => {},
    leaderReplaced: () => {},
    leaderMissed: () => {},
    failed: fail,
  })
  service.lookForLeader(0, 0)
  return { service, decided }
}

test('two voters and an observer elect a leader, and a restarted server finds the leader, whichever side opens the connection', async () => {
  const lines = new Map<string, string>()
  for (const id of [1, 2, 3]) lines.set(`server.${id}`, `${HOST}:1:${await portPool.take()}${id === 3 ? ':observer' : ''}`)
  // A quorum needs both voters, so the outcome does not depend on their timing.
  const servers = [1, 2, 3].map((id) => startLooking(id, lines))
  expect(await Promise.all(servers.map(({ decided }) => decided))).toEqual(['following 2', 'leading 2', 'observing 2'])
  for (const { service } of [servers[0], servers[2]].filter((server) => server !== undefined)) service.stop()
  const again = [1, 3].map((id) => startLooking(id, lines))
  expect(await again[0]?.decided).toBe('following 2')
  expect(await again[1]?.decided).toBe('observing 2')
  for (const { service } of [...servers, ...again]) service.stop()
})
