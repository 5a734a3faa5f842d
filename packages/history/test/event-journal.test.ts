import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test, vi } from 'vitest'
import { ManualClock, ManualTimers } from '../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../tests/support/recording-logger.ts'
import { EventJournal, listJournalFiles } from '../src/event-journal.ts'
import type { JournalEvent } from '../src/journal-event.ts'
import { readJournals, type ServerEntry } from '../src/journal-reader.ts'
import { clientsOf } from '../src/session-clients.ts'

const DIRECTORY = '/data/version-2'

class Fixture {
  readonly disk = new MemoryDisk()
  readonly clock = new ManualClock()
  readonly timers = new ManualTimers()
  readonly logger = new RecordingLogger()

  constructor() {
    this.disk.makeDirectory(DIRECTORY)
    this.disk.scheduleCall = this.disk.scheduleSync = (done) => this.timers.soon(done)
  }

  journal(fileBytes?: number): EventJournal {
    const { disk, clock, timers, logger } = this
    return new EventJournal({
      disk,
      directory: DIRECTORY,
      server: 2,
      clock,
      timers,
      logger,
      ...(fileBytes === undefined ? {} : { fileBytes }),
    })
  }

  entries(...sessions: string[]): ServerEntry[] {
    return readJournals(this.disk, [DIRECTORY], new Set(sessions))
  }
}

function connected(session: string, client: string, isNew = true): JournalEvent {
  return { event: 'connected', session, client, users: [], isNew, timeoutMs: 30_000 }
}

test('events are written in the background once the journal is open, with the id of the server', () => {
  const fixture = new Fixture()
  const journal = fixture.journal()
  journal.record({ event: 'start', server: 2, version: '1' })
  fixture.timers.run()
  expect(listJournalFiles(fixture.disk, DIRECTORY)).toEqual([])
  fixture.clock.advance(5)
  journal.open()
  journal.record(connected('0x1', 'a:1'))
  journal.record(connected('0x2', 'b:2'))
  fixture.timers.run()
  const [start, , session] = fixture.entries('0x1')
  expect(start).toMatchObject({ event: 'start', writer: 2 })
  expect(session).toMatchObject({ event: 'connected', session: '0x1', ms: fixture.clock.wallMs, writer: 2 })
  expect(fixture.entries('0x1')).toHaveLength(3)
})

test('after a restart the journal appends to the same file, even after an incomplete line', () => {
  const fixture = new Fixture()
  const first = fixture.journal()
  first.open()
  first.record(connected('0x1', 'a:1'))
  first.close()
  const [path = ''] = listJournalFiles(fixture.disk, DIRECTORY)
  const file = fixture.disk.open(path, 'update')
  file.truncate(file.size() - 9)
  const second = fixture.journal()
  second.open()
  second.record(connected('0x1', 'b:2', false))
  second.close()
  expect(listJournalFiles(fixture.disk, DIRECTORY)).toEqual([path])
  expect(fixture.entries('0x1').map((entry) => ('client' in entry ? entry.client : entry.event))).toEqual(['server', 'b:2'])
})

test('old files make room for new ones', () => {
  const fixture = new Fixture()
  const journal = fixture.journal(1000)
  journal.open()
  const long = 'x'.repeat(300)
  for (let count = 0; count < 100; count++) {
    fixture.clock.advance(1000)
    journal.record({ event: 'looking', why: `${count} ${long}` })
    fixture.timers.run()
  }
  const paths = listJournalFiles(fixture.disk, DIRECTORY)
  expect(paths.length).toBe(16)
  const entries = fixture.entries().filter(({ event }) => event === 'looking')
  expect(entries.length).toBeGreaterThan(40)
  expect(JSON.stringify(entries.at(-1))).toContain('"99 ')
})

test('a burst of events is batched without loss', () => {
  const fixture = new Fixture()
  const rests = vi.spyOn(fixture.timers, 'after')
  const journal = fixture.journal()
  journal.open()
  const restsAfter = (count: number): number => {
    for (let index = 0; index < count; index++) {
      journal.record(connected('0x1', 'a:1'))
      fixture.timers.run()
    }
    return rests.mock.calls.length
  }
  expect([restsAfter(50), restsAfter(3)]).toEqual([0, 3])
  fixture.clock.advance(1000)
  expect(restsAfter(10)).toBe(3)
  expect(fixture.entries('0x1').filter(({ event }) => event === 'connected')).toHaveLength(63)
})

test('a disk error turns the journal off without throwing', () => {
  const fixture = new Fixture()
  const journal = fixture.journal()
  fixture.disk.failNext({ operation: 'open', code: 'EROFS' })
  journal.open()
  journal.record(connected('0x1', 'a:1'))
  fixture.timers.run()
  journal.record(connected('0x1', 'a:1'))
  journal.close()
  expect(fixture.logger.text('warn')).toMatch(/^warn The session journal is off until the next start: .*EROFS/)
  expect(fixture.entries('0x1')).toEqual([])
})

test('the connections of a session are listed in order, each with its server and users', () => {
  const session = '0x1'
  const entries: ServerEntry[] = [
    { ms: 1, writer: 1, ...connected(session, 'a:1') },
    { ms: 2, writer: 1, event: 'login', session, users: ['digest:app'] },
    { ms: 3, writer: 1, ...connected('0x2', 'z:1') },
    { ms: 5, writer: 3, ...connected(session, 'a:2', false) },
    { ms: 6, writer: 1, event: 'gone', session, client: 'a:1', heardMs: 4, by: 'client' },
  ]
  expect(clientsOf(session, entries)).toEqual([
    { client: 'a:1', users: ['digest:app'], server: 1, sinceMs: 1, heardMs: 4, endedMs: 6, endedBy: 'client' },
    { client: 'a:2', users: [], server: 3, sinceMs: 5, heardMs: null, endedMs: null, endedBy: null },
  ])
})

test('the files stay within 64 MiB even with writes of the maximum size', () => {
  const fixture = new Fixture()
  const journal = fixture.journal()
  journal.open()
  let largest = 0
  for (let write = 0; write < 80; write++) {
    fixture.clock.advance(1000)
    for (let line = 0; line < 330; line++) journal.record({ event: 'over-quota', path: '€'.repeat(1000) })
    fixture.timers.run()
    const sizes = listJournalFiles(fixture.disk, DIRECTORY).map((path) => fixture.disk.size(path))
    largest = Math.max(
      largest,
      sizes.reduce((sum, size) => sum + size, 0),
    )
  }
  expect(largest).toBeGreaterThan(56 << 20)
  expect(largest).toBeLessThanOrEqual(64 << 20)
})

test('a long path is truncated', () => {
  const fixture = new Fixture()
  const journal = fixture.journal()
  journal.open()
  journal.recordQuota('/'.repeat(101_024))
  journal.close()
  expect(fixture.entries().at(-1)).toMatchObject({ path: `${'/'.repeat(512)}[100000 characters cut]${'/'.repeat(512)}` })
})
