// Faults of an ensemble's members under a checked load: processes stop and continue, or are killed, one or all.

import { WriteLoad } from '../compat/suites/write-load.ts'
import { ProcessEnsemble } from '../support/process-ensemble.ts'
import { RawClient, RawCreateMode } from '../support/raw-client.ts'
import { ConnectionClosedError } from '../support/raw-connection.ts'
import type { ServerConfig } from '../support/server-process.ts'
import { delay, expect, type FaultContext, type FaultSuite } from './suite.ts'

const TICK_MS = 500
const SYNC_LIMIT_TICKS = 4
const CONFIG: ServerConfig = {
  tickTime: TICK_MS,
  syncLimit: SYNC_LIMIT_TICKS,
  initLimit: 10,
  snapCount: 3000,
  'leader.silenceLimitMs': 0,
}
const SYNC_LIMIT_MS = SYNC_LIMIT_TICKS * TICK_MS
/** Tolerance for a machine that other programs use, too. */
const SLACK_MS = 8000
const QUICK_ROUNDS = 3
/** A follower's default time-out, and the time for an election and a write. A busy machine needs more for each. */
const SILENT_LEADER_LIMIT_MS = 1500
const HARMLESS_PAUSE_MS = 500
const FULL_ROUNDS = 40

export const ensembleSuite: FaultSuite = {
  name: 'ensemble',
  cases: [
    {
      name: 'a paused leader is replaced, and a write that only it received is acknowledged only if the new leader has it',
      run: frozenLeader,
    },
    {
      name: 'a silent leader is replaced long before syncLimit, and short pauses cause no election',
      run: silentLeader,
      only: 'ours',
    },
    { name: 'a paused follower delays no write, and catches up when it resumes', run: frozenFollower },
    { name: 'killing one, two or all members under load loses no acknowledged write', run: killedMembers },
  ],
}

function startThree(context: FaultContext): Promise<ProcessEnsemble> {
  return ProcessEnsemble.start(
    [1, 2, 3].map(() => ({ target: context.target })),
    { config: CONFIG },
  )
}

/**
 * Waits until all members have the same data. A server that was stopped may still serve until it notices; then it closes its
 * connections.
 */
async function comeIntoStep(ensemble: ProcessEnsemble): Promise<void> {
  await ensemble.readWhenServing('all members are in sync', () => ensemble.checkTrees())
}

async function frozenLeader(context: FaultContext): Promise<string> {
  await using ensemble = await startThree(context)
  const leader = await ensemble.whenServing()
  const server = ensemble.process(leader)
  const client = await RawClient.connect(server.host, server.port, { timeoutMs: 20_000 })
  await client.create('/x', 'before')
  await server.freeze()
  const frozenMs = performance.now()
  const outcome = client.setData('/x', 'alone').then(
    () => 'acknowledged',
    () => 'unknown',
  )
  const next = await ensemble.whenServing(ensemble.ids.filter((id) => id !== leader))
  const replacedMs = performance.now() - frozenMs
  expect(replacedMs >= SYNC_LIMIT_MS / 2, `the leader was replaced after ${replacedMs} ms of pause`)
  expect(replacedMs <= SYNC_LIMIT_MS + SLACK_MS, `the leader was replaced only after ${replacedMs} ms`)
  const writer = await ensemble.connect(next)
  await writer.setData('/x', 'after')
  server.thaw()
  // A member that keeps its connections sends the write to the new leader, so it comes second.
  const expected = (await outcome) === 'acknowledged' ? 'alone' : 'after'
  await comeIntoStep(ensemble)
  const { stat } = await writer.getData('/x')
  const text = await writer.getText('/x')
  expect(text === expected, `the old leader's write was ${await outcome}, but the new leader has the value ${text}`)
  expect(stat.version === (expected === 'alone' ? 2 : 1), `a write was lost or repeated: the version is ${stat.version}`)
  writer.destroy()
  return `replaced after ${replacedMs.toFixed(0)} ms`
}

/** The settings of most installations, with a syncLimit of 10 s. */
async function silentLeader(context: FaultContext): Promise<string> {
  await using ensemble = await ProcessEnsemble.start(
    [1, 2, 3].map(() => ({ target: context.target })),
    { config: { tickTime: 2000, syncLimit: 5, initLimit: 10 } },
  )
  const rounds = context.rounds ?? (context.size === 'quick' ? 2 : 10)
  const gapsMs: number[] = []
  for (let round = 0; round < rounds; round++) {
    const leader = await ensemble.whenServing()
    const old = ensemble.process(leader)
    const keeper = await ensemble.connect(leader, { timeoutMs: 30_000 })
    await keeper.create(`/session-${round}`, '', RawCreateMode.ephemeral)
    for (let pause = 0; pause < 3; pause++) {
      await old.freeze()
      await delay(context.random.below(HARMLESS_PAUSE_MS))
      old.thaw()
      await delay(200)
    }
    expect((await ensemble.whenServing()) === leader, `a pause of less than ${HARMLESS_PAUSE_MS} ms caused a change of leader`)
    const followers = ensemble.ids.filter((id) => id !== leader)
    await old.freeze()
    const silentMs = performance.now()
    const next = await firstWrite(ensemble, followers, `/after-${round}`)
    gapsMs.push(performance.now() - silentMs)
    await delay(context.random.below(4000))
    old.thaw()
    await comeIntoStep(ensemble)
    expect((await ensemble.whenServing()) !== leader, 'the leader that was silent leads again')
    const reader = await ensemble.connect(next)
    await reader.sync('/')
    expect((await reader.getText(`/after-${round}`)) === '', 'a write of the new leader is gone')
    expect(
      (await reader.exists(`/session-${round}`)) !== null,
      'the session of a client that was connected to the silent leader is lost',
    )
    reader.destroy()
    keeper.destroy()
  }
  const best = Math.min(...gapsMs)
  expect(best < SILENT_LEADER_LIMIT_MS, `the first write after the leader fell silent took at least ${best.toFixed(0)} ms`)
  return `next write after ${gapsMs.map((gapMs) => gapMs.toFixed(0)).join(', ')} ms`
}

/** Creates a node through the first of these servers that accepts it; returns that server. */
async function firstWrite(ensemble: ProcessEnsemble, ids: readonly number[], path: string): Promise<number> {
  const deadlineMs = performance.now() + SYNC_LIMIT_MS + SLACK_MS
  for (;;) {
    for (const id of ids) {
      try {
        const client = await RawClient.connect(ensemble.process(id).host, ensemble.process(id).port, { timeoutMs: 4000 })
        await client.create(path, '')
        client.destroy()
        return id
      } catch (error) {
        if (!(error instanceof ConnectionClosedError) || performance.now() > deadlineMs) throw error
      }
    }
    await delay(5)
  }
}

async function frozenFollower(context: FaultContext): Promise<string> {
  await using ensemble = await startThree(context)
  const leader = await ensemble.whenServing()
  const victim = ensemble.process(ensemble.ids.find((id) => id !== leader) ?? 0)
  const client = await ensemble.connect(leader)
  await client.create('/x', '')
  await victim.freeze()
  const startedMs = performance.now()
  let longestMs = 0
  while (performance.now() - startedMs < 2 * SYNC_LIMIT_MS) {
    const sentMs = performance.now()
    await client.setData('/x', 'while it stands still')
    longestMs = Math.max(longestMs, performance.now() - sentMs)
  }
  expect(longestMs < SYNC_LIMIT_MS, `a write took ${longestMs} ms while a follower was paused`)
  victim.thaw()
  await comeIntoStep(ensemble)
  expect((await ensemble.whenServing()) === leader, 'another leader was elected because a follower was paused')
  client.destroy()
  return `longest write ${longestMs.toFixed(0)} ms`
}

async function killedMembers(context: FaultContext): Promise<string> {
  const rounds = context.rounds ?? (context.size === 'quick' ? QUICK_ROUNDS : FULL_ROUNDS)
  await using ensemble = await startThree(context)
  let acknowledged = 0
  const administrator = await ensemble.connect(await ensemble.whenServing())
  await administrator.create('/load')
  administrator.destroy()
  for (let round = 0; round < rounds; round++) {
    const loads = await startLoads(ensemble, `/load/round-${round}`)
    await Promise.all(loads.map((load) => load.whenAcknowledged(200 + context.random.below(1000))))
    const victims = chooseVictims(context, ensemble, await ensemble.whenServing())
    context.progress(`round ${round}: servers ${victims.join(', ')} are killed`)
    for (const id of victims) await ensemble.kill(id)
    await delay(context.random.below(1500))
    for (const id of victims) await ensemble.launch(id)
    await Promise.all(loads.map((load) => load.stop()))
    const leader = await ensemble.whenServing()
    const tree = new Map((await ensemble.tree(leader)).map(({ path, data }) => [path, data]))
    for (const load of loads) {
      acknowledged += load.acknowledged
      const problems = load.problemsOf(tree)
      expect(problems.length === 0, `${problems.length} acknowledged writes are lost, the first: ${problems[0]}`)
    }
    await ensemble.checkTrees()
  }
  return `${rounds} rounds, ${acknowledged} acknowledged writes`
}

/** A load through each member, with a separate node for each. */
async function startLoads(ensemble: ProcessEnsemble, root: string): Promise<WriteLoad[]> {
  const loads: WriteLoad[] = []
  for (const id of ensemble.ids) {
    const client = await ensemble.connect(id)
    await client.sync('/')
    await client.create(`${root}-${id}`)
    client.destroy()
    const load = new WriteLoad()
    await load.start(ensemble.process(id), `${root}-${id}`)
    loads.push(load)
  }
  return loads
}

/** Selects a random member, the leader, the leader and another one, or all. */
function chooseVictims(context: FaultContext, ensemble: ProcessEnsemble, leader: number): number[] {
  const others = ensemble.ids.filter((id) => id !== leader)
  switch (context.random.below(4)) {
    case 0:
      return [others[context.random.below(others.length)] ?? leader]
    case 1:
      return [leader]
    case 2:
      return [leader, others[0] ?? leader]
    default:
      return ensemble.ids
  }
}
