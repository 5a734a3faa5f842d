import { type ChildProcess, fork } from 'node:child_process'
import { withControlSession } from '../compare/failover-and-memory.ts'
import { benchProgramPath } from '../compare/load-process.ts'
import type { MeasuredEnsemble } from '../compare/measured-ensemble.ts'
import { LOOPBACK_HOST, sleep } from '../compare/server-probes.ts'
import { medianAndRangeOf } from '../compare/statistics.ts'
import type { ClientProcessPlan, ClientProcessStep } from './crowd.ts'
import { followerOf, type NamedMetrics } from './measure-large-tree.ts'

const PATH = '/watched'
const WARMUP_EVENTS = 3
const EVENTS = 5
const QUIET_MS = 500

/** Measures how soon an event reaches all clients, and how soon those of a stopped member are back. An expired session throws. */
export async function measureManyClients(ensemble: MeasuredEnsemble, clients: number): Promise<NamedMetrics> {
  const leader = await ensemble.leader()
  const follower = await followerOf(ensemble)
  const { members } = ensemble
  await withControlSession(leader, (control) => control.create(PATH, Buffer.alloc(0)))
  const crowds = members.map((own, index) => {
    const servers = [own, ...members.filter((member) => member !== own)].map(({ port }) => ({ host: LOOPBACK_HOST, port }))
    const plan: ClientProcessPlan = {
      servers,
      count: Math.ceil(clients / members.length),
      path: PATH,
      localAddress: `127.0.0.${2 + index}`,
    }
    return fork(benchProgramPath('large/crowd'), [JSON.stringify(plan)])
  })
  const eventMs = async (): Promise<number> => {
    let elapsedMs = 0
    await withControlSession(leader, async (control) => {
      elapsedMs = await timed(crowds, 'event', () => control.set(PATH, Buffer.alloc(0)))
    })
    await requestStep(crowds, 'watch')
    return elapsedMs
  }
  try {
    await requestStep(crowds, 'open')
    await requestStep(crowds, 'watch')
    const eventsMs: number[] = []
    while (eventsMs.length < WARMUP_EVENTS + EVENTS) eventsMs.push(await eventMs())
    const moving = crowds.filter((_, index) => members[index] === follower)
    const reconnectMs = await timed(moving, 'reconnect', () => follower.stop())
    // Fire one more watch event, to verify that every session and watch survived the reconnect.
    await eventMs()
    return {
      [`${clients} clients: one event reaches all, ms`]: medianAndRangeOf(eventsMs.slice(WARMUP_EVENTS))?.median ?? Number.NaN,
      [`${clients} clients: those of a stopped member are back, ms`]: reconnectMs,
    }
  } finally {
    for (const crowd of crowds) crowd.kill('SIGKILL')
  }
}

/** Returns the milliseconds from the start of `cause` until all clients have finished the step. */
async function timed(crowds: readonly ChildProcess[], step: ClientProcessStep, cause: () => Promise<void>): Promise<number> {
  await requestStep(crowds, step)
  await sleep(QUIET_MS)
  const startedMs = performance.now()
  const [endedMs] = await Promise.all([Promise.all(crowds.map(replyOf)).then(() => performance.now()), cause()])
  return endedMs - startedMs
}

async function requestStep(crowds: readonly ChildProcess[], step: ClientProcessStep): Promise<void> {
  for (const crowd of crowds) crowd.send(step)
  await Promise.all(crowds.map(replyOf))
}

function replyOf(crowd: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(new Error('a process of clients has failed; its error is above'))
    crowd.once('exit', fail).once('message', () => {
      crowd.off('exit', fail)
      resolve()
    })
  })
}
