// Sends a history query to the admin port of a running server.

import type { ClientRequest, IncomingMessage } from 'node:http'
import type { AnswerItem, HistoryQuery } from '@tskeeper/history/query'
import { parseAnswerLine } from '@tskeeper/history/result-json'
import { textLines } from '@tskeeper/storage/disk/text-file'
import { CommandError } from '../command/command-error.ts'
import {
  type AdminConnector,
  noResponseError,
  openAdminRequest,
  parseAdminUrl,
  readAdminResponse,
} from '../connect/admin-client.ts'

const PREFIX = '/history'
/**
 * The timeout for a silent server. It counts timer ticks, not elapsed time, so that a pause of this process causes no timeout.
 */
const SILENT_TICKS_MAX = 5
const TICK_MS = 1000
/** The item that a complete response must contain, unless it is a refusal. By default it is the item with the query's name. */
const REQUIRED_ITEMS: Partial<Record<HistoryQuery['ask'], AnswerItem['item']>> = { changes: 'reach', difference: 'tree' }

export async function* queryServerHistory(
  admin: string,
  query: HistoryQuery,
  caller: AdminConnector,
): AsyncGenerator<AnswerItem> {
  const url = parseAdminUrl(admin, '--admin')
  url.pathname = PREFIX
  url.search = new URLSearchParams({ question: JSON.stringify(query) }).toString()
  const request = (await openAdminRequest(url, caller)).end()
  let silence: CommandError | null = null
  const stopWatching = watchSilence(
    request,
    (signal) => probe(new URL(PREFIX, url), caller, signal),
    () => {
      silence = new CommandError(`${url.host} does not answer: it was silent for ${(SILENT_TICKS_MAX * TICK_MS) / 1000} s`)
      request.destroy(silence)
    },
  )
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request.on('response', resolve)
      request.on('error', (error) => reject(noResponseError(url, error)))
    })
    if (response.statusCode !== 200) {
      // Apache's servers answer this route with an error page instead of JSON.
      const { status, fields } = await readAdminResponse(url, response)
      const guess = `status ${status}. Is it the admin port of a tskeeper server that supports history queries?`
      throw new CommandError(`${url.host} does not answer: ${typeof fields['error'] === 'string' ? fields['error'] : guess}`)
    }
    const required = [REQUIRED_ITEMS[query.ask] ?? query.ask, 'denied', 'failure']
    let isComplete = false
    for await (const { line } of textLines(response, url.host)) {
      const item = parseAnswerLine(line)
      isComplete ||= required.includes(item.item)
      yield item
    }
    if (!isComplete) throw new CommandError(`${url.host} stopped early, so its answer is incomplete. Try again`)
  } catch (error) {
    throw silence ?? error
  } finally {
    stopWatching()
  }
}

async function probe(url: URL, caller: AdminConnector, signal: AbortSignal): Promise<void> {
  const request = await openAdminRequest(url, caller, { signal })
  await new Promise((resolve, reject) =>
    request
      .on('response', (response) => resolve(response.resume()))
      .on('error', reject)
      .end(),
  )
}

/**
 * Detects a server that has stopped responding. A server that is searching its logs is also silent, but it rejects an
 * empty query immediately. So while `request` receives no bytes, empty queries serve as liveness probes. Returns a function that
 * stops the monitoring.
 */
function watchSilence(request: ClientRequest, sendProbe: (signal: AbortSignal) => Promise<void>, giveUp: () => void): () => void {
  const stopped = new AbortController()
  let pending: Promise<void> | null = null
  let bytesRead = 0
  let silentTicks = 0
  const timer = setInterval(() => {
    const before = bytesRead
    bytesRead = request.socket?.bytesRead ?? 0
    // The whole response has arrived, and is only waiting to be read.
    if (request.socket?.readable === false) return
    silentTicks = bytesRead > before ? 0 : silentTicks + 1
    if (silentTicks >= SILENT_TICKS_MAX) giveUp()
    else if (silentTicks > 0)
      pending ??= sendProbe(stopped.signal)
        .then(() => {
          silentTicks = 0
        })
        // A failed probe does not reset the timeout. The next tick sends another.
        .catch(() => {})
        .finally(() => {
          pending = null
        })
  }, TICK_MS)
  return () => {
    clearInterval(timer)
    stopped.abort()
  }
}
