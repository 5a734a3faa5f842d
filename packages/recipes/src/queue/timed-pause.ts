// A pause that ends by itself. Its node holds a duration, which counts from the node's ctime. So the servers' clock decides, and no
// client need be alive at its end. It is not the node of an operator's pause, which it must never end, and which older releases obey for
// good.
//
// Workers may lack the permission `write`, so a pause is extended by deleting its node and creating it again.

import {
  type Acl,
  decodeText,
  isZooKeeperError,
  makeUuid,
  type NodeValue,
  READ_ACL,
  retries,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { type FoundNode, hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { EXPECTED_STAT } from '@tskeeper/protocol'
import * as layouts from '@tskeeper/protocol/layouts'
import { ensureDirectory, readNode } from '../nodes/directory.ts'
import { retryAcrossSessions } from '../session/retry.ts'
import type { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'
import { QueueExtension } from './queue-extension.ts'
import type { QueueHome } from './queue-home.ts'
import { missingQueueError, type SettingWatch, settingAcl, watchSetting } from './queue-setting.ts'

const ONCE = { retry: retries.none }

export class TimedPause {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #home: QueueHome
  readonly #queue: string
  readonly #acl: readonly Acl[]
  /** The end of the last node that was judged, on this client's monotonic clock. Judging needs a write, so each node is judged once. */
  #judged: { readonly czxid: bigint; readonly endMs: number } | null = null

  constructor(home: QueueHome, acl: readonly Acl[]) {
    this.path = home.paths.timedPause
    this.#zk = home.zk
    this.#home = home
    this.#queue = home.paths.queue
    this.#acl = acl
  }

  /** Makes the pause last for at least `durationMs` from now. */
  async extend(durationMs: number, changes: WriteOutcomeTracker, signal: AbortSignal): Promise<void> {
    const zk = this.#zk
    const path = this.path
    const acl = await settingAcl(zk, this.#queue, this.#acl, signal)
    const extension = new QueueExtension(this.#home)
    let checksIdentity = await extension.probe(signal)
    let firstZxid: bigint | null = null
    await retryAcrossSessions(zk, signal, async () => {
      for (;;) {
        const node = await zk.getOrNull(path, { linearizable: true })
        firstZxid ??= node?.stat.czxid ?? 0n
        // A node that is newer than this call began after it. That also ends the race of the handlers that one refusal has hit.
        const isNewer = node !== null && node.stat.czxid !== firstZxid
        if (node !== null && durationOf(node) >= durationMs && isNewer) return
        if (node !== null && durationOf(node) > durationMs && (await this.#restMs(node)) >= durationMs) return
        const operations: TransactionOperation[] = [{ type: 'create', path, data: String(durationMs), acl: acl ?? READ_ACL }]
        if (node !== null) operations.unshift({ type: 'delete', path })
        if (node !== null && checksIdentity) operations.unshift(identityCheck(path, node.stat.czxid))
        // Also a write that is sent again after a reconnect must not replace a newer node.
        const refusal = (found: FoundNode): ZooKeeperError | null =>
          typeof found === 'string' || found?.czxid === node?.stat.czxid
            ? null
            : new ZooKeeperError('BAD_VERSION', `${path} was replaced`)
        const guard = hooksOf(zk).guard({ path, isTrusted: checksIdentity || node === null, refusal })
        try {
          return void (await changes.track(expectingErrors(() => zk.multi(operations, { ...ONCE, ...guard }))))
        } catch (error) {
          if (isZooKeeperError(error, 'MARSHALLING_ERROR') && checksIdentity) checksIdentity = false
          else if (isZooKeeperError(error, 'NO_NODE') && node === null) {
            if (acl === null) throw missingQueueError(this.#queue)
            await ensureDirectory(zk, this.#queue, acl, signal)
          } else if (!(['NO_NODE', 'NODE_EXISTS', 'BAD_VERSION'] as const).some((code) => isZooKeeperError(error, code)))
            throw error
        }
      }
    })
  }

  /** Asks the servers whether the pause lasts. */
  async read(signal: AbortSignal): Promise<boolean> {
    const node = await retryAcrossSessions(this.#zk, signal, () => this.#zk.getOrNull(this.path, { linearizable: true }))
    return node !== null && (await this.#restMs(node)) > 0
  }

  /** The value is the pause's end on this client's monotonic clock. */
  watch(): SettingWatch<number | null> {
    const read = async (): Promise<number | null> => {
      const node = await readNode(this.#zk, this.path, null)
      return node && (await this.#restMs(node)) + this.#zk.runtime.clock.monotonicMs()
    }
    return watchSetting(this.#home, this.path, read, (cause) => {
      const message = `this client may not read ${this.path}, so it cannot tell when the pause ends: give it the permission read (NO_AUTH)`
      throw new ZooKeeperError('NO_AUTH', message, { path: this.path, cause })
    })
  }

  async #restMs(node: NodeValue): Promise<number> {
    const { clock } = this.#zk.runtime
    const { czxid, ctime } = node.stat
    if (this.#judged?.czxid !== czxid) {
      const restMs = layouts.pauseRestMs(durationOf(node), ctime, await this.#serverTimeMs())
      this.#judged = { czxid, endMs: clock.monotonicMs() + restMs }
    }
    return this.#judged.endMs - clock.monotonicMs()
  }

  /** Only a write shows the servers' time. This one leaves nothing behind. A client that may not make it goes by its own clock. */
  async #serverTimeMs(): Promise<number> {
    const zk = this.#zk
    const path = `${this.#queue}/_tskeeper_clock_${makeUuid(zk.runtime.random)}`
    const probes: TransactionOperation[][] = [
      [
        { type: 'create', path },
        { type: 'set', path, data: '' },
      ],
      // With `acl.inherit`, the node may forbid the write. Those servers return the Stat of a container.
      [{ type: 'create', path, mode: 'container' }],
    ]
    for (const probe of probes) {
      try {
        const results = await retryAcrossSessions(zk, null, () => zk.multi([...probe, { type: 'delete', path }], ONCE))
        const timeMs = Object(results.at(-2)).stat?.mtime
        if (timeMs !== undefined) return timeMs
      } catch (error) {
        if (!isZooKeeperError(error) || error.category !== 'server') throw error
        if (error.code !== 'NO_AUTH' || Object(error).failedIndex !== 1) break
      }
    }
    return zk.runtime.clock.nowMs()
  }
}

function durationOf({ data }: NodeValue): number {
  return layouts.parsePauseDuration(decodeText(data))
}

function identityCheck(path: string, czxid: bigint): TransactionOperation {
  const check = { type: 'check', path, version: -1, [EXPECTED_STAT]: { czxid } } as const
  return check
}
