// The measurements on an ensemble that holds a large tree.

import { measureFirstWriteAfterKill } from '../compare/failover-and-memory.ts'
import { flushPageCache, untilMachineIdle } from '../compare/idle-machine.ts'
import { warmUpUntilSteady } from '../compare/load-comparison.ts'
import type { MeasuredEnsemble } from '../compare/measured-ensemble.ts'
import type { MeasuredServer, ServerUnderLoad } from '../compare/measured-server.ts'
import { sleep } from '../compare/server-probes.ts'
import { runWorkload } from './seed-data.ts'

/** Measured values, keyed by the name of their table row. */
export type NamedMetrics = Record<string, number>

/** Ten reads for each write. `--window` is large enough that a stalled member's requests are not sent to other members. */
const STEADY = 'mix --read-share 0.909 --connections 500 --window 128'
const CATCH_UP_S = 15
const SNAPSHOT_TIMEOUT_MS = 120_000
const WARMUP_S = 4

/** Measures the latencies under the steady load, and again while an empty member catches up. */
export async function measureLatency(ensemble: MeasuredEnsemble, rate: number, durationS: number): Promise<NamedMetrics> {
  const load = `${STEADY} --rate ${rate}`
  await warmUpUntilSteady(ensemble, WARMUP_S)
  await runWorkload(ensemble, `${load} --warmup 0 --duration ${2 * WARMUP_S}`)
  await settle()
  const leader = await ensemble.leader()
  const before = leader.snapshots().size
  const steady = await percentiles(ensemble, `${load} --warmup 2 --duration ${durationS}`, 'steady load')
  const snapshotCount = leader.snapshots().size - before
  const follower = await followerOf(ensemble)
  await follower.stop()
  follower.clear()
  await settle()
  const others = ensemble.members.filter((member) => member !== follower)
  const rest: ServerUnderLoad = {
    name: ensemble.name,
    address: others.map((member) => member.address).join(),
    groupIds: others.flatMap((member) => member.groupIds),
  }
  const [catchingUp] = await Promise.all([
    percentiles(rest, `${load} --warmup 1 --duration ${CATCH_UP_S}`, 'an empty member catches up'),
    sleep(3000).then(() => ensemble.revive(follower)),
  ])
  return { ...steady, "steady load: the leader's snapshots": snapshotCount, ...catchingUp }
}

async function percentiles(server: ServerUnderLoad, load: string, title: string): Promise<NamedMetrics> {
  const { mixedUs } = (await runWorkload(server, load)).outcome
  const figures: NamedMetrics = {}
  for (const [kind, { p50, p99, p999 }] of Object.entries(mixedUs ?? {})) {
    figures[`${title}: ${kind}, median, ms`] = p50 / 1000
    figures[`${title}: ${kind}, 99th percentile, ms`] = p99 / 1000
    figures[`${title}: ${kind}, 99.9th percentile, ms`] = p999 / 1000
  }
  return figures
}

/** Measures memory, and a follower's recovery time with and without its data. Finally kills the leader, and leaves it down. */
export async function measureMemoryAndRecovery(ensemble: MeasuredEnsemble, title: string): Promise<NamedMetrics> {
  const follower = await followerOf(ensemble)
  const returnS = async (isEmpty: boolean): Promise<number> => {
    await follower.stop()
    if (isEmpty) follower.clear()
    await settle()
    const startedMs = performance.now()
    await ensemble.revive(follower)
    return (performance.now() - startedMs) / 1000
  }
  const restartS = await returnS(false)
  await settle()
  const memoryMb = follower.residentMb()
  const catchUpS = await returnS(true)
  await settle()
  const { writtenMs, goneMs } = await measureFirstWriteAfterKill(ensemble, await ensemble.leader())
  return {
    [`${title}: memory of a member, MB`]: memoryMb,
    [`${title}: a member restarts, s`]: restartS,
    [`${title}: an empty member catches up, s`]: catchUpS,
    [`${title}: first write after the leader is killed, ms`]: writtenMs,
    [`${title}: of that, the system ends the leader's process, ms`]: goneMs,
  }
}

export async function followerOf(ensemble: MeasuredEnsemble): Promise<MeasuredServer> {
  const leader = await ensemble.leader()
  return ensemble.members.find((member) => member !== leader) as MeasuredServer
}

/** Waits for the snapshots that members write after they have started. */
async function settle(): Promise<void> {
  await untilMachineIdle(SNAPSHOT_TIMEOUT_MS)
  await flushPageCache()
}
