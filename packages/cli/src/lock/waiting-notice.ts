// Tells the user at a terminal who holds the lock that `tskeeper lock` is waiting for.

import { setTimeout } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { decodeText, type ZooKeeper } from '@tskeeper/client'
import { childPath } from '@tskeeper/protocol'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { parseWaitQueue, WAIT_QUEUE_MARKERS } from '@tskeeper/protocol/layouts'
import { displayTextOfNodeData } from '@tskeeper/protocol/recipe-state'
import type { Environment } from '../command/environment.ts'

/** The delay before the first notice, so that short waits print nothing. */
const FIRST_MS = 300
const REPEAT_MS = 2000

/** Returns `acquiring`. Until that settles, prints a line for each new holder, if stderr is a terminal. */
export function withWaitingNotice<T>(
  acquiring: Promise<T>,
  client: ZooKeeper,
  path: string,
  environment: Environment,
): Promise<T> {
  if (!isatty(2)) return acquiring
  const ended = new AbortController()
  // The notice is only informational, so its errors must not fail the acquisition.
  follow(client, path, environment, ended.signal).catch(() => undefined)
  return acquiring.finally(() => ended.abort())
}

async function follow(client: ZooKeeper, path: string, environment: Environment, signal: AbortSignal): Promise<void> {
  let named = ''
  let delayMs = FIRST_MS
  for (; ; delayMs = REPEAT_MS) {
    await setTimeout(delayMs, undefined, { signal })
    // While the same node holds the lock, a long wait queue need not be listed again.
    if (named !== '' && (await client.exists(named, { signal }).catch(() => undefined)) !== null) continue
    const [head] = parseWaitQueue(await client.children(path, { signal }).catch(() => []), WAIT_QUEUE_MARKERS)
    if (head === undefined) continue
    named = childPath(path, head.name)
    const node = await client.get(named, { signal }).catch(() => null)
    if (signal.aborted || node?.stat.ephemeralOwner === client.sessionId) continue
    const name = node === null ? '' : await displayTextOfNodeData(node.data.length, () => node.data, decodeText)
    const who =
      node === null || node.stat.ephemeralOwner === 0n ? `node ${head.name}` : `session ${hexText(node.stat.ephemeralOwner)}`
    environment.error(`${shownText(`Waiting for ${path}, which is held by ${name === '' ? who : `${name} (${who})`}`)}\n`)
  }
}
