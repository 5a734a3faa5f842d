// What a client has found out about its servers.

import type { ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'

/** After a refusal, the fallback serves a queue this long. */
const REFUSED_MS = 60_000

export class ServerSupport {
  /** Whether the connection's member has the extension for queues. Null until it has answered. */
  memberHasExtension: boolean | null = null
  /** Whether that member knows groups and calls, as its last answer has shown. */
  memberKnowsGroups = false
  /** Servers before 3.6 close the connection when asked for a persistent watch, so each client asks only once. */
  hasPersistentWatches = true
  /** Whether the servers enforce hard quotas. Null until the client has tried it. */
  enforcesQuotas: boolean | null = null
  readonly #zk: ZooKeeper
  /** By the queue's path on the server, the earliest first. The leader's kind can change at any time, and shows only in a refusal. */
  readonly #refusedUntilMs = new Map<string, number>()

  constructor(zk: ZooKeeper) {
    this.#zk = zk
    hooksOf(zk).onSessionChange(() => {
      this.memberHasExtension = null
      this.memberKnowsGroups = false
    })
  }

  /** Whether the member is known not to be one of 0.11.0, which would neither find nor hand out a call or a job of a group. */
  get allowsGroups(): boolean {
    return this.memberHasExtension === false || (this.memberHasExtension === true && this.memberKnowsGroups)
  }

  isRefused(serverPath: string): boolean {
    const untilMs = this.#refusedUntilMs.get(serverPath)
    return untilMs !== undefined && this.#zk.runtime.clock.monotonicMs() < untilMs
  }

  /** The leader lacks the extension, or a server lacks the memory for this queue's index. */
  noteRefusal(serverPath: string): void {
    const nowMs = this.#zk.runtime.clock.monotonicMs()
    for (const [path, untilMs] of this.#refusedUntilMs) {
      if (untilMs > nowMs) break
      this.#refusedUntilMs.delete(path)
    }
    this.#refusedUntilMs.delete(serverPath)
    this.#refusedUntilMs.set(serverPath, nowMs + REFUSED_MS)
  }
}
