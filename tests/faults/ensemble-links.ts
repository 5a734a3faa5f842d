// Checks the links between members, and the effects on clients when links and leaders stop.

import { LinkProxies } from '../support/link-proxy.ts'
import { ProcessEnsemble } from '../support/process-ensemble.ts'
import type { RawClient } from '../support/raw-client.ts'
import { until } from '../support/waiting.ts'
import { delay, expect, type FaultContext, type FaultSuite } from './suite.ts'

const TICK_MS = 500
const SYNC_LIMIT_TICKS = 6
const SYNC_LIMIT_MS = TICK_MS * SYNC_LIMIT_TICKS
/** Tolerance for a machine that other programs use, too. */
const SLACK_MS = 5000
const SESSION_TIMEOUT_MS = 10_000
const ELECTION_LIMIT_MS = 1000
const ELECTION_ROUNDS = 4

/** The numbers of the packets between a learner and its leader. */
const PACKET_NAMES: Readonly<Record<number, string>> = { 1: 'REQUEST', 2: 'PROPOSAL', 3: 'ACK', 4: 'COMMIT' }

export const ensembleLinksSuite: FaultSuite = {
  name: 'ensemble-links',
  cases: [
    {
      name: 'a write through a follower is forwarded, proposed to all, committed, and then answered',
      run: traceWrite,
    },
    {
      name: 'a follower with a stalled link serves stale data, catches up afterwards, and drops its clients if the stall lasts',
      run: staleFollower,
    },
    { name: 'a follower serves reads while its leader is paused', run: readWithoutLeader },
    { name: 'a leader is elected within a second at startup and after the leader is killed', run: timedElections },
  ],
}

interface Stage {
  readonly ensemble: ProcessEnsemble
  readonly links: LinkProxies
  readonly leader: number
  /** A follower and the other follower. */
  readonly near: number
  readonly far: number
}

async function withStage(context: FaultContext, play: (stage: Stage) => Promise<string>): Promise<string> {
  await using links = new LinkProxies()
  const members = Array.from({ length: 3 }, () => ({ target: context.target }))
  await using ensemble = await ProcessEnsemble.plan(members, {
    // These cases test syncLimit alone.
    config: { tickTime: TICK_MS, syncLimit: SYNC_LIMIT_TICKS, 'leader.silenceLimitMs': 0 },
    addressOf: (from, to) => links.addressOf(from, to),
  })
  await links.open(ensemble.ports)
  for (const id of ensemble.ids) await ensemble.launch(id)
  const leader = await ensemble.whenServing()
  const [near = 0, far = 0] = ensemble.ids.filter((id) => id !== leader)
  return await play({ ensemble, links, leader, near, far })
}

/** The packets in one direction of a link, starting between two packets. */
class PacketReader {
  #rest: Buffer = Buffer.alloc(0)

  /** The types of all complete packets so far. */
  take(bytes: Buffer): number[] {
    this.#rest = Buffer.concat([this.#rest, bytes])
    const types: number[] = []
    for (;;) {
      const end = this.#end()
      if (end === null) return types
      types.push(this.#rest.readInt32BE(0))
      this.#rest = this.#rest.subarray(end)
    }
  }

  /**
   * Where the first packet ends, null if that has not come.
   *
   *   int type | long zxid | field data | int count, or -1 | count * (field scheme | field id)     field = int length, or -1 | bytes
   */
  #end(): number | null {
    const afterData = this.#afterField(12)
    if (afterData === null || this.#rest.length < afterData + 4) return null
    let end: number | null = afterData + 4
    for (let fields = this.#rest.readInt32BE(afterData) * 2; fields > 0 && end !== null; fields--) end = this.#afterField(end)
    return end
  }

  #afterField(start: number): number | null {
    if (this.#rest.length < start + 4) return null
    const end = start + 4 + Math.max(this.#rest.readInt32BE(start), 0)
    return this.#rest.length < end ? null : end
  }
}

function traceWrite(context: FaultContext): Promise<string> {
  return withStage(context, async ({ ensemble, links, near, far }) => {
    const client = await ensemble.connect(near, { timeoutMs: SESSION_TIMEOUT_MS, pingIntervalMs: 0 })
    await client.create('/x', '')
    await delay(TICK_MS)
    const traces = new Map<number, string[]>([
      [near, []],
      [far, []],
    ])
    const readers = new Map<string, PacketReader>()
    links.tap = (from, _to, way, bytes) => {
      const key = `${from} ${way}`
      const reader = readers.get(key) ?? new PacketReader()
      readers.set(key, reader)
      for (const type of reader.take(bytes)) {
        const name = PACKET_NAMES[type]
        if (name !== undefined) traces.get(from)?.push(name)
      }
    }
    await client.setData('/x', 'traced')
    traces.get(near)?.push('reply')
    const isWhole = (trace: readonly string[] = []): boolean => trace.includes('ACK') && trace.includes('COMMIT')
    await until(() => isWhole(traces.get(near)) && isWhole(traces.get(far)), 'both acknowledge and receive the commit', 5000)
    links.tap = null
    const mine = traces.get(near) ?? []
    const other = traces.get(far) ?? []
    const said = `near: ${mine.join(' ')}; far: ${other.join(' ')}`
    // A follower's own acknowledgement may come after the commit if the other follower was faster.
    const inOrder = mine.filter((name) => name !== 'ACK').join(' ')
    expect(inOrder === 'REQUEST PROPOSAL COMMIT reply', said)
    expect(mine.indexOf('ACK') > mine.indexOf('PROPOSAL'), said)
    expect(other.filter((name) => name !== 'ACK').join(' ') === 'PROPOSAL COMMIT', said)
    return said
  })
}

function staleFollower(context: FaultContext): Promise<string> {
  return withStage(context, async ({ ensemble, links, leader, near }) => {
    const writer = await ensemble.connect(leader, { timeoutMs: SESSION_TIMEOUT_MS })
    const reader = await ensemble.connect(near, { timeoutMs: SESSION_TIMEOUT_MS })
    await writer.create('/x', 'before')
    await reader.sync('/x')
    setLinks(links, ensemble, near, 'held')
    await writer.setData('/x', 'after')
    expect((await reader.getText('/x')) === 'before', 'a follower with a stalled link shows a write that it cannot have received')
    await delay(TICK_MS)
    setLinks(links, ensemble, near, 'whole')
    const healedMs = performance.now()
    await until(async () => (await reader.getText('/x')) === 'after', 'the follower shows the write', SYNC_LIMIT_MS)
    const freshMs = performance.now() - healedMs

    setLinks(links, ensemble, near, 'held')
    const heldMs = performance.now()
    await until(() => reader.isClosed, 'the follower drops its client', SYNC_LIMIT_MS * 2 + SLACK_MS)
    const droppedMs = performance.now() - heldMs
    expect(droppedMs > SYNC_LIMIT_MS / 2, `the follower dropped its client after only ${droppedMs} ms`)
    await writer.setData('/x', 'meanwhile')
    setLinks(links, ensemble, near, 'whole')
    await ensemble.whenServing()
    await ensemble.checkTrees()
    return `fresh after ${Math.round(freshMs)} ms, clients dropped after ${Math.round(droppedMs)} ms of silence`
  })
}

function setLinks(links: LinkProxies, ensemble: ProcessEnsemble, id: number, state: 'held' | 'whole'): void {
  for (const other of ensemble.ids) if (other !== id) links.set(id, other, state)
}

function readWithoutLeader(context: FaultContext): Promise<string> {
  return withStage(context, async ({ ensemble, leader, near }) => {
    const client: RawClient = await ensemble.connect(near, { timeoutMs: SESSION_TIMEOUT_MS })
    await client.create('/x', 'here')
    await ensemble.process(leader).freeze()
    const reads = 200
    for (let i = 0; i < reads; i++) expect((await client.getText('/x')) === 'here', 'the follower returned the wrong data')
    ensemble.process(leader).thaw()
    await client.close()
    return `${reads} reads`
  })
}

/** The shortest of several measurements, because a busy machine makes the others longer. */
async function timedElections(context: FaultContext): Promise<string> {
  const members = Array.from({ length: 3 }, () => ({ target: context.target }))
  await using ensemble = await ProcessEnsemble.plan(members, { config: { tickTime: TICK_MS } })
  const startsMs: number[] = []
  const electedMs: number[] = []
  const replacedMs: number[] = []
  for (let round = 0; round < ELECTION_ROUNDS; round++) {
    const startedMs = performance.now()
    for (const id of ensemble.ids) await ensemble.launch(id)
    await until(() => ensemble.ids.every((id) => ensemble.process(id).log().includes('LOOKING')), 'all members look for a leader')
    const lookingMs = performance.now()
    const leader = await ensemble.whenServing()
    electedMs.push(performance.now() - lookingMs)
    startsMs.push(performance.now() - startedMs)
    const killedMs = performance.now()
    await ensemble.kill(leader)
    await ensemble.whenServing()
    replacedMs.push(performance.now() - killedMs)
    for (const id of ensemble.runningIds) await ensemble.kill(id)
  }
  const start = Math.min(...startsMs)
  const replaced = Math.min(...replacedMs)
  const text = `started ${rounded(startsMs)} ms, elected ${rounded(electedMs)} ms, replaced ${rounded(replacedMs)} ms`
  // Java alone needs most of a second to start.
  const startLimitMs = context.target === 'ours' ? ELECTION_LIMIT_MS : ELECTION_LIMIT_MS * 5
  expect(Math.min(...electedMs) < startLimitMs && replaced < ELECTION_LIMIT_MS, text)
  // Loading three processes measures the machine's speed, which does not gate a change.
  if (context.size === 'full') expect(start < startLimitMs, text)
  return text
}

function rounded(durations: readonly number[]): string {
  return durations.map((duration) => Math.round(duration)).join(' ')
}
