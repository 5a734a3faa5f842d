// Tests the metrics that members measure about each other. Each metric must change when its event happens.

import { connect } from '@tskeeper/client'
import { startEnsemble, type TestEnsemble, type TestServer } from '@tskeeper/testing'
import { expect, test, vi } from 'vitest'
import type { MetricDefinition } from '../../../packages/server/src/telemetry/metrics/metric-definition.ts'
import { METRICS } from '../../../packages/server/src/telemetry/metrics/metric-table.ts'
import { connectRequest, RawClient } from '../../support/raw-client.ts'
import { RawConnection } from '../../support/raw-connection.ts'
import { ask } from '../ask.ts'

const HOST = '127.0.0.1'
const WRITES = 10

vi.setConfig({ testTimeout: 120_000 })

type Numbers = ReadonlyMap<string, number>

/** The numbers of `mntr`, without `zk_`. */
async function monitor(server: TestServer): Promise<Numbers> {
  const lines = (await ask(server.port, 'mntr')).trimEnd().split('\n')
  return new Map(lines.map((line) => line.replace(/^zk_/, '').split('\t')).map(([key = '', value]) => [key, Number(value)]))
}

/** The increase of each of these numbers at the server since `before`. */
async function growth(server: TestServer, before: Numbers, names: readonly string[]): Promise<Record<string, number>> {
  const now = await monitor(server)
  return Object.fromEntries(names.map((name) => [name, (now.get(name) ?? 0) - (before.get(name) ?? 0)]))
}

/** Sends simultaneous writes and a read after them. At the end all members have applied all of them. */
async function write(ensemble: TestEnsemble, server: TestServer, count = WRITES): Promise<void> {
  await using client = await connect(server.connectString)
  const writes = Array.from({ length: count }, (_, index) => client.set('/', String(index)))
  await Promise.all([...writes, client.get('/')])
  for (const other of ensemble.servers) {
    if (!other.isRunning) continue
    await using reader = await connect(other.connectString)
    await reader.sync('/')
  }
}

/** A client moves its session from one server to the other. */
async function move(from: TestServer, to: TestServer): Promise<void> {
  const client = await RawClient.connect(HOST, from.port)
  const { sessionId, password } = client
  client.destroy()
  const moved = await RawClient.connect(HOST, to.port, { sessionId, password })
  expect(moved.sessionId).toBe(sessionId)
  await moved.close()
}

test('writes show in the metrics of the leader, of a follower and of an observer, wherever their client is', async () => {
  await using ensemble = await startEnsemble(3, { observers: 1, properties: { observerMasterPort: 2191 } })
  const leader = await ensemble.whenReady()
  const [follower] = ensemble.followers() as [TestServer]
  const observer = ensemble.server(4)
  const servers = [leader, follower, observer]
  const before = await Promise.all(servers.map(monitor))
  for (const server of servers) await write(ensemble, server)
  const measured = (server: TestServer, names: readonly string[]): Promise<Record<string, number>> =>
    growth(server, before[servers.indexOf(server)] as Numbers, names)

  // At the same time other sessions open and close.
  const all = 3 * WRITES
  const everywhere = [
    'request_commit_queued',
    'cnt_local_write_committed_time_ms',
    'cnt_server_write_committed_time_ms',
    'cnt_write_commitproc_time_ms',
    'cnt_read_commitproc_time_ms',
    'cnt_commit_process_time',
    'sync_processor_request_queued',
    'sum_sync_processor_batch_size',
    'sum_sync_processor_queue_size',
    'cnt_sync_processor_queue_time_ms',
    'cnt_sync_processor_queue_flush_time_ms',
    'cnt_sync_processor_queue_and_flush_time_ms',
    'cnt_write_final_proc_time_ms',
    'cnt_sync_process_time',
  ]
  for (const server of servers) {
    const grown = await measured(server, everywhere)
    const where = server.describe()
    expect(grown['request_commit_queued'], where).toBeGreaterThanOrEqual(all)
    expect(grown['cnt_local_write_committed_time_ms'], where).toBeGreaterThanOrEqual(WRITES)
    expect(grown['cnt_server_write_committed_time_ms'], where).toBeGreaterThanOrEqual(2 * WRITES)
    expect(grown['cnt_write_commitproc_time_ms'], where).toBe(grown['cnt_local_write_committed_time_ms'])
    expect(grown['cnt_read_commitproc_time_ms'], where).toBe(1)
    expect(grown['cnt_commit_process_time'], where).toBeGreaterThan(0)
    expect(grown['cnt_sync_process_time'], where).toBeGreaterThan(0)
    for (const name of everywhere.slice(-8, -1)) expect(grown[name], `${name} of ${where}`).toBeGreaterThanOrEqual(all)
  }
  const ages = ['cnt_proposal_latency', 'cnt_proposal_ack_creation_latency', 'cnt_commit_propagation_latency']
  const atFollower = await measured(follower, [...ages, 'sum_learner_request_processor_queue_size'])
  for (const [name, count] of Object.entries(atFollower))
    expect(count, name).toBeGreaterThanOrEqual(name.startsWith('cnt') ? all : WRITES)
  const atLeader = await measured(leader, ages)
  expect(atLeader).toMatchObject({ cnt_proposal_latency: 0, cnt_commit_propagation_latency: 0 })
  expect(atLeader['cnt_proposal_ack_creation_latency']).toBeGreaterThanOrEqual(all)
  const atObserver = await measured(observer, ages)
  expect(atObserver).toMatchObject({ cnt_proposal_latency: 0, cnt_proposal_ack_creation_latency: 0 })
  expect(atObserver['cnt_commit_propagation_latency']).toBeGreaterThanOrEqual(all)

  const id = follower.id
  const links = [`cnt_${id}_ack_latency`, `sum_${id}_learner_handler_qp_size`, `cnt_${id}_learner_handler_qp_time_ms`]
  const ofFollower = await measured(leader, links)
  expect(ofFollower[links[0] as string]).toBeGreaterThan(0)
  // One proposal and one commit for each write.
  expect(ofFollower[links[1] as string]).toBeGreaterThanOrEqual(2 * all)
  expect(ofFollower[links[2] as string]).toBeGreaterThan(0)
})

/** Metrics that this test cannot trigger. The simulator's tests cover them. */
const ELSEWHERE: ReadonlySet<string> = new Set(['quit_leading_due_to_disloyal_voter'])

function isOfEnsembles({ scope, kind, name }: MetricDefinition): boolean {
  return (scope === 'ensemble' || scope === 'leader' || scope === 'learner') && !kind.startsWith('gauge') && !ELSEWHERE.has(name)
}

/** Whether the server shows a value with this name. */
function isShown(numbers: Numbers, { kind, name }: MetricDefinition): boolean {
  if (kind === 'counter') return (numbers.get(name) ?? 0) > 0
  if (kind === 'summary') return (numbers.get(`cnt_${name}`) ?? 0) > 0
  return [...numbers].some(([key, value]) => key.startsWith('cnt_') && key.endsWith(`_${name}`) && value > 0)
}

test('every ensemble metric changes while members stop and start', async () => {
  // A follower that lacks more than the 500 transactions in the leader's memory gets a snapshot.
  const properties = { observerMasterPort: 2191, snapshotSizeFactor: -1 }
  await using ensemble = await startEnsemble(3, { observers: 1, properties })
  const leader = await ensemble.whenReady()
  const [follower, other] = ensemble.followers() as [TestServer, TestServer]
  const seen = new Set<string>()
  const look = async (): Promise<void> => {
    for (const server of ensemble.servers) {
      if (server.mode === null) continue
      const numbers = await monitor(server)
      for (const metric of METRICS) if (isShown(numbers, metric)) seen.add(metric.name)
    }
  }
  for (const server of ensemble.servers) await write(ensemble, server)
  await move(other, follower)

  const before = await monitor(leader)
  for (const missed of [1, 600]) {
    other.kill()
    await write(ensemble, leader, missed)
    await other.start()
    await ensemble.whenReady()
  }
  // One at the start and one at the end of each.
  const syncs = await growth(leader, before, ['cnt_inflight_diff_count', 'cnt_inflight_snap_count'])
  for (const [name, count] of Object.entries(syncs)) expect(count, name).toBeGreaterThanOrEqual(2)
  await look()

  await using kept = await connect(leader.connectString)
  // Without a quorum this session stays half made, so its connection is not kept.
  const opening = await RawConnection.open(HOST, leader.port)
  opening.sendFrame(connectRequest({}))
  for (const server of [follower, other]) server.kill()
  await opening.waitForClose()
  await vi.waitFor(() => expect(leader.mode).toBeNull(), 30_000)
  const refused = await RawConnection.open(HOST, leader.port)
  refused.sendFrame(connectRequest({}))
  await refused.waitForClose()
  for (const server of [follower, other]) await server.start()
  await ensemble.whenReady()
  await kept.sync('/')
  expect((await monitor(leader)).get('cnxn_closed_without_zk_server_running')).toBeGreaterThanOrEqual(1)
  await look()

  expect(METRICS.filter((metric) => isOfEnsembles(metric) && !seen.has(metric.name)).map(({ name }) => name)).toEqual([])
})
