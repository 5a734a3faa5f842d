// Verifies random histories with fuzzy snapshots and changes of the epoch, before and after a failure.

import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { gzipSync } from 'node:zlib'
import { createOfflineDatabase } from '@tskeeper/history/past-tree'
import { epochOf, epochStart, hexText } from '@tskeeper/protocol/basics'
import { ByteWriter, OPEN_ACL, Op, type Transaction, type TxnBody, writeTransaction } from '@tskeeper/protocol/server'
import { openBackup } from '@tskeeper/server/internal/offline/backup-reader'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import type { SnapshotFormat } from '@tskeeper/storage/snapshot/snapshot-format'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { TreeMutator } from '../../../core/src/database/tree-mutator.ts'
import { beginBackup, beginSnapshot, SeededRandom } from '../../../core/src/index.ts'
import { logBytes } from '../../../history/test/sample-directory.ts'
import { writerOptions } from '../../../storage/test/snapshot/sample-snapshot.ts'
import { backupSummaryText } from '../../src/backup/restore-summary.ts'
import { runCommand } from '../../src/run-command.ts'
import { timeText } from '../../src/text/time-arguments.ts'

class History {
  readonly root = mkdtempSync(join(tmpdir(), 'tskeeper-verify-'))
  readonly directory = join(this.root, 'version-2')
  readonly database = createOfflineDatabase(true)
  readonly snapshots: string[] = []
  readonly logs: Transaction[][] = [[]]
  readonly random: SeededRandom
  readonly format: SnapshotFormat
  zxid = 0
  /** Added to each logged digest; null logs none. */
  digestError: bigint | null = 0n

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    this.format = seed % 2 === 0 ? 'snappy' : 'plain'
    mkdirSync(this.directory)
    onTestFinished(() => rmSync(this.root, { recursive: true }))
    this.database.createReservedNodes()
    this.snapshot(0)
  }

  apply(body: TxnBody): string {
    const header = { clientId: 1n, cxid: 1, zxid: ++this.zxid, time: 1.7e12 + this.logs.flat().length, type: body.type }
    const out = new ByteWriter()
    writeTransaction(out, { header, body, digest: null })
    this.database.apply(out.bytes, out.view, 0, out.position)
    const treeDigest = this.database.tree.digest.toBigInt() + (this.digestError ?? 0n)
    this.logs.at(-1)?.push({ header, body, digest: this.digestError === null ? null : { version: 2, treeDigest } })
    return hexText(this.zxid)
  }

  creation(path: string, length = 1) {
    return { path, data: new Uint8Array(length), acl: OPEN_ACL, ephemeral: false, parentCVersion: this.logs.flat().length + 1 }
  }

  write(count: number): void {
    for (let version = 1; version <= count; version++) {
      const path = `/n${this.random.below(30)}`
      if (this.database.find(path) === 0) this.apply({ type: Op.create, txn: this.creation(path) })
      else if (this.random.isLikely(0.3)) this.apply({ type: Op.delete, txn: { path } })
      else this.apply({ type: Op.setData, txn: { path, data: Uint8Array.of(version), version } })
    }
  }

  snapshot(writesMax: number): void {
    const source = beginSnapshot(this.database)
    const writeNodes = (out: ByteWriter): boolean => {
      while (!source.writeNodes(out, 200)) this.write(this.random.below(writesMax + 1))
      return true
    }
    const options = writerOptions(new NodeDisk(), { ...source, writeNodes }, this.format)
    if (this.zxid > 0) this.logs.push([])
    this.snapshots.push(writeSnapshotNow({ ...options, directory: this.directory }))
  }

  /** Adds `count` snapshots, each with a log. */
  grow(count: number): this {
    for (let round = 0; round < count; round++) {
      this.write(20)
      if (this.random.isLikely(0.4)) this.zxid = epochStart(epochOf(this.zxid) + 1)
      this.write(5)
      this.snapshot(3)
      this.write(5)
    }
    for (const [index, log] of this.logs.entries()) writeFileSync(this.log(index), logBytes(log))
    return this
  }

  backup(): string {
    return writeSnapshotNow({ ...writerOptions(new NodeDisk(), beginBackup(this.database)), directory: this.root })
  }

  log(index: number): string {
    return join(this.directory, `log.${this.logs.at(index)?.[0]?.header.zxid.toString(16)}`)
  }

  async run(...args: string[]) {
    const environment = new FakeEnvironment({}, this.root)
    return { code: await runCommand(['verify', ...args], environment), text: environment.stdout + environment.stderr }
  }

  /** Also checks that no file changes. */
  async verify(...args: string[]) {
    const files = () => readdirSync(this.directory).map((name) => [name, readFileSync(join(this.directory, name), 'hex')])
    const before = files()
    const { code, text } = await this.run('.', '--json', ...args)
    expect(files()).toEqual(before)
    expect(code, text).toBeLessThan(2)
    return { code, ...JSON.parse(text) }
  }
}

function flip(path = '', offset = 60): void {
  const bytes = readFileSync(path)
  bytes.writeUint8(bytes.readUint8(offset) ^ 1, offset)
  writeFileSync(path, bytes)
}

describe.each([1, 2, 3, 4, 5, 6])('the history of seed %i', (seed) => {
  test('is equal, also after a purge', async () => {
    const history = new History(seed).grow(4)
    const count = history.logs.flat().length
    expect(await history.verify()).toMatchObject({ code: 0, verdict: 'equal', digests: { equal: count }, skipped: [] })
    for (const path of [history.snapshots[0] ?? '', history.log(0)]) rmSync(path)
    const { verdict, digests, restorable, replayed } = await history.verify()
    expect([verdict, digests.equal + digests.fuzzy]).toEqual(['equal', history.logs.slice(1).flat().length])
    expect(restorable).toEqual([{ fromMs: replayed.fromMs + digests.fuzzy, untilMs: replayed.untilMs }])
  })

  test('has a last zxid, whether it ends in a log or in a snapshot', async () => {
    const history = new History(seed).grow(2)
    expect((await history.verify()).lastZxid).toBe(hexText(history.zxid))
    // A member that was far behind has its old logs and the leader's snapshot.
    history.write(20)
    history.snapshot(0)
    expect((await history.run('.')).text).toMatch(new RegExp(`^last zxid +${hexText(history.zxid)}$`, 'm'))
    for (const index of [0, 1, 2]) rmSync(history.log(index))
    expect(await history.verify()).toMatchObject({ replayed: { count: 0 }, lastZxid: hexText(history.zxid) })
  })

  test('shows a transaction that this server applies wrongly', async () => {
    const history = new History(seed).grow(1)
    history.apply({ type: Op.create, txn: history.creation('/planted') })
    const zxid = history.apply({ type: Op.setACL, txn: { path: '/planted', acl: OPEN_ACL, version: 1 } })
    history.grow(2)
    const bug = vi.spyOn(TreeMutator.prototype, 'setAcl').mockReturnValue(0)
    onTestFinished(() => bug.mockRestore())
    const { code, mismatches, replayed } = await history.verify()
    expect([code, replayed.count]).toEqual([1, history.logs.flat().length])
    expect(mismatches).toMatchObject([{ zxid, operation: 'setACL', paths: ['/planted'], verdict: 'different' }])
  })

  test('shows a wrong write that the fuzzy range repeats', async () => {
    const history = new History(seed)
    history.apply({ type: Op.create, txn: history.creation('/hot') })
    history.write = () =>
      void history.apply({ type: Op.setData, txn: { path: '/hot', data: null, version: history.logs.flat().length } })
    history.grow(2)
    const setData = Reflect.get(TreeMutator.prototype, 'setData')
    const bug = vi.spyOn(TreeMutator.prototype, 'setData').mockImplementation(function (this: TreeMutator, ...args) {
      args[5] += 1
      return setData.apply(this, args)
    })
    onTestFinished(() => bug.mockRestore())
    expect((await history.verify()).mismatches[0]).toMatchObject({ zxid: '0x2', paths: ['/hot'], verdict: 'different' })
  })

  test('is inconclusive where only the digests are wrong', async () => {
    const history = new History(seed).grow(1)
    history.digestError = 1n
    const { code, verdict, mismatches } = await history.grow(2).verify()
    expect([code, verdict]).toEqual([0, 'inconclusive'])
    expect(mismatches.map(({ reason }: { reason: string }) => reason.startsWith('all nodes equal'))).toEqual([true, true, false])
  })

  test('is inconclusive where the log between the oldest snapshot and the next epoch is lost', async () => {
    const history = new History(seed)
    history.apply({ type: Op.create, txn: history.creation('/lost') })
    history.logs.at(-1)?.pop()
    history.zxid = epochStart(2)
    const { code, mismatches } = await history.grow(2).verify()
    expect([code, mismatches[0].reason]).toEqual([0, expect.stringContaining('/lost has changed without a transaction')])
  })

  test('is inconclusive where the tree has changed without a transaction', async () => {
    const history = new History(seed).grow(1)
    history.apply({ type: Op.create, txn: history.creation('/undone') })
    history.apply({ type: Op.delete, txn: { path: '/undone' } })
    history.logs.at(-1)?.pop()
    history.zxid--
    const { code, mismatches } = await history.grow(2).verify()
    expect([code, mismatches]).toMatchObject([0, [{ reason: expect.stringContaining('/undone has changed without') }]])
  })

  test('has no finding after a gap and an unfinished snapshot', async () => {
    const history = new History(seed).grow(4)
    rmSync(history.log(1))
    truncateSync(history.snapshots[4] ?? '', 150)
    const skipped = [expect.stringContaining('the logs lack them'), expect.stringContaining('ends early at byte 150')]
    expect(await history.verify()).toMatchObject({ code: 0, skipped, restorable: [{}, {}] })
  })

  test('names corrupt files, and says whether a start needs them', async () => {
    const history = new History(seed).grow(4)
    flip(history.log(1))
    flip(history.snapshots[3], history.format === 'plain' ? 300 : 20)
    const corrupt = [expect.stringContaining(`${history.log(1)} at byte 16`), expect.stringMatching(/snapshot\..* at byte \d/)]
    expect(await history.verify()).toMatchObject({ code: 1, corrupt, start: { problem: null } })
    flip(history.log(-1))
    expect((await history.verify()).start.problem).toContain(history.log(-1))
  })

  test('is never equal if a log of its copy is cut inside an entry, but is if only padding is lost', async () => {
    const history = new History(seed).grow(2)
    const { random, logs } = history
    for (let round = 0; round < 12; round++) {
      const index = round % 2 === 0 ? -1 : random.below(logs.length)
      const path = history.log(index)
      const log = logs.at(index) ?? []
      const count = random.below(log.length)
      const [start = 0, end = 0] = [count, count + 1].map((each) => logBytes(log.slice(0, each)).length)
      truncateSync(path, round === 0 ? 0 : start + 1 + random.below(end - start - 1))
      const { verdict, truncatedLogs } = await history.verify()
      expect(verdict).not.toBe('equal')
      if (index === -1) {
        expect([verdict, truncatedLogs]).toEqual(['inconclusive', [path]])
        expect((await openBackup(history.directory, null, history.root)).truncatedLogs).toEqual([path])
      }
      writeFileSync(path, Buffer.concat([logBytes(log), Buffer.alloc(12 + random.below(100))]))
    }
    // A crash usually tears a write within the padding.
    writeFileSync(history.log(-1), Buffer.concat([logBytes(logs.at(-1) ?? []).subarray(0, -9), Buffer.alloc(4096)]))
    expect((await history.verify()).verdict).toBe('equal')
  })

  test('is not equal if its logs end before a snapshot that is cut', async () => {
    const history = new History(seed).grow(2)
    for (const index of [1, 2]) rmSync(history.log(index))
    rmSync(history.snapshots[1] ?? '')
    truncateSync(history.snapshots[2] ?? '', 150)
    expect(await history.verify()).toMatchObject({ verdict: 'finding', lacksLogs: true })
  })

  test('is never dated before its last transaction', async () => {
    const history = new History(seed)
    for (let round = 0; round < 8; round++) {
      history.write(9)
      const { time = 0, type } = history.grow(0).logs.flat().at(-1)?.header ?? {}
      const textOf = async (path: string) => backupSummaryText(await openBackup(path, null, history.root), time)
      expect(await textOf(history.directory)).toContain(timeText(time))
      expect(await textOf(history.backup())).toContain(
        type === Op.delete ? 'later deletions' : `last change was just now (${timeText(time)})`,
      )
    }
  })

  test('may be purged and grow meanwhile', async () => {
    const history = new History(seed).grow(4)
    const environment = Object.assign(new FakeEnvironment(), {
      progress: vi.fn().mockImplementationOnce(() => {
        for (const path of [...history.snapshots.slice(0, 2), history.log(0), history.log(1), history.log(2)]) rmSync(path)
        truncateSync(history.log(-1), readFileSync(history.log(-1)).length - 5)
      }),
    })
    expect(await runCommand(['verify', history.root], environment), environment.stdout).toBe(0)
    expect(environment.stdout).toContain('all equal')
  })
})

test('logs without digests are never called equal, and need a setting without a snapshot', async () => {
  const history = new History(1)
  history.digestError = null
  history.write(10)
  rmSync(history.grow(0).snapshots[0] ?? '')
  const { code, text } = await history.run('version-2')
  expect(text).toMatch(/0 compared; 10 without a digest.*snapshot.trust.empty=true.*would start with those settings/s)
  expect(code).toBe(0)
})

test('names the settings that the data need, and finds a configuration that would delete TTL nodes', async () => {
  const history = new History(1)
  history.apply({ type: Op.createTTL, txn: { ...history.creation('/lease', 1_500_000), ttl: 5000 } })
  const settings = [{ key: 'extendedTypesEnabled' }, { key: 'jute.maxbuffer', value: '2097152' }]
  expect(await history.grow(0).verify()).toMatchObject({ code: 0, settings })
  for (const [line, code] of Object.entries({ 'dynamicConfigFile=/absent': 1, 'extendedTypesEnabled=true': 0 })) {
    writeFileSync(join(history.root, 'zoo.cfg'), `dataDir=/absent\nclientPort=2181\n${line}\n`)
    expect(await history.verify('--config', 'zoo.cfg')).toMatchObject({ code, start: { problem: null } })
  }
})

test.each([
  ['JVMFLAGS=-Dzookeeper.enforce.auth.enabled=true', 1, /would not start.*enforce.auth.schemes.*Read the flags in .*java.env/s],
  ['JVMFLAGS=-Djava.security.auth.login.config=gone.conf', 0, /^note .*gone.conf/m],
  ['. ./other', 0, /^note +Only a shell can tell the flags in .*java.env/m],
])('with %s in the script next to the configuration, exits with %i', async (script, code, text) => {
  const history = new History(1).grow(1)
  writeFileSync(join(history.root, 'zoo.cfg'), 'dataDir=/absent\nclientPort=2181\n')
  writeFileSync(join(history.root, 'java.env'), script)
  expect(await history.run('version-2', '--config', 'zoo.cfg')).toMatchObject({ code, text: expect.stringMatching(text) })
})

test('does not miss a provider that an unparsed script may name', async () => {
  const history = new History(1).grow(1)
  writeFileSync(join(history.root, 'zoo.cfg'), 'dataDir=/absent\nclientPort=2181\nsessionRequireClientSASLAuth=true')
  expect(await history.run('version-2', '--config', 'zoo.cfg')).toMatchObject({ code: 1 })
  writeFileSync(join(history.root, 'java.env'), '. ./other')
  expect(await history.run('version-2', '--config', 'zoo.cfg')).toMatchObject({
    code: 0,
    text: expect.stringContaining('not checked'),
  })
})

test('takes a backup, with or without logs', async () => {
  const history = new History(1).grow(1)
  const backup = join(history.root, 'backup.snap')
  copyFileSync(history.backup(), backup)
  history.write(7)
  history.grow(0)
  expect(await history.run(backup)).toEqual({ code: 0, text: expect.stringContaining('0 compared\n') })
  expect(await history.run(backup, '--logs', '.')).toEqual({ code: 0, text: expect.stringContaining('7 compared, all equal') })
  truncateSync(backup, 200)
  expect(await history.run(backup)).toEqual({ code: 1, text: expect.stringMatching(/corrupt .*backup.snap.* at byte/) })
})

test('takes a pipe, and passes none that is cut', async () => {
  const history = new History(1).grow(1)
  const bytes = readFileSync(history.backup())
  const stdin = vi.spyOn(process, 'stdin', 'get')
  onTestFinished(() => stdin.mockRestore())
  const piped = (...pieces: Buffer[]) => {
    stdin.mockReturnValue(Readable.from(pieces) as typeof process.stdin)
    return history.run('-')
  }
  expect([await piped(bytes), await piped(gzipSync(bytes))]).toMatchObject([{ code: 0 }, { code: 0 }])
  expect(await piped(bytes, bytes)).toEqual({ code: 1, text: expect.stringContaining('another backup is appended') })
  for (let lost = 1; lost < 70; lost++) expect((await piped(bytes.subarray(0, -lost))).code).toBe(1)
})

test.each([
  ['a tar archive', gzipSync(`${'version-2/'.padEnd(257, '\0')}ustar`)],
  ['encrypted', 'age-encryption.org/v1'],
  ['a transaction log', logBytes([])],
])('a file that is %s is not called corrupt', async (kind, bytes) => {
  const history = new History(1)
  writeFileSync(join(history.root, 'file'), bytes)
  expect(await history.run('file')).toEqual({ code: 2, text: expect.stringContaining(`file is ${kind}`) })
})

test.each([[], ['absent'], ['.', '--config', 'absent'], ['.', '--logs', 'absent'], ['.', '--unknown']])(
  'exits with 2 if it cannot look: %s %s',
  async (...args) => expect((await new History(1).run(...args)).code).toBe(2),
)
