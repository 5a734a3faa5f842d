// Lets a job use the blocking readers that starts and tools use. The reader gets a disk that knows only the answers so far. At the first
// call without an answer it is aborted, and it runs again when the real disk has answered.

import type { Disk, DiskFile } from './disk.ts'
import { ask, type DiskJob, orNull, perform, runLater } from './disk-job.ts'

const QUERIES = ['list', 'listFiles', 'exists', 'size', 'readFile', 'freeBytes', 'totalBytes', 'inodes'] as const
const UNANSWERED = new Error('the disk has not answered yet')
const SEVERAL_UNANSWERED = new Error('the disk has not answered several independent calls yet')

/**
 * `read` may use `QUERIES` and read files. It runs once for each call that it makes, so it must be short and have no side effects.
 * Keep a loop over many files outside it, or use `readEach`.
 */
export function readLater<T>(disk: Disk, read: (disk: Disk) => T): DiskJob<T> {
  return perform({
    now: () => read(disk),
    later: (done) => (disk.later ? runLater(repeat(disk, read), done) : done(null, read(disk))),
  })
}

/** `flatMap` for independent reads. In `readLater` all items advance in each run, so the time is linear instead of quadratic. */
export function readEach<Item, T>(items: readonly Item[], read: (item: Item) => T[]): T[] {
  let isAborted = false
  const results = items.flatMap((item) => {
    try {
      return read(item)
    } catch (error) {
      if (error !== UNANSWERED) throw error
      isAborted = true
      return []
    }
  })
  if (isAborted) throw SEVERAL_UNANSWERED
  return results
}

function* repeat<T>(disk: Disk, read: (disk: Disk) => T): DiskJob<T> {
  const answers = new Map<string, { readonly value: unknown } | { readonly error: unknown }>()
  const missing: { readonly key: string; readonly job: DiskJob<unknown> }[] = []
  const opened = new Set<DiskFile>()
  const answerTo = <Answer>(key: string, job: DiskJob<Answer>): Answer => {
    const answer = answers.get(key)
    if (answer === undefined) missing.push({ key, job })
    else if ('value' in answer) return answer.value as Answer
    throw answer?.error ?? UNANSWERED
  }
  const open = (path: string): Partial<DiskFile> => {
    const file = answerTo(`open ${path}`, ask(disk, 'open', path, 'read'))
    opened.add(file)
    const read: DiskFile['read'] = (bytes, offset, length, position) => {
      const found = answerTo(`read ${position} ${length} ${path}`, readRange(file, position, length))
      bytes.set(found, offset)
      return found.length
    }
    return { path, read, size: () => answerTo(`size ${path}`, ask(file, 'size')), close: () => {} }
  }
  const queries = QUERIES.map((name) => [name, (path: string) => answerTo(`${name} ${path}`, ask(disk, name, path))])
  const known: Disk = { ...Object.fromEntries(queries), open }
  try {
    for (;;) {
      let neededCount = 1
      try {
        const result = read(known)
        if (missing.length === 0) return result
      } catch (error) {
        if (missing.length === 0) throw error
        if (error === SEVERAL_UNANSWERED) neededCount = missing.length
      }
      // A reader that catches the abort may go on to calls that it does not need.
      for (const { key, job } of missing.splice(0).slice(0, neededCount)) {
        if (answers.has(key)) continue
        try {
          answers.set(key, { value: yield* job })
        } catch (error) {
          answers.set(key, { error })
        }
      }
    }
  } finally {
    for (const file of opened) yield* orNull(ask(file, 'close'))
  }
}

/** Gives fewer bytes at the end of the file. */
export function* readRange(file: DiskFile, position: number, length: number): DiskJob<Uint8Array> {
  const bytes = new Uint8Array(length)
  return bytes.subarray(0, yield* ask(file, 'read', bytes, 0, length, position))
}
