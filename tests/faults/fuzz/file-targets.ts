// Fuzz targets for the parsers of journals and exports.

import assert from 'node:assert/strict'
import type { SeededRandom } from '@tskeeper/protocol/basics'
import { ShellError } from '../../../packages/cli/src/command/shell-error.ts'
import { recordFromJson, recordLine } from '../../../packages/cli/src/subtree/node-record.ts'
import { shownText } from '../../../packages/history/src/data-preview.ts'
import type { JournalEvent } from '../../../packages/history/src/journal-event.ts'
import { readJournals } from '../../../packages/history/src/journal-reader.ts'
import { incidentsFromJournal } from '../../../packages/history/src/server-incidents.ts'
import { clientsOf, formatClientAddress } from '../../../packages/history/src/session-clients.ts'
import { MemoryDisk } from '../../../packages/storage/src/disk/memory-disk.ts'
import { TextError, textLines } from '../../../packages/storage/src/disk/text-file.ts'
import { mutateLines } from './mutations.ts'

const SESSION = '0x1'
const EVENTS: readonly JournalEvent[] = [
  { event: 'server', server: 1 },
  { event: 'start', server: 1, version: '1' },
  { event: 'looking', why: 'the leader is gone' },
  { event: 'joined', leader: 2, epoch: 3 },
  { event: 'connected', session: SESSION, client: '127.0.0.1:4000', users: [], isNew: true, timeoutMs: 4000 },
  { event: 'login', session: SESSION, users: ['digest:app'] },
  { event: 'paused', durationMs: 2000 },
  { event: 'over-quota', path: '/app' },
  { event: 'gone', session: SESSION, client: '127.0.0.1:4000', heardMs: 5, by: 'client' },
  { event: 'expired', session: SESSION, by: 'silence' },
  { event: 'stop', why: null },
]

/** Checks that corrupted journal lines are skipped and the others can be displayed. Returns whether all lines were accepted. */
export function fuzzJournal(random: SeededRandom): boolean {
  const disk = new MemoryDisk()
  disk.makeDirectory('/data')
  const bytes = mutateLines(
    random,
    EVENTS.map((event, ms) => ({ ms, ...event })),
  )
  disk.open('/data/journal.1', 'create').write(bytes, 0, bytes.length, 0)
  const entries = readJournals(disk, ['/data'], new Set([SESSION]))
  JSON.stringify(entries)
  for (const entry of entries) if (entry.event === 'over-quota') shownText(entry.path)
  for (const client of clientsOf(SESSION, entries)) {
    for (const text of [formatClientAddress(client), ...client.users]) shownText(text)
    assert(Number.isFinite(client.sinceMs) && Number.isFinite(client.heardMs ?? 0))
  }
  for (const { fromMs, why } of incidentsFromJournal(entries)) {
    shownText(why ?? '')
    assert(Number.isFinite(fromMs))
  }
  return entries.length === EVENTS.length
}

const EXPORT = [
  { path: '/', data: null, encoding: null },
  { path: '/text', data: 'é "quoted"', encoding: 'utf8', acl: ['world:anyone:r', 'ip:10.0.0.0/8:cdrwa'] },
  { path: '/text/bytes', data: '//79', encoding: 'base64', kind: 'ephemeral' },
]

/** Checks that an export is either refused with a message, or survives a round trip. Returns whether it was accepted. */
export async function fuzzImport(random: SeededRandom): Promise<boolean> {
  const bytes = mutateLines(random, EXPORT)
  async function* chunks(): AsyncGenerator<Uint8Array> {
    const size = 1 + random.below(bytes.length + 1)
    for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
  }
  const records = []
  try {
    for await (const { line } of textLines(chunks(), 'the input')) records.push(recordFromJson(line))
  } catch (error) {
    if (error instanceof ShellError || error instanceof TextError) return false
    throw error
  }
  // An export has no unknown fields.
  for (const { doubtfulField: _, ...record } of records) assert.deepEqual(recordFromJson(recordLine(record)), record)
  return true
}
