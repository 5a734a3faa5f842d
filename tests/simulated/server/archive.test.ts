// An archive and three voters, in virtual time.

import { hexText } from '@tskeeper/protocol/basics'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
import { expect, test } from 'vitest'
import { backupCommandsOf } from '../../../packages/simulator/src/run/backup-operator.ts'
import { DATA_DIRECTORY, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const VOTERS = [1, 2, 3]
const ARCHIVE = 4
const LINE = { 'server.4': `${serverAddress(ARCHIVE)}:0:3888:observer` }
const OWN = { ...LINE, archive: 'true', 'history.retain': '7d', 'autopurge.purgeInterval': '10m', 'readonlymode.enabled': 'true' }
/** More than a leader keeps in memory. */
const MANY = 700
const SET_ASIDE = `${DATA_DIRECTORY}/set-aside`

class Site {
  readonly trio: ThreeVoterEnsemble
  private count = 0

  private constructor(trio: ThreeVoterEnsemble) {
    this.trio = trio
  }

  static async start(
    settings: Readonly<Record<string, string>> = {},
    overrides: Readonly<Record<string, string>> = {},
  ): Promise<Site> {
    const site = new Site(
      await ThreeVoterEnsemble.start(settings, 1, 0, { 1: LINE, 2: LINE, 3: LINE, 4: { ...OWN, ...overrides } }),
    )
    await site.write(5)
    if (overrides['server.4'] === undefined) await site.caughtUp()
    return site
  }

  get archive() {
    return this.trio.node(ARCHIVE)
  }

  get leader() {
    return this.trio.nodes.find(({ server }) => server?.mode === 'leader')
  }

  get readings() {
    return this.leader?.view?.readings.leader?.archives?.[0]
  }

  /** The archive's last zxid, and the names of its logs and set-aside folders. */
  get holdings() {
    const { disk } = this.archive.disk
    const logs = listStoredFiles(disk, `${DATA_DIRECTORY}/version-2`, LOG_PREFIX).map(({ name }) => name)
    return { zxid: this.archive.view?.lastZxid, logs, aside: disk.exists(SET_ASIDE) ? disk.list(SET_ASIDE) : [] }
  }

  async write(count: number): Promise<void> {
    await this.trio.until(() => this.leader !== undefined)
    const { old } = await this.trio.openSession(this.leader?.id ?? 0, 2000)
    old.send(...Array.from({ length: count }, (_, index) => create(index + 1, `/n${this.count++}`)))
    await this.trio.until(() => old.replies.length === count)
    // The session's end is a transaction, too.
    await this.trio.until(() => this.leader?.view?.readings.globalSessionCount === 0)
  }

  async caughtUp(): Promise<void> {
    await this.trio.until(() => this.archive.server?.mode === 'observer' && this.readings?.lagCount === 0)
    expect(this.archive.view?.readings.znodeCount).toBe(this.leader?.view?.readings.znodeCount)
  }

  /** Stops all voters, and starts them after `change`. */
  async restartVoters(change: (id: number) => void = () => {}): Promise<void> {
    for (const id of VOTERS) this.trio.node(id).killProcess()
    for (const id of VOTERS) change(id)
    for (const id of VOTERS) this.trio.node(id).start()
    await this.trio.until(() => VOTERS.every((id) => this.trio.node(id).server?.mode != null))
  }

  async backUp(): Promise<Uint8Array[]> {
    return this.onLeader(async (data) => {
      const chunks: Uint8Array[] = []
      for await (const chunk of (await data.takeSnapshot()).read()) chunks.push(chunk.slice())
      return chunks
    })
  }

  async restore(chunks: readonly Uint8Array[], skippedEpochs?: number): Promise<void> {
    const stream = async function* () {
      yield* chunks
    }
    const options = { isAnew: true, ending: 'changed', skippedEpochs } as const
    await this.onLeader((data) => data.restore(stream(), options))
  }

  private async onLeader<T>(run: (data: ReturnType<typeof backupCommandsOf>) => Promise<T>): Promise<T> {
    const { machine, server } = this.leader ?? {}
    if (machine === undefined || server == null) throw new Error('there is no leader')
    let result: Promise<T> | null = null
    let isDone = false
    machine.deliver(machine.incarnation, () => {
      result = run(backupCommandsOf(server)).finally(() => {
        isDone = true
      })
    })
    await this.trio.until(() => isDone)
    return result as T
  }

  async expectRefusal(problem: string, before: Site['holdings']): Promise<void> {
    await this.trio.pass(5000)
    expect(this.archive.view?.ensemble?.waitingFor).toContain(problem)
    expect(this.holdings).toEqual(before)
  }
}

test('an archive serves no clients, not even in read-only mode', async () => {
  const site = await Site.start()
  const client = site.trio.connect(ARCHIVE, 0n)
  await site.trio.until(() => client.isClosed)
  expect(client.sessionId).toBeNull()
  for (const id of VOTERS) site.trio.node(id).crash()
  await site.trio.pass(5000)
  expect(site.archive.view?.servingState).toBe('not serving')
})

test.each([{}, { snapshotSizeFactor: '-1', observerMasterPort: '2191' }])(
  'after a long absence and a change of leader, an archive catches up from the logs, with %j',
  async (settings) => {
    const site = await Site.start({ snapCount: '200', ...settings })
    const { aside } = site.holdings
    site.archive.crash()
    await site.write(MANY)
    expect(site.readings?.lagCount).toBe(MANY + 2)
    await site.restartVoters()
    await site.write(MANY)
    await site.trio.pass(20_000)
    expect(site.readings?.lagCount).toBeNull()
    expect(site.readings?.lagMs).toBeGreaterThan(20_000)
    site.archive.start()
    await site.caughtUp()
    expect(site.readings).toMatchObject({ gaps: [], lagMs: expect.toSatisfy((lagMs: number) => lagMs <= 100) })
    expect(site.holdings.aside).toEqual(aside)
  },
)

test('an archive reports the transactions that the leader has purged, also after a repair and its own restart', async () => {
  const site = await Site.start({ snapCount: '20', 'autopurge.purgeInterval': '5s' })
  const afterZxid = site.holdings.zxid ?? 0
  site.archive.crash()
  for (let round = 0; round < 7; round++) await site.write(100)
  await site.trio.pass(20_000)
  await site.write(100)
  const gap = { afterZxid, lastZxid: site.leader?.view?.lastZxid, fromMs: expect.any(Number), untilMs: expect.any(Number) }
  site.archive.start()
  await site.caughtUp()
  expect(site.trio.warnings.join()).toContain(`gap: it got a snapshot instead of the transactions after ${hexText(afterZxid)}`)
  await site.write(5)
  await site.trio.pass(3000)
  expect(site.readings?.gaps).toEqual([gap])
  const { disk } = site.archive.disk
  const snapshot = listStoredFiles(disk, `${DATA_DIRECTORY}/version-2`, SNAPSHOT_PREFIX).at(-1)?.path ?? ''
  disk.damage(snapshot, disk.readFile(snapshot).subarray(0, 400))
  await site.trio.until(() => site.holdings.aside.some((name) => name.endsWith('-damaged')))
  site.archive.crash()
  await site.restartVoters()
  site.archive.start()
  await site.caughtUp()
  // The corrupted snapshot was the only one before the five writes and their session.
  expect(site.readings?.gaps).toEqual([{ ...gap, lastZxid: (gap.lastZxid ?? 0) + 6 }])
})

test.each(['all files', 'the last log of an epoch'])('the leader learns that an archive has lost %s', async (lost) => {
  const site = await Site.start({}, { snapCount: '10' })
  for (let round = 0; round < 3; round++) await site.write(20)
  const last = site.holdings.logs.at(-1)
  site.archive.killProcess()
  await site.restartVoters()
  site.archive.start()
  await site.caughtUp()
  for (let round = 0; round < 3; round++) await site.write(20)
  const oldestMs = site.readings?.oldestMs
  expect(site.readings).toMatchObject({ oldestMs: expect.any(Number), lostFromMs: null, gaps: [] })
  const { disk } = site.archive.disk
  site.trio.world.active = null
  for (const name of disk.list(`${DATA_DIRECTORY}/version-2`))
    if (lost === 'all files' ? /^(log|snapshot)\./.test(name) : name === last) disk.remove(`${DATA_DIRECTORY}/version-2/${name}`)
  await site.trio.pass(5000)
  await site.write(5)
  await site.trio.pass(3000)
  expect(site.readings).toMatchObject(
    lost === 'all files' ? { lostFromMs: oldestMs } : { oldestMs, lostFromMs: null, gaps: [{}] },
  )
})

test('an archive that has lost its newest log follows its own leader again', async () => {
  const site = await Site.start()
  for (const isLost of [false, true]) {
    await site.write(5)
    await site.caughtUp()
    site.archive.stop()
    await site.trio.pass(2000)
    await site.write(5)
    site.trio.world.active = null
    if (isLost) site.archive.disk.disk.remove(`${DATA_DIRECTORY}/version-2/${site.holdings.logs.at(-1)}`)
    site.archive.start()
  }
  await site.caughtUp()
  expect(site.trio.warnings.join()).toContain('because a log was deleted')
})

test('the lag of an archive whose disk is slow grows, and writes do not wait', async () => {
  const site = await Site.start()
  Object.assign(site.archive.disk.pace, { syncMinMs: 60_000, syncMaxMs: 60_000 })
  await site.write(10)
  expect(site.readings?.lagCount).toBe(12)
  expect(site.readings?.lagMs).toBeGreaterThan(1500)
})

// The new ensemble is behind the archive or ahead of it; in the same epoch or a later one; empty, or after a restore of the same data.
const SCENARIOS = [0, 1].flatMap((elections) =>
  [0, 20].flatMap((writes) => [false, true].map((isRestored) => ({ elections, writes, isRestored }))),
)

test.each(SCENARIOS.map((story, index) => ({ ...story, isRunning: index % 3 > 0 })))(
  'an archive keeps its data when all voters get new disks: %j',
  async ({ elections, writes, isRestored, isRunning }) => {
    const site = await Site.start({ reconfigEnabled: 'true' })
    const backup = await site.backUp()
    const before = site.holdings
    if (!isRunning) site.archive.crash()
    await site.restartVoters((id) => site.trio.node(id).replaceDisk(new MemoryDisk()))
    for (let count = 0; count < elections; count++) await site.restartVoters()
    if (isRestored) await site.restore(backup)
    if (writes > 0) await site.write(writes)
    if (!isRunning) site.archive.start()
    await site.expectRefusal('It is an archive: restore the ensemble from it', before)
  },
)

test('an archive passes neither its epoch nor its list on to a new ensemble', async () => {
  const site = await Site.start({ reconfigEnabled: 'true' })
  await site.restartVoters()
  await site.caughtUp()
  // The archive reaches the new leader before its followers do.
  for (const id of VOTERS) for (const other of VOTERS) site.trio.network.delay(serverAddress(id), serverAddress(other), 150)
  site.archive.killProcess()
  const { trio } = site
  for (const id of VOTERS) trio.node(id).crash()
  for (const id of VOTERS) trio.node(id).replaceDisk(new MemoryDisk())
  for (const id of VOTERS) trio.node(id).start()
  await trio.until(() => VOTERS.every((id) => trio.node(id).view?.ensemble?.leaderId != null))
  site.archive.start()
  await trio.until(() => site.leader !== undefined)
  expect(site.leader?.view?.ensemble).toMatchObject({ contact: { epoch: 1 }, membership: { version: 0x1_0000_0000 } })
})

test('an archive that loses its leader right after its first snapshot does not need another', async () => {
  const site = await Site.start()
  const { trio, archive } = site
  archive.crash()
  archive.replaceDisk(new MemoryDisk())
  await site.write(MANY)
  trio.log.length = 0
  archive.start()
  await trio.until(() => trio.log.some((line) => line.startsWith("Took the leader's snapshot")))
  trio.network.cut(serverAddress(ARCHIVE), serverAddress(trio.leaderId))
  await trio.until(() => trio.warnings.some((line) => line.includes('it has been silent')))
  trio.network.mendAll()
  await site.caughtUp()
  expect(trio.log.filter((line) => /^Sending server 4.*a snapshot$/.test(line))).toHaveLength(1)
})

test('an archive follows the new ensemble once the operator has moved its data away', async () => {
  const site = await Site.start()
  await site.restartVoters((id) => site.trio.node(id).replaceDisk(new MemoryDisk()))
  await site.write(1)
  site.archive.crash()
  site.archive.replaceDisk(new MemoryDisk())
  site.archive.start()
  await site.caughtUp()
})

test.each([
  { elections: 0, writes: 0, problem: 'does not continue its history' },
  { elections: 0, writes: 20, problem: 'does not continue its history' },
  { elections: 1, writes: 20, problem: 'lacks the transactions after' },
])('an archive keeps the writes that older copies of the disks lack: %j', async ({ elections, writes, problem }) => {
  const site = await Site.start()
  const copies = new Map<number, MemoryDisk>()
  await site.restartVoters((id) => copies.set(id, copyOf(site.trio.node(id).disk.disk)))
  await site.write(5)
  await site.caughtUp()
  const before = site.holdings
  await site.restartVoters((id) => site.trio.node(id).replaceDisk(copies.get(id) ?? new MemoryDisk()))
  site.archive.crash()
  if (elections > 0) await site.restartVoters()
  if (writes > 0) await site.write(writes)
  site.archive.start()
  await site.expectRefusal(problem, before)
})

function copyOf(disk: MemoryDisk): MemoryDisk {
  const copy = new MemoryDisk()
  const directory = `${DATA_DIRECTORY}/version-2`
  copy.makeDirectory(directory)
  for (const name of disk.list(directory)) copy.writeFile(`${directory}/${name}`, disk.readFile(`${directory}/${name}`))
  return copy
}

test.each([true, false])(
  'after a restore in place an archive continues and keeps its earlier logs (running: %s)',
  async (runs) => {
    const site = await Site.start()
    const backup = await site.backUp()
    await site.write(5)
    await site.caughtUp()
    const { logs } = site.holdings
    if (!runs) site.archive.crash()
    await site.restore(backup)
    await site.write(1)
    if (!runs) site.archive.start()
    await site.caughtUp()
    const folder = site.holdings.aside.find((name) => name.endsWith('-restore'))
    expect(site.archive.disk.disk.list(`${SET_ASIDE}/${folder}/version-2`)).toEqual(expect.arrayContaining(logs))
    expect(logs).not.toEqual([])
    await site.write(1)
    await site.trio.pass(3000)
    expect(site.readings).toMatchObject({ oldestMs: expect.any(Number), lostFromMs: null, gaps: [] })
  },
)

test('an archive continues after a restore in place that skips epochs', async () => {
  const site = await Site.start()
  const backup = await site.backUp()
  await site.restartVoters()
  await site.caughtUp()
  await site.restore(backup, 1000)
  await site.write(1)
  await site.caughtUp()
  expect(site.archive.view?.ensemble?.contact?.epoch).toBeGreaterThan(1000)
})

test('an archive keeps its logs for the stated time, and no longer', async () => {
  const site = await Site.start({}, { snapCount: '10', 'history.retain': '30s', 'autopurge.purgeInterval': '1s' })
  const [first] = site.holdings.logs
  for (let round = 0; round < 6; round++) await site.write(20)
  expect(site.holdings.logs).toContain(first)
  await site.trio.pass(30_000)
  expect(site.holdings.logs).not.toContain(first)
})

test.each([
  [{ syncEnabled: 'false' }, 'syncEnabled is false for an archive'],
  [{ 'autopurge.purgeInterval': '0' }, 'an archive has autopurge.purgeInterval=0'],
])('an archive does not start with %j', async (overrides, message) => {
  const trio = await ThreeVoterEnsemble.start({}, 1, 0, { 4: { ...OWN, ...overrides } })
  expect(String(trio.node(ARCHIVE).exitError?.cause)).toContain(message)
})

test('an archive whose line gives it a vote stays outside', async () => {
  const site = await Site.start({}, { 'server.4': `${serverAddress(ARCHIVE)}:2888:3888:participant` })
  await site.expectRefusal('the list of members gives it a vote', { zxid: 0, logs: [], aside: [] })
})

test.each([true, false])('an archive does not delay an expiry after a failover (running: %s)', async (runs) => {
  const site = await Site.start({ tickTime: '500', maxSessionTimeout: '12000', minSessionTimeout: '2000' })
  const { sessionId } = await site.trio.openSession(1, 12_000)
  if (!runs) site.archive.crash()
  await site.restartVoters()
  const joinedMs = site.trio.world.nowMs
  await site.trio.until(() => site.trio.log.some((line) => line.startsWith(`Expiring session ${hexText(sessionId)}`)))
  expect(site.trio.world.nowMs - joinedMs).toBeLessThan(12_000 + 550)
})

test('a leader transfer does not wait for an archive that hangs', async () => {
  const durationMs = async (isHung: boolean): Promise<number> => {
    const site = await Site.start({ tickTime: '500', minSessionTimeout: '2000' })
    const { world } = site.trio
    if (isHung) site.archive.machine.pause()
    const beganMs = world.nowMs
    let isDone = false
    site.leader?.moveLeader(null, () => {
      isDone = true
    })
    await site.trio.until(() => isDone)
    return world.nowMs - beganMs
  }
  expect(await durationMs(true)).toBeLessThan((await durationMs(false)) + 20)
})

test('the oldest moment of an archive or a voter never precedes a gap that it does not report', async () => {
  const purging = { snapCount: '20', 'autopurge.purgeInterval': '5s', 'history.retain': '1s' }
  const site = await Site.start(purging, { 'history.retain': '30s', 'autopurge.purgeInterval': '1s' })
  const absent = [site.archive, site.trio.node(site.trio.followerIds[0])]
  for (const node of absent) node.crash()
  for (let round = 0; round < 8; round++) await site.write(100)
  await site.trio.pass(20_000)
  const returnedMs = site.trio.machine.wallMs()
  for (const node of absent) node.start()
  await site.caughtUp()
  for (let round = 0; round < 4; round++) {
    await site.write(30)
    await site.trio.pass(20_000)
  }
  site.trio.world.active = null
  for (const node of absent)
    expect(node.view?.readings.histories).toMatchObject([
      { gaps: [], oldestMs: expect.toSatisfy((ms: number) => ms > returnedMs) },
    ])
})
