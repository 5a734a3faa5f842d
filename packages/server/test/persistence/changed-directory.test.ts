// An operator swaps, mounts and copies under a running standalone server, restarts it, and does what its messages say.

import { DatabaseRestorer, SeededRandom } from '@tskeeper/core'
import { ErrorCode } from '@tskeeper/protocol/server'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  allContents,
  copyFiles,
  emptyDirectory,
  FILE_CHANGES,
  type FilesByName,
  filesOf,
  swapDirectory,
} from '../../../../tests/support/directory-changes.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { firstSnapshot } from '../../../cli/src/init/first-snapshot.ts'
import { configFromProperties } from '../../src/config/load-config.ts'
import { parseLaunchArguments } from '../../src/config/system-properties.ts'
import { createRequest } from '../requests/virtual-server.ts'
import { type Settings, StandaloneFixture } from './standalone-fixture.ts'

const DATA = '/data/version-2'
const LOGS = '/logs/version-2'
const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_DIRECTORY_SEEDS'] ?? 8) }, (_, index) => FIRST_SEED + index)
const SUPER_USER = { 'DigestAuthenticationProvider.superDigest': 'super:D/InIHSb7yEEbrWz8b9l71RjZJU=' }

interface Scene {
  readonly random: SeededRandom
  readonly site: StandaloneFixture
  /** The history of the operator's files: an earlier state of the site, or another installation. */
  readonly source: StandaloneFixture
  readonly directories: readonly string[]
}

async function sceneOf(seed: number): Promise<Scene> {
  const random = new SeededRandom(seed)
  const isApart = random.isLikely(0.5)
  const settings = { snapCount: random.pick([20, 1000]), ...(isApart && { dataLogDir: '/logs' }) }
  const site = await new StandaloneFixture(new MemoryDisk(), settings).start()
  if (random.isLikely(0.8)) site.write(random.between(1, 30))
  await site.pass(1250)
  let source = site.copy()
  if (random.isLikely(0.5)) {
    source = await Object.assign(new StandaloneFixture(new MemoryDisk(), settings), { prefix: 'other' }).start()
    source.write(random.between(1, 60))
    await source.pass(250)
    await source.server.stop()
  }
  if (random.isLikely(0.8)) site.write(random.between(1, 20))
  await site.pass(random.pick([0, 1250]))
  return { random, site, source, directories: isApart ? [DATA, LOGS] : [DATA] }
}

/** Clients keep writing for a while. Returns whether the server has acknowledged all their writes. */
async function keepWriting({ site, random }: Scene): Promise<boolean> {
  let isServing = true
  for (let rounds = random.between(0, 3); rounds > 0 && site.server.ending === 'running'; rounds--) {
    if (random.isLikely(0.6) && !site.tryToWrite(random.between(1, 25))) isServing = false
    await site.pass(random.pick([250, 1250]))
  }
  return isServing
}

function hasData(files: FilesByName): boolean {
  return [...files.keys()].some((name) => /^(log|snapshot)\./.test(name))
}

/** Asserts that the running server has the beginning of at most one of the histories. Returns how many writes of each. */
function expectOneHistory(running: StandaloneFixture, { site, source }: Scene): { own: number; other: number } {
  const own = running.served(site)
  const other = source.prefix === site.prefix ? [] : running.served(source)
  for (const numbers of [own, other]) expect(numbers).toEqual(numbers.map((_, index) => index))
  expect(own.length === 0 || other.length === 0).toBe(true)
  return { own: own.length, other: other.length }
}

function reportsMismatch(running: StandaloneFixture): boolean {
  return /digest mismatch\. If files were copied .* Harmless causes/.test(running.server.logger.text('warn'))
}

/** Only the files of another installation may cause a mix, and the server must report it. */
function expectNoSilentMix(running: StandaloneFixture, scene: Scene): void {
  if (reportsMismatch(running)) expect(scene.source.prefix).toBe('other')
  else expectOneHistory(running, scene)
}

function acceptedLoss(refusal: string | null): Settings {
  return { acceptLoss: /the line acceptLoss=(\S+) in zoo\.cfg/.exec(refusal ?? '')?.[1] ?? `none in: ${refusal}` }
}

/** Carries out each step of a refusal on a copy of the disk, and checks the data after it. */
async function followEachStep(stopped: StandaloneFixture, refusal: string, scene: Scene): Promise<void> {
  const [, saved, target] = /run "cp -p (\S+) (\S+)\/"/.exec(refusal) ?? []
  if (saved !== undefined && target !== undefined) {
    const copy = stopped.copy()
    copyFiles(copy.disk, target, new Map([[saved.replace(/.*\//, ''), copy.disk.readFile(saved)]]))
    if (reportsMismatch(await copy.start())) expect(scene.source.prefix).toBe('other')
    else expect(expectOneHistory(copy, scene).own).toBe(scene.site.count)
  }
  expectNoSilentMix(await stopped.copy({ ...stopped.settings, ...acceptedLoss(refusal) }).start(), scene)
}

test.each(SEEDS.flatMap((seed) => [2 * seed, 2 * seed + 1]))(
  'after a swap the server changes no file there, saves its tree and exits; the restart serves one history or warns (seed %i)',
  async (seed) => {
    const scene = await sceneOf(seed)
    const { random, site, source, directories } = scene
    const withData = directories.filter((directory) => hasData(filesOf(source.disk, directory)))
    const swapped = random.isLikely(0.5) ? withData : [random.pick(withData)]

    for (const directory of swapped) swapDirectory(site.disk, directory, filesOf(source.disk, directory))
    await keepWriting(scene)
    if (random.isLikely(0.5)) await site.pass(1250)
    else await site.server.stop()
    await site.pass(250)

    for (const directory of swapped) expect(filesOf(site.disk, directory)).toEqual(filesOf(source.disk, directory))
    const stopped = site.copy()
    stopped.disk.crash()
    const folder = /run "bin\/tskeeper restore (\S+)"/.exec(String(site.server.ending))?.[1]
    expect(await stopped.copy({ dataDir: folder ?? `none in: ${site.server.ending}` }).outcome()).toBe(0)

    const restarted = stopped.copy()
    const refusal = await restarted.refusal()
    if (swapped.length === directories.length) {
      expect(refusal).toBeNull()
      expect(restarted.served(source)).toHaveLength(source.count)
      expect(expectOneHistory(restarted, scene).own).toBe(source.prefix === '' ? source.count : 0)
    } else if (refusal !== null) await followEachStep(stopped, refusal, scene)
    else if (source.prefix === '' && withData.length === 2) expect(restarted.missing()).toBe(0)
    else expectNoSilentMix(restarted, scene)
  },
)

describe.each(Object.entries(FILE_CHANGES))('in its own directory, %s', (name, operate) => {
  test.each(SEEDS)('nothing stops, no such file counts as corrupt, and no mix goes unreported (seed %i)', async (seed) => {
    const scene = await sceneOf(seed)
    const { random, site, source, directories } = scene
    if (random.isLikely(0.3)) {
      for (const directory of directories) emptyDirectory(site.disk, directory)
      await site.pass(4000)
    }

    for (const directory of directories) operate(site.disk, directory, filesOf(source.disk, directory))
    // Without a transaction of its own, the server leaves the operator's first log its name, and exits at the next write.
    if (source.prefix === '' || site.count > 0) expect(await keepWriting(scene)).toBe(true)
    else await site.pass(random.pick([0, 3000]))
    expect(site.server.ending).toBe('running')
    const killed = site.copy()
    await site.server.stop()

    const aside = ['/data', '/logs'].flatMap((base) => [...allContents(site.disk, `${base}/set-aside`).values()])
    // A file that is overwritten in place is the server's own, and the original still exists.
    if (!name.endsWith('cp')) expect(aside.filter((path) => path.includes('-damaged'))).toEqual([])
    if (source.prefix === '') expect(await site.copy().outcome()).toBe(0)
    for (const stopped of [site, killed]) {
      const restarted = stopped.copy()
      const refusal = await restarted.refusal()
      if (refusal === null) expectNoSilentMix(restarted, scene)
      else await followEachStep(stopped, refusal, scene)
    }
  })
})

function entriesOf(log: Uint8Array): Uint8Array[] {
  const view = new DataView(log.buffer, log.byteOffset)
  const entries: Uint8Array[] = []
  for (let at = 16; view.getInt32(at + 8) > 0; at += entries.at(-1)?.length ?? 0)
    entries.push(log.subarray(at, at + view.getInt32(at + 8) + 13))
  return entries
}

async function siteWith(count: number, settings: Settings = {}, disk = new MemoryDisk()): Promise<StandaloneFixture> {
  const site = await new StandaloneFixture(disk, { snapCount: 1000, ...settings }).start()
  site.write(count)
  await site.pass(1250)
  return site
}

test('a backup that is copied into the emptied directory is reported as a digest mismatch', async () => {
  const site = await siteWith(3)
  const backup = Object.assign(await siteWith(0), { prefix: 'other' })
  backup.write(30)
  await backup.server.stop()
  emptyDirectory(site.disk, DATA)
  await site.pass(4000)
  copyFiles(site.disk, DATA, filesOf(backup.disk, DATA))

  expect(reportsMismatch(await site.copy().start())).toBe(true)
  const withoutCopies = site.copy()
  for (const name of backup.disk.list(DATA)) withoutCopies.disk.damage(`${DATA}/${name}`, null)
  expect(await withoutCopies.outcome()).toBe(0)
})

test('a log without digests refuses no start, whether it overlaps the own files or continues them', async () => {
  const plain = { 'digest.enabled': 'false' }
  const site = await siteWith(3)
  const backup = await siteWith(30, plain)
  await backup.server.stop()
  emptyDirectory(site.disk, DATA)
  await site.pass(4000)
  await site.server.stop()
  const continued = await site.copy(plain).start()
  continued.write(2)
  await continued.server.stop()
  copyFiles(site.disk, DATA, filesOf(backup.disk, DATA))

  expect(await site.refusal()).toBeNull()
  expect(await continued.copy({}).outcome()).toBe(0)
})

test('a fuzzy snapshot that does not fit its logs is reported, and refuses no start', async () => {
  const site = await siteWith(0, { snapCount: 3000 })
  // The writes go on while the snapshot is written, in several slices.
  const client = site.server.connect()
  for (let index = 0; !site.disk.list(DATA).some((name) => /^snapshot\.[^0]/.test(name)); index++) {
    client.send(createRequest(index, `/busy${index}`, new Uint8Array(100)))
    site.server.time.advance(1)
    site.server.turn()
  }
  site.write(3)
  await site.server.stop()
  const restoreNode = Reflect.get(DatabaseRestorer.prototype, 'restoreNode')
  const spy = vi.spyOn(DatabaseRestorer.prototype, 'restoreNode')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(function (this: DatabaseRestorer, reader) {
    // The tree gets another first byte of data than the file has.
    const at = reader.position + 4
    const isBusy = reader.view.getInt32(reader.position) === 100
    if (isBusy) reader.bytes[at] = 9
    restoreNode.call(this, reader)
    if (isBusy) reader.bytes[at] = 0
  })

  await site.start()
  expect([reportsMismatch(site), site.missing()]).toEqual([true, 0])
})

test('digests that go wrong in the middle of a log refuse no start', async () => {
  const site = await siteWith(5)
  const other = await siteWith(2)
  Object.assign(other, { prefix: 'later', count: 0 }).write(9)
  for (const each of [site, other]) await each.server.stop()
  const [own, others] = [site, other].map(({ disk }) => entriesOf(disk.readFile(`${DATA}/log.1`)))
  const log = site.disk.readFile(`${DATA}/log.1`)
  site.disk.damage(`${DATA}/log.1`, Buffer.concat([log.subarray(0, 16), ...(own ?? []), ...(others?.slice(own?.length) ?? [])]))

  expect(await site.refusal()).toBeNull()
  expect(site.server.logger.text('warn')).toContain('digest mismatch')
})

test.each(['/other', '/orphan'])(
  'a start that has deleted an orphaned node loses nothing at the next one, if a client creates %s',
  async (path) => {
    const site = await siteWith(1)
    site.server.connect().send(createRequest(1, '/orphan', null, 1))
    await site.pass(250)
    await site.server.stop()
    const sessions = vi.spyOn(DatabaseRestorer.prototype, 'restoreSession')
    // The second start writes a snapshot. Later ones lack its sessions, as after a fault of Apache's server.
    await (await site.start()).pass(1000)
    await site.server.stop()
    sessions.mockImplementation(() => {})
    onTestFinished(() => sessions.mockRestore())
    await site.start()
    expect(site.server.logger.text('warn')).toContain('Removing 1 ephemeral nodes')
    site.server.connect().send(createRequest(1, path, null, 1))
    site.write(2)
    await site.server.stop()

    expect(await site.outcome()).toBe(0)
  },
)

test('a file that has a name which the server needs is quarantined, and stops nothing', async () => {
  const site = await siteWith(5)
  const other = await siteWith(7)
  const foreign = new Map([
    ['snapshot.6', Uint8Array.of(1, 2, 3)],
    ['log.7', other.disk.readFile(`${DATA}/log.1`)],
  ])
  emptyDirectory(site.disk, DATA)
  copyFiles(site.disk, DATA, foreign)

  await site.pass(3000)
  site.write(1)

  const kept = allContents(site.disk, '/data/set-aside')
  for (const [name, bytes] of foreign) expect(kept.get(bytes.join())).toMatch(new RegExp(`-swapped(-\\d)?/version-2/${name}`))
  expect(await site.copy().outcome()).toBe(0)
})

test("a log whose first entry a crash has torn is the server's own, and the next one takes its name", async () => {
  const site = await siteWith(5)
  await site.server.stop()
  copyFiles(site.disk, DATA, new Map([['log.7', site.disk.readFile(`${DATA}/log.1`).fill(0, 40)]]))

  await site.start()
  site.write(1)

  expect([site.disk.exists('/data/set-aside'), await site.copy().outcome()]).toEqual([false, 0])
})

test('a server without disk space for its tree acknowledges no write, deletes nothing, and saves it once there is space', async () => {
  const site = await siteWith(5, { 'autopurge.purgeInterval': 1 })
  const other = await siteWith(2)
  site.disk.makeDirectory('/data/set-aside/20200101-000000-restore/version-2')
  copyFiles(site.disk, '/data/set-aside/20200101-000000-restore/version-2', filesOf(other.disk, DATA))
  swapDirectory(site.disk, DATA, filesOf(other.disk, DATA))
  site.disk.capacityBytes = site.disk.usedBytes()

  await site.pass(5000)
  expect([site.server.ending, site.tryToWrite(1)]).toEqual(['running', false])
  expect(site.server.logger.text('error').match(/do not stop it/g)).toHaveLength(1)
  expect(site.disk.list('/data/set-aside')).toEqual(['20200101-000000-restore'])
  site.disk.capacityBytes = Number.POSITIVE_INFINITY
  await site.pass(1250)

  const folder = /, in (\S+), where no start loads it/.exec(String(site.server.ending))?.[1] ?? ''
  expect(await site.copy({ dataDir: folder }).outcome()).toBe(0)
  expect(filesOf(site.disk, DATA)).toEqual(filesOf(other.disk, DATA))

  site.disk.capacityBytes = site.disk.usedBytes()
  await site.refusal()
  site.tryToWrite(1000)
  expect(site.disk.list('/data/set-aside').map((name) => `/data/set-aside/${name}`)).toEqual([folder])
})

test('after the logs were replaced by their copy, the refusal names the saved tree', async () => {
  const site = await siteWith(5, { dataLogDir: '/logs' })
  swapDirectory(site.disk, LOGS, filesOf(site.disk, LOGS))
  site.write(3)
  await site.pass(1250)

  const refusal = await site.copy().refusal()
  expect(refusal).toMatch(/after 0x6 up to 0xa are missing, and the data reach up to \d{4}-.*run "cp -p \S+\/snapshot\.a /)
  await followEachStep(site, refusal ?? '', { random: new SeededRandom(1), site, source: site, directories: [] })
})

test('a write right after the removal of the directory ends no server', async () => {
  const site = await siteWith(5)
  await site.server.stop()
  await site.start()
  emptyDirectory(site.disk, DATA)
  site.disk.remove(DATA)

  site.write(1)
  await site.pass(3000)

  expect([site.server.ending, await site.copy().outcome()]).toEqual(['running', 0])
})

test('a server whose log fails after its files were deleted saves its tree', async () => {
  const site = await siteWith(5)
  emptyDirectory(site.disk, DATA)
  site.disk.failNext({ operation: 'sync', code: 'EIO', pathPart: '/log.1' })

  expect(site.tryToWrite(1)).toBe(false)
  await site.pass(250)

  const folder = /restore (\S+)"/.exec(String(site.server.ending))?.[1] ?? ''
  expect(await site.copy({ dataDir: folder }).outcome()).toBe(0)
})

test('a server without transactions keeps the first snapshot that an operator has put in', async () => {
  const site = await new StandaloneFixture().start()
  copyFiles(site.disk, DATA, new Map([['snapshot.0', firstSnapshot()]]))
  await site.pass(1250)
  site.server.connect()
  await site.pass(3000)
  await site.server.stop()

  expect([...filesOf(site.disk, DATA)].filter(([name]) => name.startsWith('snapshot'))).toEqual([['snapshot.0', firstSnapshot()]])
})

describe('with all logs but no snapshot', () => {
  /** Leaves the directory as this server does, or as Apache's 3.4 does. */
  async function withoutSnapshot(site: StandaloneFixture, isApaches = false): Promise<StandaloneFixture> {
    await site.server.stop()
    for (const name of site.disk.list(DATA))
      if (isApaches ? !name.startsWith('log.') : name.startsWith('snapshot.')) site.disk.damage(`${DATA}/${name}`, null)
    return site
  }

  function createAnonymously({ server }: StandaloneFixture): number | undefined {
    const client = server.connect()
    client.send(createRequest(1, '/new'))
    server.advance(5)
    return client.takeReplies()[0]?.err
  }

  test.each([
    { isApaches: false, settings: {}, root: 'open', code: ErrorCode.OK },
    { isApaches: false, settings: SUPER_USER, root: 'closed', code: ErrorCode.NO_AUTH },
    { isApaches: true, settings: SUPER_USER, root: 'open', code: ErrorCode.OK },
  ])('each step keeps all writes, and says that the root is $root (Apache: $isApaches)', async ({ isApaches, ...expected }) => {
    const site = await withoutSnapshot(await siteWith(5, expected.settings), isApaches)

    const refusal = await site.copy().refusal()
    expect(refusal).toMatch(/the first snapshot is missing, but the logs have all transactions up to 0x6/)
    expect(refusal).toContain(`The root is then ${expected.root}`)
    expect(refusal?.includes('snapshot.trust.empty=true')).toBe(isApaches)
    for (const step of [acceptedLoss(refusal), { 'snapshot.trust.empty': 'true' }]) {
      const copy = await site.copy({ ...site.settings, ...step }).start()
      expect([copy.missing(), createAnonymously(copy)]).toEqual([0, expected.code])
      expect(copy.server.logger.text('warn')).toContain(`The root is then ${expected.root}`)
    }
  })

  test('a corrupt first snapshot costs no transaction either', async () => {
    const site = await siteWith(5)
    await site.server.stop()
    site.disk.damage(`${DATA}/snapshot.0`, site.disk.readFile(`${DATA}/snapshot.0`).fill(7, 30, 40))

    expect(await site.copy(acceptedLoss(await site.copy().refusal())).outcome()).toBe(0)
  })

  test('the refusal says if the first snapshot had nodes', async () => {
    const earlier = await siteWith(3)
    await earlier.server.stop()
    await earlier.start()
    await earlier.pass(1000)
    const disk = new MemoryDisk()
    disk.makeDirectory(DATA)
    copyFiles(disk, DATA, new Map([['snapshot.0', earlier.disk.readFile(`${DATA}/snapshot.4`)]]))
    const site = await Object.assign(new StandaloneFixture(disk, { snapCount: 1000 }), { prefix: 'later' }).start()
    site.write(5)

    expect(await (await withoutSnapshot(site)).refusal()).toContain('Their digests show that it had nodes')
  })
})

test('a copy whose record is later than its logs is refused with the steps for a copy, and starts in the documented order', async () => {
  const site = await siteWith(5)
  const early = filesOf(site.disk, DATA)
  site.write(5)
  await site.pass(1250)
  const late = filesOf(site.disk, DATA)
  const copyOf = (record: FilesByName, data: FilesByName): StandaloneFixture => {
    const copy = site.copy()
    swapDirectory(copy.disk, DATA, new Map([...data, ['diskRecord', record.get('diskRecord') ?? new Uint8Array(0)]]))
    return copy
  }

  const refusal = await copyOf(late, early).refusal()
  expect(refusal).toMatch(/after 0x6 up to 0xc are missing.*First check that all disks are mounted.*restored a copy or a backup/)
  const accepted = copyOf(late, early)
  expect(await accepted.copy(acceptedLoss(refusal)).outcome()).toBe(5)
  expect(await copyOf(early, late).outcome()).toBe(0)
})

test('the flag for containers keeps the other flags, and counts along with those of earlier losses', async () => {
  const site = await siteWith(5)
  await site.server.stop()
  site.disk.damage(`${DATA}/log.1`, null)
  const earlier = '-Dzookeeper.snapCount=77 -Dzookeeper.acceptLoss=0x1-0x2'

  const JVMFLAGS = /JVMFLAGS="([^"]*)"/.exec((await site.refusal()) ?? '')?.[1]?.replace('$JVMFLAGS', earlier)
  const { properties } = parseLaunchArguments([], { JVMFLAGS })
  const file = new Map(Object.entries({ dataDir: '/data', clientPort: '2181', acceptLoss: '0x3-0x4' }))
  const config = configFromProperties(file, { disk: site.disk, logger: new RecordingLogger(), workingDirectory: '/', properties })

  expect([config.snapCount, config.acceptedLosses]).toEqual([77, ['0x0-0x6', '0x1-0x2', '0x3-0x4']])
})
