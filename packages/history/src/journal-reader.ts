import type { Disk } from '@tskeeper/storage/disk/disk'
import type { Reader } from './change-access-filter.ts'
import { EncodedPathMatcher } from './encoded-path-matcher.ts'
import { listJournalFiles, newestLogStartZxid } from './event-journal.ts'
import { isJournalEntry, type JournalEntry } from './journal-event.ts'

export type ServerEntry = JournalEntry & {
  /** The id of the server that wrote the entry; null if the start of its journal is missing. */
  readonly writer: number | null
  /** On a `start` entry: the time of the server's previous entry, if there is one. */
  readonly lastSignMs?: number
  /** On a `stop` entry: a server without a journal wrote to the directory before the next start. */
  readonly isTakenOver?: boolean
}

const SESSION_KEY = '"session":"'
const HEAD = '"event":"server"'

/**
 * Reads the journals in these directories, sorted by time. Session events are included only for the hexadecimal ids in
 * `sessions`, because a busy server has millions. Incomplete lines from a crash are skipped.
 */
export function readJournals(disk: Disk, directories: readonly string[], sessions: ReadonlySet<string>): ServerEntry[] {
  const entries: ServerEntry[] = []
  for (const directory of new Set(directories)) {
    let writer: number | null = null
    let lastLine = ''
    /** The index of a `stop` entry that no start has followed yet. */
    let stopIndex = -1
    const endStop = (log: number | undefined): void => {
      const stop = entries[stopIndex]
      if (stop?.event === 'stop' && stop.log !== undefined && log !== undefined && log > stop.log)
        entries[stopIndex] = { ...stop, isTakenOver: true }
      stopIndex = -1
    }
    // List the transaction logs before reading the journal, to exclude the logs of a server that starts in the meantime.
    const presentLog = newestLogStartZxid(disk, directory)
    for (const path of listJournalFiles(disk, directory)) {
      for (const line of Buffer.from(disk.readFile(path)).toString('utf8').split('\n')) {
        const before = lastLine
        // Ignore a file's header line, which is written together with the entry after it.
        if (line !== '' && !line.includes(HEAD)) lastLine = line
        const key = line.indexOf(SESSION_KEY)
        const at = key + SESSION_KEY.length
        if (key >= 0 && !sessions.has(line.slice(at, line.indexOf('"', at)))) continue
        const entry = parseEntry(line)
        if (entry === null) continue
        if (entry.event === 'server' || entry.event === 'start') writer = entry.server
        if (entry.event === 'start') endStop(entry.log)
        if (entry.event === 'stop') stopIndex = entries.length
        const sign = entry.event === 'start' ? parseEntry(before) : null
        entries.push(sign === null ? { ...entry, writer } : { ...entry, writer, lastSignMs: sign.ms })
      }
    }
    endStop(presentLog)
  }
  return entries.sort((left, right) => left.ms - right.ms)
}

/**
 * Drops server events unless the reader may see them. A quota event reveals a path, so it is kept only for a query about that
 * path or a descendant.
 */
export function visibleJournalEntries(entries: ServerEntry[], reader: Reader | null, path: string): ServerEntry[] {
  if (reader === null || reader.journal === 'all') return entries
  const isAbout = (entry: ServerEntry): boolean =>
    entry.event !== 'over-quota' || new EncodedPathMatcher(entry.path, true).includes(path)
  return entries.filter((entry) => 'session' in entry || (reader.journal === 'servers' && isAbout(entry)))
}

/** Keeps the newest `countMax` entries of each event type, so that frequent slow-disk events do not crowd out elections. */
export function newestEntriesPerEventType(entries: readonly ServerEntry[], countMax: number): ServerEntry[] {
  const counts = new Map<string, number>()
  const isKept = ({ event }: ServerEntry): boolean => {
    const count = (counts.get(event) ?? 0) + 1
    counts.set(event, count)
    return count <= countMax
  }
  return entries.toReversed().filter(isKept).reverse()
}

function parseEntry(line: string): JournalEntry | null {
  try {
    const value: unknown = JSON.parse(line)
    return isJournalEntry(value) ? value : null
  } catch {
    return null
  }
}
