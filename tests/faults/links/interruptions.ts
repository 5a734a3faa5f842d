// Measures single requests between distant members of ours: at rest, while the leader's links stall, and after it is killed.

import { connect, type ZooKeeper } from '@tskeeper/client'
import { LinkProxies } from '../../support/link-proxy.ts'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { fourLetterWord } from '../../support/server-process.ts'
import { delay } from '../suite.ts'
import { durationMs } from './loads.ts'

const ROUND_TRIPS_MS = [0, 30, 150]
const STALLS_MS = [500, 1500]
const SAMPLES = 21

async function medianMs(work: () => Promise<unknown>): Promise<number> {
  const times: number[] = []
  while (times.length < SAMPLES) times.push(await durationMs(work))
  return times.sort((a, b) => a - b)[SAMPLES >> 1] ?? Number.NaN
}

async function measure(roundTripMs: number, checkout: string | undefined): Promise<Record<string, number>> {
  await using links = new LinkProxies(() => ({ roundTripMs, bytesPerMs: Number.POSITIVE_INFINITY }))
  await using ensemble = await ProcessEnsemble.plan([{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }], {
    config: { tickTime: 2000, initLimit: 10, syncLimit: 5 },
    checkout: () => checkout,
    addressOf: (from, to) => links.addressOf(from, to),
  })
  await links.open(ensemble.ports)
  for (const id of ensemble.ids) await ensemble.launch(id)
  const row: Record<string, number> = {}
  const addressOf = (id: number): string => `127.0.0.1:${ensemble.portsOf(id).client}`
  const epoch = async (): Promise<number> => {
    const status = await fourLetterWord(ensemble.portsOf(await ensemble.whenServing()).client, 'srvr')
    return Number(BigInt(/^Zxid: (.*)$/m.exec(status)?.[1] ?? '') >> 32n)
  }
  /** Counts the elections during `work`, which gets the leader, and a client of it and of a follower. */
  const step = async (name: string, work: (leader: number, near: ZooKeeper, far: ZooKeeper) => Promise<void>): Promise<void> => {
    const before = await epoch()
    const leader = await ensemble.whenServing()
    await using near = await connect(addressOf(leader))
    await using far = await connect(addressOf((leader % 3) + 1))
    await work(leader, near, far)
    row[`${name}: elections`] = (await epoch()) - before
  }
  await step('steady', async (_, near, far) => {
    row['write at the leader, ms'] = await medianMs(() => near.set('/', 'x'))
    row['write at a follower, ms'] = await medianMs(() => far.set('/', 'x'))
    row['read at a follower, ms'] = await medianMs(() => far.get('/'))
    row['linearizable read at a follower, ms'] = await medianMs(() => far.get('/', { linearizable: true }))
  })
  for (const stallMs of STALLS_MS) {
    await step(`stall of ${stallMs} ms`, async (leader, _, far) => {
      for (const id of ensemble.ids) links.set(leader, id, 'held')
      const written = durationMs(() => far.set('/', 'x'))
      await delay(stallMs)
      links.healAll()
      row[`stall of ${stallMs} ms: a write at a follower, ms`] = await written
    })
  }
  await step('leader killed', async (leader, _, far) => {
    await ensemble.kill(leader)
    row['leader killed: a write at a follower, ms'] = await durationMs(() => far.set('/', 'x'))
  })
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, Math.round(value)]))
}

export async function printInterruptions(checkout: string | undefined): Promise<void> {
  for (const roundTripMs of ROUND_TRIPS_MS) console.log(`round trip of ${roundTripMs} ms:`, await measure(roundTripMs, checkout))
}
