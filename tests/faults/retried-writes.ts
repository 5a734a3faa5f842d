// Clients with `retryWrites` create sequential nodes while proxies cut their connections at random bytes and leaders are killed.

import { connect, isZooKeeperError, silentLogger, type ZooKeeper } from '@tskeeper/client'
import type { SeededRandom } from '@tskeeper/protocol/basics'
import { ProcessEnsemble } from '../support/process-ensemble.ts'
import { type ProxyLink, TcpProxy } from '../support/tcp-proxy.ts'
import { delay, expect, type FaultContext, type FaultSuite } from './suite.ts'

const CREATES = { quick: 5_000, full: 100_000 }
const CLIENTS = 4
const IN_FLIGHT_EACH = 25
/** A connection is cut after a random number of bytes up to one of these. The small one hits handshakes and recoveries. */
const CUT_BYTES_MAX = [600, 40_000, 40_000, 40_000]
const KILL_INTERVAL_MS = 2_000
/** Long enough that no session expires on a busy machine. */
const SESSION_TIMEOUT_MS = 60_000
const CALLS_PER_UNKNOWN_MIN = 10_000

export const retriedWritesSuite: FaultSuite = {
  name: 'retried-writes',
  cases: [{ name: 'with retryWrites, each create is applied once and reports its path', run: createUnderFaults, only: 'ours' }],
}

class CuttingProxy extends TcpProxy {
  cutCount = 0
  readonly #random: SeededRandom

  constructor(serverPort: number, random: SeededRandom) {
    super(serverPort)
    this.#random = random
  }

  protected override relay(link: ProxyLink): void {
    let bytesLeft = 1 + this.#random.below(this.#random.pick(CUT_BYTES_MAX))
    for (const [from, to] of [
      [link.client, link.server],
      [link.server, link.client],
    ] as const) {
      from.on('data', (chunk: Buffer) => {
        if (bytesLeft <= 0) return
        const passed = chunk.subarray(0, bytesLeft)
        bytesLeft -= passed.length
        if (bytesLeft > 0) to.write(passed)
        else {
          this.cutCount++
          to.write(passed, () => link.cut())
        }
      })
    }
  }
}

/** What a call has reported: the created path, or how it failed. */
type Report = `/${string}` | 'unknown' | 'not applied'

async function createUnderFaults(context: FaultContext): Promise<string> {
  const members = [1, 2, 3].map(() => ({ target: context.target }))
  await using ensemble = await ProcessEnsemble.start(members, { config: { maxSessionTimeout: SESSION_TIMEOUT_MS } })
  const proxies = await Promise.all(ensemble.clientPorts.map((port) => new CuttingProxy(port, context.random).listen()))
  const options = { sessionTimeoutMs: SESSION_TIMEOUT_MS, logger: silentLogger }
  const servers = proxies.map(({ address }) => address).join(',')
  const clients = await Promise.all(Array.from({ length: CLIENTS }, () => connect(servers, options)))
  let gapCount = 0
  for (const zk of clients) {
    zk.on('state', ({ cause }) => {
      if (cause?.message.includes('does not have the results') === true) gapCount++
    })
  }
  try {
    const creating = Promise.all(clients.map((zk, index) => createAll(zk, `/c${index}`, CREATES[context.size] / CLIENTS)))
    const [reports, killCount] = await Promise.all([creating, killLeaders(ensemble, creating, context)])
    await using reader = await connect(ensemble.clientPorts.map((port) => `127.0.0.1:${port}`).join(','), options)
    let nodeCount = 0
    for (const [index, own] of reports.entries()) {
      const names = await reader.children(`/c${index}`, { linearizable: true })
      checkNodes(`/c${index}`, names, own)
      nodeCount += names.length
    }
    const all = reports.flat()
    const [unknown = 0, unapplied = 0] = ['unknown', 'not applied'].map((kind) => all.filter((each) => each === kind).length)
    const cutCount = proxies.reduce((sum, proxy) => sum + proxy.cutCount, 0)
    const figures =
      `${all.length} calls, ${all.length - unknown - unapplied} resolved, ${nodeCount} nodes, ${unknown} unknown, ` +
      `${unapplied} rejected as not applied; ${cutCount} cuts, ${killCount} leaders killed, ${gapCount} moves from a member without records`
    expect(unknown * CALLS_PER_UNKNOWN_MIN < all.length, `too many outcomes are unknown: ${figures}`)
    // Six cuts in a row can hit the same request. The client then gives up on it and on the requests behind it.
    expect(unapplied * 100 < all.length, `too many calls were rejected: ${figures}`)
    return figures
  } finally {
    await Promise.all(clients.map((zk) => zk.close({ deadlineMs: 1_000 })))
    await Promise.all(proxies.map((proxy) => proxy.close()))
  }
}

/** Each node's name starts with the number of its call. Returns the reports in the order of the calls. */
async function createAll(zk: ZooKeeper, parent: string, count: number): Promise<Report[]> {
  await zk.create(parent)
  const reports: Report[] = []
  let next = 0
  const work = async (): Promise<void> => {
    for (let call = next++; call < count; call = next++) {
      try {
        reports[call] = (await zk.create(`${parent}/${call}-`, '', { mode: 'persistent-sequential' })) as Report
      } catch (error) {
        if (!isZooKeeperError(error, 'CONNECTION_LOSS')) throw error
        reports[call] = error.mayHaveBeenApplied ? 'unknown' : 'not applied'
      }
    }
  }
  await Promise.all(Array.from({ length: IN_FLIGHT_EACH }, work))
  return reports
}

/** Kills and restarts one leader after the other until `work` settles. Returns their number. */
async function killLeaders(ensemble: ProcessEnsemble, work: Promise<unknown>, context: FaultContext): Promise<number> {
  const done = Promise.allSettled([work]).then(() => true)
  for (let count = 0; ; count++) {
    const leader = await ensemble.whenServing()
    if (await Promise.race([done, delay(KILL_INTERVAL_MS * (0.5 + context.random.next()))])) return count
    await ensemble.kill(leader)
    await ensemble.launch(leader)
    context.progress(`killed leader ${leader}`)
  }
}

function checkNodes(parent: string, names: readonly string[], reports: readonly Report[]): void {
  const nodes = names
    .map((name) => ({ path: `${parent}/${name}`, call: Number.parseInt(name, 10), sequence: Number(name.slice(-10)) }))
    .sort((left, right) => left.sequence - right.sequence)
  for (const [index, { path, call }] of nodes.entries()) {
    const previous = nodes[index - 1]
    expect(call > (previous?.call ?? -1), `${path} is a duplicate or out of order: it follows ${previous?.path}`)
    expect(reports[call] === path || reports[call] === 'unknown', `${path} exists, but its call reported: ${reports[call]}`)
  }
  const paths = new Set(nodes.map(({ path }) => path))
  const missing = reports.find((report) => report.startsWith('/') && !paths.has(report))
  expect(missing === undefined, `${missing} was reported as created, but does not exist`)
}
