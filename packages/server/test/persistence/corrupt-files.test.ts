// A standalone server with random histories of writes, restarts and snapshots. It must start after a power failure at any moment, and
// must never serve without an acknowledged write, whichever file is corrupt.

import { SeededRandom } from '@tskeeper/core'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test, vi } from 'vitest'
import { DIRECTORY, putFile } from '../../../storage/test/log/sample-log.ts'
import { StandaloneFixture } from './standalone-fixture.ts'

const SEEDS = [1, 2, 3]

const DAMAGES: Readonly<Record<string, (bytes: Uint8Array, used: number) => Uint8Array | null>> = {
  deleted: () => null,
  emptied: (bytes) => bytes.subarray(0, 0),
  cut: (bytes, used) => bytes.subarray(0, used >> 1),
  flipped: (bytes, used) => bytes.map((byte, at) => (at === used >> 1 ? byte ^ 4 : byte)),
  zeroed: (bytes, used) => bytes.fill(0, (used >> 10) << 9, ((used >> 10) + 1) << 9),
}

function damage(disk: MemoryDisk, name: string, kind: string): void {
  const path = `${DIRECTORY}/${name}`
  const before = disk.readFile(path).slice()
  const after = DAMAGES[kind]?.(before, before.findLastIndex((byte) => byte !== 0) + 1) ?? null
  if (after === null) return disk.remove(path)
  const file = disk.open(path, 'update')
  file.truncate(after.length)
  file.write(after, 0, after.length, 0)
  file.datasyncNow()
  file.close()
}

function namesOf(disk: MemoryDisk, pattern = /^(log|snapshot)\./): string[] {
  const zxidOf = (name: string): number => Number.parseInt(name.split('.')[1] ?? '0', 16)
  return disk
    .list(DIRECTORY)
    .filter((name) => pattern.test(name))
    .sort((a, b) => zxidOf(a) - zxidOf(b))
}

test.each(['yes', 'no'])(
  'with forceSync=%s, no power failure makes a record ask for more than the files have',
  async (forceSync) => {
    const random = new SeededRandom(7)
    const site = new StandaloneFixture(new MemoryDisk(), { forceSync })
    const moments: StandaloneFixture[] = []
    site.disk.onChange = (_, path) => {
      if (path.includes('diskRecord') || random.isLikely(0.2)) moments.push(site.copy())
    }
    await site.live(random)
    await site.server.stop()

    expect(moments.length).toBeGreaterThan(40)
    for (const moment of moments) {
      moment.disk.crash({ survives: (path) => path.includes('diskRecord') || (forceSync === 'yes' && random.isLikely(0.5)) })
      const unrecorded = moment.copy()
      if (unrecorded.disk.exists(`${DIRECTORY}/diskRecord`)) unrecorded.disk.remove(`${DIRECTORY}/diskRecord`)
      const outcome = await moment.outcome()
      if (forceSync === 'yes') expect(outcome).toBe(0)
      else expect(typeof outcome).toBe(typeof (await unrecorded.outcome()))
    }
  },
)

test.each(SEEDS)(
  'after any damage the server has all writes, or names one step that accepts the loss (seed %i)',
  async (seed) => {
    const site = await new StandaloneFixture().live(new SeededRandom(seed))
    await site.pass(1250)
    const crashed = site.copy()
    crashed.disk.crash()
    await site.server.stop()
    const intact = seed % 2 === 0 ? site : crashed
    const targets = [...namesOf(intact.disk, /^(log\.|snapshot\.|diskRecord)/).map((name) => [name]), namesOf(intact.disk)]
    let refusals = 0

    for (const [names, kind] of targets.flatMap((names) => Object.keys(DAMAGES).map((kind) => [names, kind] as const))) {
      const damaged = intact.copy()
      for (const name of names) damage(damaged.disk, name, kind)
      const before = namesOf(damaged.disk).filter((name) => damaged.disk.size(`${DIRECTORY}/${name}`) > 0)
      const outcome = await damaged.outcome()
      if (outcome !== 0) {
        refusals++
        const acceptLoss = /acceptLoss=(0x\w+-0x\w+) in zoo\.cfg/.exec(String(outcome))?.[1]
        expect(acceptLoss, `${names.join()} ${kind}: ${outcome}`).toBeDefined()
        expect(namesOf(damaged.disk)).toEqual(expect.arrayContaining(before))
        expect(await damaged.copy({ acceptLoss: acceptLoss ?? '' }).outcome()).toBeTypeOf('number')
      } else expect(await damaged.outcome(), `the start after ${names.join()} ${kind}`).toBe(0)
    }
    expect(refusals).toBeGreaterThan(0)
  },
)

test('corruption of files that the newest snapshot and log make needless stops no start', async () => {
  const site = await new StandaloneFixture().start()
  site.write(45)
  await site.pass(1000)
  site.write(3)
  await site.server.stop()
  for (const pattern of [/^log\./, /^snapshot\./]) {
    expect(namesOf(site.disk, pattern).length).toBeGreaterThan(1)
    for (const name of namesOf(site.disk, pattern).slice(0, -1)) damage(site.disk, name, 'deleted')
  }

  expect(await site.outcome()).toBe(0)
})

test('an accepted loss continues with later zxids, and accepts no further loss', async () => {
  const site = await new StandaloneFixture(new MemoryDisk(), { snapCount: 1000 }).start()
  site.write(5)
  await site.server.stop()
  damage(site.disk, 'log.1', 'deleted')
  expect(await site.outcome()).toMatch(/the transactions after 0x0 up to 0x6 are missing.* acceptLoss=0x0-0x6 in zoo\.cfg/)

  const accepted = await Object.assign(site.copy({ snapCount: 1000, acceptLoss: '0x0-0x6' }), { count: 0 }).start()
  accepted.write(5)
  await accepted.server.stop()
  expect(namesOf(accepted.disk)).toEqual(['snapshot.100000001', 'log.100000002'])
  damage(accepted.disk, 'log.100000002', 'deleted')

  expect(await accepted.outcome()).toMatch(/acceptLoss=0x100000001-0x100000007/)
})

test.each(Object.keys(DAMAGES).flatMap((kind) => ['log', 'snapshot'].map((file) => ({ kind, file }))))(
  'a running server whose newest $file is $kind writes its data again',
  async ({ kind, file }) => {
    const site = await new StandaloneFixture().start()
    site.write(25)
    await site.pass(1000)
    site.write(6)
    await site.pass(1000)
    damage(site.disk, namesOf(site.disk, new RegExp(`^${file}\\.`)).at(-1) ?? '', kind)
    await site.pass(9000)
    site.write(2)

    expect(site.server.metric('disk_repairs_count')).toBe(1)
    const crashed = site.copy()
    crashed.disk.crash()
    await site.server.stop()
    expect([await crashed.outcome(), crashed.server.logger.text('error')]).toEqual([0, ''])
  },
)

test('a server that stops right after its files were deleted writes them again', async () => {
  const site = await new StandaloneFixture().start()
  site.write(30)
  for (const name of namesOf(site.disk)) damage(site.disk, name, 'deleted')
  await site.server.stop()

  expect(await site.outcome()).toBe(0)
})

test('a server without corruption reports no repair', async () => {
  const site = await new StandaloneFixture().live(new SeededRandom(5))
  await site.pass(12_000)

  expect([site.server.metric('disk_repairs_count'), site.server.logger.text('error')]).toEqual([0, ''])
  await site.server.stop()
})

test('the record does not apply to a shorter history that a server without a record has written since', async () => {
  const site = await new StandaloneFixture(new MemoryDisk(), { snapCount: 1000 }).start()
  site.write(20)
  await site.server.stop()
  const other = await new StandaloneFixture(new MemoryDisk(), { snapCount: 1000 }).start()
  await other.pass(1000)
  other.write(3)
  await other.server.stop()
  putFile(other.disk, `${DIRECTORY}/diskRecord`, site.disk.readFile(`${DIRECTORY}/diskRecord`))

  expect(await other.outcome()).toBe(0)
})

test('the file initialize allows an empty start after all data was deleted, but accepts no corruption', async () => {
  const site = await new StandaloneFixture(new MemoryDisk(), { snapCount: 1000 }).start()
  site.write(3)
  await site.server.stop()
  const outcomeWithout = (names: readonly string[]): Promise<string | number> => {
    const copy = site.copy()
    for (const name of names) damage(copy.disk, name, 'deleted')
    putFile(copy.disk, '/data/initialize', new Uint8Array(0))
    return copy.outcome()
  }

  expect(await outcomeWithout(['log.1', 'snapshot.0'])).toBe(3)
  expect(await outcomeWithout(['log.1'])).toMatch(/are incomplete/)
})

test('snapshot.trust.empty does not hide that the first logs are gone with the snapshots', async () => {
  const site = await new StandaloneFixture(new MemoryDisk(), { 'snapshot.trust.empty': 'true' }).start()
  site.write(30)
  await site.server.stop()
  for (const name of ['log.1', ...namesOf(site.disk, /^snapshot\./)]) damage(site.disk, name, 'deleted')

  expect(await site.outcome()).toMatch(/are incomplete/)
})

test('a corrupt file that cannot be moved is left after one attempt', async () => {
  const site = await new StandaloneFixture(new MemoryDisk(), { snapCount: 1000 }).start()
  site.write(5)
  damage(site.disk, 'log.1', 'cut')
  site.disk.failNext({ operation: 'rename', code: 'EIO', pathPart: '/log.1' })

  await site.pass(6000)

  expect([site.disk.list('/data/set-aside').length, site.server.metric('failed_side_jobs')]).toEqual([1, 1])
  await site.server.stop()
  expect(await site.outcome()).toBe(0)
})

test.each([true, false])('a server outlives the removal of its directory (may create it: %s)', async (mayCreate) => {
  const site = await new StandaloneFixture(new MemoryDisk(), { snapCount: 1000 }).start()
  const { disk } = site
  site.write(5)
  for (const directory of [DIRECTORY, '/data']) {
    for (const name of disk.list(directory)) disk.remove(`${directory}/${name}`)
    if (directory === '/data') disk.remove(directory)
  }
  const isWritable = vi.spyOn(disk, 'isWritable')
  if (!mayCreate) isWritable.mockReturnValue(false)

  await site.pass(4000)
  site.write(5)
  expect(site.server.logger.text('error').includes('do not stop this server')).toBe(!mayCreate)
  isWritable.mockRestore()
  await site.pass(3000)
  site.write(5)

  const crashed = site.copy()
  crashed.disk.crash()
  expect([await crashed.outcome(), site.server.metric('failed_side_jobs')]).toEqual([0, 0])
  await site.server.stop()
  expect(await site.outcome()).toBe(0)
})
