// Instances of today's release share shards and periods with those of earlier releases.

import { silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, onTestFinished, test } from 'vitest'
import { removeServerDirectory, startServer } from '../support/server-process.ts'
import { seededDraws } from '../support/test-seed.ts'
import { until } from '../support/waiting.ts'
import { checkoutOf, type Libraries, librariesOf, RELEASES, REPOSITORY } from './releases.ts'

/** `ScheduledJob` came with 0.4.0. */
const VERSIONS = RELEASES.slice(
  0,
  RELEASES.findIndex(({ version }) => version === '0.3.0'),
).map(({ version }) => version)
const SHARDS = Array.from({ length: 12 }, (_, index) => `inbox-${index}`)

/** Starts a server, and returns a function that connects to it. */
async function serve(): Promise<(libraries: Libraries) => Promise<ZooKeeper>> {
  const server = await startServer({ target: 'ours' })
  onTestFinished(async () => {
    await server.stop()
    removeServerDirectory(server.directory)
  })
  return ({ connect }) => connect(`127.0.0.1:${server.port}`, { logger: silentLogger })
}

test.each(VERSIONS)('each member keeps its shards during a deploy from %s', async (version) => {
  const connect = await serve()
  const owners = new Set<string>()
  const stops = new Map<string, () => Promise<void>>()
  const deploy = async (id: string, libraries: Libraries): Promise<void> => {
    await stops.get(id)?.()
    const [zk, shutdown] = [await connect(libraries), new AbortController()]
    const work = (shard: string, signal: AbortSignal): void => {
      if (!signal.aborted) owners.add(`${id} ${shard}`)
      signal.addEventListener('abort', () => owners.delete(`${id} ${shard}`))
    }
    const run = new libraries.Partitioner(zk, '/mails', SHARDS, { id }).run(work, { signal: shutdown.signal })
    stops.set(id, () => {
      shutdown.abort()
      return run.then(() => zk.close())
    })
  }
  const ids = ['a', 'b', 'c']
  for (const id of ids) await deploy(id, librariesOf(checkoutOf(version)))
  await until(() => ids.every((id) => [...owners].filter((owner) => owner.startsWith(id)).length === 4))
  const before = new Set(owners)
  for (const id of ids) {
    await deploy(id, librariesOf(REPOSITORY))
    await expect.poll(() => owners, { timeout: 30_000 }).toEqual(before)
  }
  for (const stop of stops.values()) await stop()
})

test.each(VERSIONS)('a schedule with jitter runs each period once, in turns with %s', async (version) => {
  const connect = await serve()
  const LENGTH_MS = 100
  const draw = seededDraws()
  const periods: number[] = []
  for (let turn = 0; turn < 8; turn++) {
    const isOld = turn % 2 === 0
    const libraries = librariesOf(isOld ? checkoutOf(version) : REPOSITORY)
    // 0.4.0 skips a period if its own draw is earlier than the recorded one. So the old release always draws the longest delay.
    const delayMs = (): number => (isOld ? 50 : draw() * 50)
    const schedule = (after: Date): number => (Math.floor(after.getTime() / LENGTH_MS) + 1) * LENGTH_MS + delayMs()
    await using zk = await connect(libraries)
    const shutdown = new AbortController()
    await new libraries.ScheduledJob(zk, '/job', { schedule, missed: 'make-up' }).run(
      ({ time }) => periods.push(Math.floor(time.getTime() / LENGTH_MS)) % 2 === 0 && shutdown.abort(),
      { signal: shutdown.signal },
    )
  }
  expect(periods.map((period) => period - Number(periods.at(0)))).toEqual(Array.from({ length: 16 }, (_, index) => index))
})
