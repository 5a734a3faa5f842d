// A fleet of clients with short timeouts loses its connections while all disks are slow. Most try to resume their sessions. The others have
// restarted: they ask for new sessions, and their old ones expire together. A small `loadMax` lets hundreds stand for tens of thousands.
// When all are back, two of them flood the servers with requests about queues.

import { asError, hexText } from '@tskeeper/protocol/basics'
import { ErrorCode, Op, writeSetDataRequest } from '@tskeeper/protocol/server'
import { silentLogger } from '@tskeeper/server'
import { Violation } from '../invariants/violation.ts'
import { detachProbe } from '../probe/state-observer.ts'
import { scenarioWithFeatures } from '../scenario/generator.ts'
import { floodQueues } from '../workload/queue-flood.ts'
import { NO_SESSION, RawConnection, type RawReply, type RawSessionCredentials } from '../workload/raw-connection.ts'
import { Machine } from '../world/machine.ts'
import { VirtualNetwork } from '../world/virtual-network.ts'
import { World } from '../world/world.ts'
import { Ensemble } from './ensemble.ts'

const CLIENT_COUNT = 200
const LOAD_MAX = 16
const TIMEOUT_MS = 8000
const WAIT_TIMEOUT_MS = 1000
/**
 * The most log syncs that a write may wait for. One batch of connect requests and one of session expiries may be ahead of it, and each of
 * the three commits may first wait for a sync in progress.
 */
const SYNCS_PER_WRITE_MAX = 6

/** Returns the failure of the storm with this seed, or null. */
export function runReconnectStorm(seed: number): Promise<Error | null> {
  detachProbe()
  return run(new World(seed)).then(() => null, asError)
}

async function run(world: World): Promise<void> {
  world.limits = { ...world.limits, loadMax: LOAD_MAX }
  const network = new VirtualNetwork(world)
  const random = world.forkRandom()
  const features = random.pick([[], ['standalone'], ['observer'], ['observer', 'masters'], ['five-voters'], ['threads']])
  const scenario = scenarioWithFeatures(world.seed, ...features)
  const traits = { ...scenario.traits, tickMs: 1000, sessionTimeoutMs: TIMEOUT_MS }
  const expired = new Set<string | undefined>()
  const logger = { ...silentLogger, info: (line: string) => void expired.add(/^Expiring session (\w+)/.exec(line)?.[1]) }
  const { nodes } = new Ensemble(world, network, { ...scenario, traits, snapCount: 100_000 }, () => logger)
  const slowMs = random.pick([200, 600, 1200])
  const setSyncs = (ms: number) => {
    for (const { disk } of nodes) Object.assign(disk.pace, { syncMinMs: ms, syncMaxMs: ms })
  }
  const fail = (invariant: string, text: string) => world.fail(new Violation(invariant, text))

  const makeClient = (index: number) => {
    const machine = new Machine(world, `client${index}`, `10.1.${index >> 8}.${index & 255}`)
    machine.boot()
    network.addMachine(machine)
    const deps = { machine, network, sessionTimeoutMs: TIMEOUT_MS, onViolation: (error: unknown) => world.fail(error) }
    const client = { session: NO_SESSION, connection: null as RawConnection | null }
    // Some clients know only one server, and some send a request without waiting for the response.
    const known = index % 2 === 0 ? [random.pick(nodes)] : nodes
    const onOpen = () => index % 5 === 0 && write(client.connection)
    const onResponse = (session: RawSessionCredentials) => {
      if (session === NO_SESSION) fail('waiting is not silence', `the session of ${machine.name} has expired`)
      client.session = session
    }
    const onLost = () =>
      machine.after(random.below(WAIT_TIMEOUT_MS), () => {
        const { address } = random.pick(known).machine
        const connection = new RawConnection(deps, {
          address,
          session: client.session,
          lastZxidSeen: 0,
          onOpen,
          onResponse,
          onLost,
        })
        client.connection = connection
        machine.after(WAIT_TIMEOUT_MS, () => connection.isOpen || connection.lose())
      })
    onLost()
    return client
  }

  for (const node of nodes) world.after(0, () => node.start())
  setSyncs(1)
  const writer = makeClient(CLIENT_COUNT + 1)
  const clients = Array.from({ length: CLIENT_COUNT }, (_, index) => makeClient(index + 1))
  const areAllIn = () => [...clients, writer].every(({ connection }) => connection?.isOpen)
  if (!(await world.runUntil(60_000, areAllIn)))
    throw new Violation('overload ends', 'the clients never get their first sessions')

  const writerConnection = writer.connection
  setSyncs(slowMs)
  const restarted = clients.filter(() => random.next() < 0.4)
  const dead = restarted.map(({ session }) => hexText(session.sessionId))
  for (const client of restarted) client.session = NO_SESSION
  for (const { connection } of clients) connection?.lose()
  for (const endMs = world.nowMs + 2 * TIMEOUT_MS; world.nowMs < endMs;) {
    let isWritten = false
    write(writerConnection, ({ code }) => {
      isWritten = code === ErrorCode.OK
    })
    if (!(await world.runUntil(world.nowMs + SYNCS_PER_WRITE_MAX * slowMs, () => isWritten)))
      fail('writes go on', `a write fails, or takes more than ${SYNCS_PER_WRITE_MAX} syncs of ${slowMs} ms`)
  }
  if (slowMs * 4 < WAIT_TIMEOUT_MS && clients.filter(({ connection }) => connection?.isOpen).length < TIMEOUT_MS / slowMs)
    fail('clients return', 'fewer clients are back than one for every second sync')
  if (!dead.some((id) => expired.has(id))) fail('expiries go on', 'no abandoned session has expired')

  setSyncs(10)
  if (!(await world.runUntil(world.nowMs + TIMEOUT_MS, () => areAllIn() && dead.every((id) => expired.has(id)))))
    throw new Violation('overload ends', 'a timeout after the disks have recovered, clients are out or abandoned sessions live')

  const [queueWriter, queueReader] = clients.flatMap(({ connection }) => connection ?? [])
  if (queueWriter && queueReader) await floodQueues(world, random, queueWriter, queueReader)
}

function write(connection: RawConnection | null, onReply?: (reply: RawReply) => void): void {
  void connection?.sendRequest(Op.setData, (out) => writeSetDataRequest(out, { path: '/', data: null, version: -1 }), onReply)
}
