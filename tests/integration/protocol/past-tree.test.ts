// The tree reconstructed for any zxid must equal the server's tree at that zxid, even while the server runs.

import { readdirSync } from 'node:fs'
import { SeededRandom } from '@tskeeper/core'
import { openHistory } from '@tskeeper/history/history-source'
import { PastTree } from '@tskeeper/history/past-tree'
import { NodeDisk } from '@tskeeper/server/internal/tools'
import { expect, test, vi } from 'vitest'
import { type RawClient, RawCreateMode } from '../../support/raw-client.ts'
import { outcome } from '../outcomes.ts'
import { ServerFixture } from '../server-fixture.ts'
import { loggedDigests } from '../tree-digest.ts'

vi.setConfig({ testTimeout: 120_000 })

const SESSIONS = 3
const ROUNDS = 6
const WRITES_AT_ONCE = 30

/** Writes of many kinds at once, some of which fail. */
async function changeAtRandom(client: RawClient, random: SeededRandom): Promise<void> {
  const path = (): string => `/n${random.below(8)}`
  const writes: readonly (() => Promise<unknown>)[] = [
    () => client.create(path(), 'x'.repeat(random.below(2000))),
    () => client.create(`${path()}/child`),
    () => client.create('/e-', 'mine', RawCreateMode.ephemeralSequential),
    () => client.setData(path(), String(random.below(1000))),
    () => client.delete(`${path()}/child`),
    () => client.delete(path()),
    () =>
      client.multi([
        { op: 'setData', path: path(), data: 'm' },
        { op: 'create', path: path() },
      ]),
  ]
  for (let round = 0; round < ROUNDS; round++)
    await Promise.all(
      Array.from({ length: WRITES_AT_ONCE }, () => outcome(writes[random.below(writes.length)]?.() ?? Promise.resolve())),
    )
}

/** Returns the zxids whose reconstructed tree does not match the logged digest. */
async function differingZxids(server: ServerFixture): Promise<number[]> {
  const source = openHistory(new NodeDisk(), server.dataFolder, null)
  const differing: number[] = []
  const digests = [...loggedDigests(server.dataFolder)].filter(([, digest]) => digest !== null)
  expect(digests.length).toBeGreaterThan(100)
  for (const [zxid, digest] of digests) {
    const past = await PastTree.open(source, { zxid }, { hasDigest: true })
    if (!past.isExact || past.database.tree.digest.toBigInt() !== digest) differing.push(zxid)
  }
  return differing
}

function snapshotCount(server: ServerFixture): number {
  return readdirSync(server.dataFolder).filter((name) => name.startsWith('snapshot.')).length
}

test.each([
  ['plain snapshots', {}],
  ['packed snapshots', { 'snapshot.compression.method': 'gz' }],
  ['snapshots without the last zxid', { 'serializeLastProcessedZxid.enabled': false }],
] as const)('a random history has the recorded digest at each transaction: %s', async (_name, properties) => {
  await using server = await ServerFixture.start({ snapCount: 25, ...properties })
  const random = new SeededRandom(7)
  for (let session = 0; session < SESSIONS; session++) {
    const client = await server.connect()
    // The rate of snapshots depends on the machine. Failed writes trigger the next one without adding trees to compare.
    while (snapshotCount(server) <= session) await outcome(client.delete('/none'))
    await changeAtRandom(client, random)
    await client.close()
  }
  expect(await differingZxids(server)).toEqual([])
})
