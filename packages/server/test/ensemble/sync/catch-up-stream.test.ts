// The transactions that follow a snapshot, first from the log and then from memory.

import { CommittedWindow, LearnerSync, type LearnerSyncSink } from '@tskeeper/core'
import type { ByteWriter } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { DIRECTORY, LogFixture, sampleBatch, upTo } from '../../../../storage/test/log/sample-log.ts'
import { QuorumLink } from '../../../src/ensemble/link/quorum-link.ts'
import { CatchUpStream } from '../../../src/ensemble/sync/catch-up-stream.ts'
import { InMemoryRuntime, MemoryConnection } from '../in-memory-runtime.ts'

const WINDOW_ENTRIES = 3
const IGNORING = { linkPacket(): void {}, linkChunkDone(): void {}, linkRaw: () => 0, linkClosed(): void {} }

/** A leader's log and window, and a learner that was sent a snapshot of zxid 0. Each packet is one byte: the zxid. */
class Scene {
  readonly world = new InMemoryRuntime()
  readonly fixture = new LogFixture()
  readonly connection = new MemoryConnection(this.world, 1)
  readonly window = new CommittedWindow(WINDOW_ENTRIES)
  readonly failures: string[] = []
  isCaughtUp = false
  private out: ByteWriter | null = null
  private readonly link = new QuorumLink(this.connection, IGNORING, this.world.time, 1000)
  private readonly sync: LearnerSync

  constructor() {
    const write = (zxid: number): void => this.out?.writeByte(zxid)
    const sink: LearnerSyncSink = { begin() {}, planned() {}, committed: write, proposed: write, discard() {} }
    this.sync = new LearnerSync(this.window, 0, sink)
    this.sync.start({ lastProcessed: 0, isSnapshotForced: true, isLogAllowed: true })
  }

  /** The leader logs, syncs and commits one transaction after the other. */
  commit(from: number, to: number): void {
    this.fixture.append(from, to)
    this.fixture.sync()
    for (let zxid = from; zxid <= to; zxid++) this.window.append(zxid, sampleBatch(zxid, zxid), 12, 60)
    this.window.commit(to)
  }

  begin(): void {
    const catchUpStream = new CatchUpStream({
      log: {
        disk: this.fixture.disk,
        directory: DIRECTORY,
        log: this.fixture.log,
      },
      timers: this.world.time,
      link: this.link,
      sync: this.sync,
      writeTo: (out) => {
        this.out = out
      },
      onProgress: () => {},
      onCaughtUp: () => {
        this.isCaughtUp = true
        this.out = this.link.out
        this.sync.sendRemaining()
        this.link.flushLater()
      },
      onFailed: (reason) => this.failures.push(reason),
    })
    catchUpStream.proceed()
  }

  get sent(): number[] {
    return this.connection.written.flatMap((bytes) => [...bytes])
  }
}

test('transactions that have left the window come from the log, and the rest from memory', () => {
  const scene = new Scene()
  scene.commit(1, 20)
  scene.begin()
  scene.world.settle()
  expect(scene.isCaughtUp).toBe(true)
  expect(scene.sent).toEqual(upTo(20))
})

test('transactions that leave the window just before the switch to live packets also come from the log', () => {
  const scene = new Scene()
  scene.commit(1, 20)
  let next = 21
  // With each sent chunk, clients write more transactions than the window holds.
  const write = scene.connection.write.bind(scene.connection)
  scene.connection.write = (bytes, length) => {
    if (next <= 100) scene.commit(next, next + 9)
    next += 10
    return write(bytes, length)
  }
  scene.begin()
  scene.world.settle()
  expect(scene.failures).toEqual([])
  expect(scene.isCaughtUp).toBe(true)
  expect(scene.sent).toEqual(upTo(100))
})

test('a gap in the log ends the synchronisation', () => {
  const scene = new Scene()
  scene.fixture.append(1, 3)
  scene.commit(5, 20)
  scene.begin()
  scene.world.settle()
  expect(scene.failures).toEqual([expect.stringMatching(/the log has a gap before 0x5/)])
  expect(scene.isCaughtUp).toBe(false)
})
