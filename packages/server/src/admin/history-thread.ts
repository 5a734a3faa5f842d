// Runs a history query in a worker thread. Searching gigabytes of logs or building a past tree would block clients for seconds.
//
// This module contains both sides: the main thread calls `askInThread`, and the worker runs `answerInThread`. The worker sends
// its permission checks back to the main thread, which has the current ACLs.

import type { Present, Reader } from '@tskeeper/history/change-access-filter'
import { HistoryError, openHistory } from '@tskeeper/history/history-source'
import { OutOfReachError } from '@tskeeper/history/out-of-reach-error'
import type { AnswerItem, HistoryQuery } from '@tskeeper/history/query'
import { formatResultLine } from '@tskeeper/history/result-json'
import { answer } from '@tskeeper/history/run-query'
import { type Acl, Perm, parentPath } from '@tskeeper/protocol/server'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
import { CorruptSnapshotError } from '@tskeeper/storage/snapshot/corrupt-snapshot-error'
import { parentChannel } from '../runtime/node/node-threads.ts'
import { WALL_CLOCK } from '../runtime/node/wall-clock.ts'
import type { OwnThread, Thread, ThreadHandlers, Threads } from '../runtime/threads.ts'

const ORDER = 'history'
/** The subcommand that starts this thread when the program is bundled into one file. */
const HISTORY_THREAD = 'history-thread'
/** The number of characters in a batch. The first `PROMPT_COUNT` items are sent one by one, so that output appears quickly. */
const BATCH_LENGTH = 1 << 16
const PROMPT_COUNT = 50
/** The maximum number of cached permission checks. A large answer needs one for each node. */
const REPLIES_MAX = 10_000

export interface HistoryOrder {
  readonly question: HistoryQuery
  readonly dataDir: string
  readonly dataLogDir: string
  /** Null for a reader who may read everything. */
  readonly rights: Pick<Reader, 'journal' | 'readsAll'> | null
}

/** The main thread's side of a `Reader`: checks permissions against the live tree. */
export interface LiveReader {
  isGranted(acl: readonly Acl[], perm: number): boolean
  present(path: string, top: string): Present
  /** Whether lines about these nodes may still be sent. A permission can be revoked during a long answer. */
  mayStillSee(paths: readonly string[]): boolean
}

export interface ThreadData extends HistoryOrder {
  readonly kind: typeof ORDER
}

type Query = { readonly acl: readonly Acl[]; readonly perm: number } | { readonly path: string; readonly top: string }
/** Output lines of a history query, and the paths of the nodes whose names or data they contain. */
type Batch = { text: string; readonly paths: string[] }
type FromThread = Batch | (Query & { readonly number: number })
type ToHistoryWorker = { readonly isTaken: true } | { readonly number: number; readonly reply: boolean | Present }

/** Yields the answer in batches of lines. Stops early when `ended` aborts. */
export async function* askInThread(
  threads: Threads,
  order: HistoryOrder,
  reader: LiveReader,
  ended: AbortSignal,
): AsyncGenerator<string> {
  const batches: Batch[] = []
  const state: { isOver: boolean; failure: Error | null; wake: () => void } = { isOver: false, failure: null, wake: () => {} }
  const data: ThreadData = { ...order, kind: ORDER }
  const handlers: ThreadHandlers = {
    message(message) {
      const received = message as FromThread
      if ('acl' in received) post({ number: received.number, reply: reader.isGranted(received.acl, received.perm) })
      else if ('path' in received) post({ number: received.number, reply: reader.present(received.path, received.top) })
      else batches.push(received)
      state.wake()
    },
    end(error) {
      state.isOver = true
      state.failure = error
      state.wake()
    },
  }
  const thread = startThread(threads, data, handlers)
  if (thread === null) {
    yield formatResultLine({
      item: 'failure',
      message: 'this server cannot start a thread for history queries: query its data directory',
      begin: null,
    })
    return
  }
  const post = (message: ToHistoryWorker): void => thread.post(message)
  const stop = (): void => thread.stop()
  ended.addEventListener('abort', stop)
  try {
    for (;;) {
      const batch = batches.shift()
      if (batch !== undefined) {
        if (!reader.mayStillSee(batch.paths)) {
          yield formatResultLine({ item: 'failure', message: 'An ACL changed during the answer: ask again', begin: null })
          return
        }
        yield batch.text
        post({ isTaken: true })
      } else if (state.isOver) break
      else
        await new Promise<void>((resolve) => {
          state.wake = resolve
        })
    }
    if (state.failure !== null) yield formatResultLine({ item: 'failure', message: state.failure.message, begin: null })
  } finally {
    ended.removeEventListener('abort', stop)
    stop()
  }
}

/** Returns null if no worker can be started, as in a single executable application. */
function startThread(threads: Threads, data: ThreadData, handlers: ThreadHandlers): Thread | null {
  try {
    return threads.start(import.meta.url, HISTORY_THREAD, data, handlers)
  } catch {
    return null
  }
}

export async function answerInThread(thread: OwnThread, { question, dataDir, dataLogDir, rights }: ThreadData): Promise<void> {
  const replies = new Map<string, Promise<unknown>>()
  const waiting = new Map<number, (reply: unknown) => void>()
  let lastNumber = 0
  let taken: () => void = () => {}
  thread.onMessage((message) => {
    const received = message as ToHistoryWorker
    if ('isTaken' in received) taken()
    else {
      waiting.get(received.number)?.(received.reply)
      waiting.delete(received.number)
    }
  })
  const queryServer = (query: Query): Promise<unknown> => {
    const key = JSON.stringify(query)
    let reply = replies.get(key)
    if (reply === undefined) {
      reply = new Promise((resolve) => {
        waiting.set(++lastNumber, resolve)
        thread.post({ ...query, number: lastNumber } satisfies FromThread)
      })
      if (replies.size >= REPLIES_MAX) replies.clear()
      replies.set(key, reply)
    }
    return reply
  }
  const reader: Reader | null = rights && {
    ...rights,
    mayRead: (acl) => queryServer({ acl, perm: Perm.read }) as Promise<boolean>,
    mayAdminister: (acl) => queryServer({ acl, perm: Perm.admin }) as Promise<boolean>,
    present: (path, top) => queryServer({ path, top }) as Promise<Present>,
  }
  const send = async (lines: Batch): Promise<void> => {
    const isTaken = new Promise<void>((resolve) => {
      taken = resolve
    })
    thread.post(lines satisfies FromThread)
    await isTaken
  }
  let batch: Batch = { text: '', paths: [] }
  let count = 0
  try {
    const source = openHistory(new NodeDisk(), dataDir, dataLogDir === dataDir ? null : dataLogDir)
    for await (const item of answer({ ...source, clock: WALL_CLOCK }, question, reader)) {
      batch.text += formatResultLine(item)
      if (reader !== null) batch.paths.push(...pathsIn(item, question))
      if (++count > PROMPT_COUNT && batch.text.length < BATCH_LENGTH) continue
      await send(batch)
      batch = { text: '', paths: [] }
    }
  } catch (error) {
    batch.text += formatResultLine(failureOf(error))
  }
  if (batch.text !== '') await send(batch)
  thread.close()
}

/** The nodes whose data or names an item reveals. */
function pathsIn(item: AnswerItem, question: HistoryQuery): string[] {
  switch (item.item) {
    case 'node':
      return [item.path]
    case 'change':
      return [item.change.path]
    case 'difference':
      return [item.difference.path]
    case 'page':
      return item.page.changes.map(({ path }) => path)
    case 'story':
      return [item.story.path]
    case 'denied':
      return 'path' in question && item.path !== question.path ? [parentPath(item.path)] : []
    default:
      return []
  }
}

/** Turns an expected error into an item of the answer. Rethrows other errors. */
function failureOf(error: unknown): AnswerItem {
  if (error instanceof OutOfReachError) return { item: 'failure', message: error.message, begin: error.begin }
  const isExpected = error instanceof HistoryError || error instanceof CorruptLogError || error instanceof CorruptSnapshotError
  if (!isExpected) throw error
  return { item: 'failure', message: error.message, begin: null }
}

const own = parentChannel()

/** In a history worker, resolves when the query has been answered. In any other thread, it is already resolved. */
export const answered: Promise<void> =
  (own?.data as ThreadData | null | undefined)?.kind === ORDER && own !== null
    ? answerInThread(own, own.data as ThreadData)
    : Promise.resolve()
