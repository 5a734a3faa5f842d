// Tests the admin servers of an ensemble: the information that they show, and the restore of a backup.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parsePrometheus } from '../../support/prometheus-parser.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { HeldDisk } from '../held-disk.ts'
import { HeldNetwork } from '../held-network.ts'

const ROOT = { authorization: 'digest root:secret' }

async function ask(ensemble: EnsembleFixture, id: number, command: string): Promise<Readonly<Record<string, unknown>>> {
  const response = await fetch(`${ensemble.adminUrl(id)}/commands/${command}`)
  return (await response.json()) as Readonly<Record<string, unknown>>
}

async function scrape(ensemble: EnsembleFixture, id: number): Promise<ReadonlyMap<string, number>> {
  const text = await (await fetch(`${ensemble.adminUrl(id)}/metrics`)).text()
  const samples = parsePrometheus(text).flatMap((family) => family.samples)
  return new Map(samples.filter(({ labels }) => labels.size === 0).map(({ name, value }) => [name, value]))
}

test("each member's metrics show the state of the ensemble", async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN })
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(ensemble.ids.find((id) => id !== leader) ?? 0)
  await client.create('/a')
  const scraped = new Map(await Promise.all(ensemble.ids.map(async (id) => [id, await scrape(ensemble, id)] as const)))
  for (const [id, metrics] of scraped) {
    expect(metrics.get('quorum_size'), `server ${id}`).toBe(3)
    expect(metrics.get('looking_count'), `server ${id}`).toBeGreaterThan(0)
    expect(metrics.get('election_time_count'), `server ${id}`).toBeGreaterThan(0)
    expect(metrics.get('synced_followers'), `server ${id}`).toBe(id === leader ? 2 : undefined)
  }
  expect(scraped.get(leader)?.get('proposal_count')).toBeGreaterThan(0)
  expect(scraped.get(leader)?.get('commit_count')).toBe(scraped.get(leader)?.get('proposal_count'))
})

test('a member that loses its quorum stays alive for probes, and is ready again when the others are back', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN })
  const statusOf = async (path: string) => (await fetch(`${ensemble.adminUrl(1)}${path}`)).status
  const whenReadyIs = (status: number): Promise<true> =>
    ensemble.eventually(`readiness ${status}`, async () => ((await statusOf('/health/ready')) === status ? true : null))
  await whenReadyIs(200)
  await ensemble.stopServer(2)
  await ensemble.stopServer(3)
  await whenReadyIs(503)
  expect(await statusOf('/health/live')).toBe(200)
  await ensemble.startServer(2)
  await whenReadyIs(200)
})

test('each member shows the phase that it is in, from election to broadcast', async () => {
  const network = new HeldNetwork()
  const disk = new HeldDisk()
  // A follower gets a snapshot, and must write it before it is synchronised.
  const properties = { ...ADMIN, forceSnapshotSync: true, initLimit: 200 }
  await using ensemble = await EnsembleFixture.prepare(2, { properties, runtime: { network, disk } })
  const reaches = (id: number, phase: string): Promise<true> =>
    ensemble.eventually(`server ${id} is in the phase ${phase}`, async () =>
      (await ask(ensemble, id, 'zabstate'))['zabstate'] === phase ? true : null,
    )

  network.hold(ensemble.ids.map((id) => ensemble.quorumPort(id)))
  await ensemble.startServer(1)
  await reaches(1, 'election')
  await ensemble.startServer(2)
  // The server with the higher id wins the election, but no server can reach it.
  await reaches(2, 'discovery')
  await reaches(1, 'discovery')
  disk.hold('snapshot.')
  network.release()
  await reaches(2, 'synchronization')
  await reaches(1, 'synchronization')
  await expect.poll(() => disk.heldCount, { timeout: 20_000 }).toBeGreaterThan(0)
  disk.release()
  await reaches(2, 'broadcast')
  await reaches(1, 'broadcast')
  expect(await ask(ensemble, 2, 'monitor')).toMatchObject({ peer_state: 'leading - broadcast' })
  expect(await ask(ensemble, 1, 'monitor')).toMatchObject({ peer_state: 'following - broadcast' })
  expect(await ask(ensemble, 1, 'leader')).toMatchObject({ is_leader: false, leader_id: 2 })
})

test("the values of Apache's JMX beans are where the admin server's documentation says", async () => {
  await using ensemble = await EnsembleFixture.start(3, { observers: 1, properties: ADMIN })
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(leader)
  await client.create('/mine', '', RawCreateMode.ephemeral)
  const page = readFileSync(new URL('../../../docs/operating/migration.md', import.meta.url), 'utf8')
  const rows = [...page.matchAll(/^\| .+ \| `(\w+)` \| (`\w+`: .+) \|$/gm)].flatMap(([, command, pairs = '']) =>
    [...pairs.matchAll(/`(\w+)`: `([\w.]+)`/g)].map(([, attribute, field]) => [attribute, command, field]),
  )
  expect(rows.length).toBeGreaterThan(60)
  const answers = new Map<string, unknown>()
  for (const [attribute, command = '', field = ''] of rows) {
    if (!answers.has(command)) answers.set(command, await ask(ensemble, leader, command))
    expect(at(answers.get(command), field.split('.')), `${attribute}: ${field} of ${command}`).not.toBeUndefined()
  }
})

/** The value at a path; for lists the first element counts. */
function at(value: unknown, path: readonly string[]): unknown {
  const [first, ...rest] = path
  if (first === undefined) return value
  const holder = Array.isArray(value) ? value[0] : value
  return typeof holder === 'object' && holder !== null ? at((holder as Record<string, unknown>)[first], rest) : undefined
}

test('after the same backup is restored on all members, the ensemble has its data and accepts writes', async () => {
  await using ensemble = await EnsembleFixture.start(3, { observers: 1, properties: ADMIN })
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(leader)
  await client.create('/kept', 'one')
  const backup = await (await fetch(`${ensemble.adminUrl(leader)}/commands/snapshot`, { headers: ROOT })).arrayBuffer()
  await client.setData('/kept', 'two')
  await client.create('/later')
  await client.close()
  const before = await ensemble.tree(leader)

  const order = [...ensemble.ids.filter((id) => id !== leader), leader]
  for (const id of order) {
    const restoring = fetch(`${ensemble.adminUrl(id)}/commands/restore`, { method: 'POST', headers: ROOT, body: backup })
    expect((await restoring).status).toBe(200)
    await ensemble.whenServing()
  }
  const trees = await Promise.all(ensemble.ids.map((id) => ensemble.tree(id)))
  expect(trees[0]?.map(({ path }) => path).sort()).toEqual(['/', '/kept', '/zookeeper', '/zookeeper/quota'])
  for (const tree of trees) expect(tree).toEqual(trees[0])
  expect(trees[0]).not.toEqual(before)

  // All members get later writes, also after a start from their disks.
  const again = await ensemble.connect(1)
  await again.create('/new')
  await again.close()
  for (const id of ensemble.ids) await ensemble.stopServer(id)
  await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id)))
  await ensemble.whenServing()
  for (const id of ensemble.ids) {
    const paths = (await ensemble.tree(id)).map(({ path }) => path).sort()
    expect(paths, `server ${id}`).toEqual(['/', '/kept', '/new', '/zookeeper', '/zookeeper/quota'])
  }
})
