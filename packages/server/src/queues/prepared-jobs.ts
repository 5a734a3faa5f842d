// The changes of a queue that the leader has prepared, and that its index does not show yet.

import type { MultiContext } from '@tskeeper/core'
import { type JobName, keyPrefixOf } from '@tskeeper/protocol/layouts'
import { JobIndex, type QueueSettings } from '@tskeeper/protocol/queues'
import { type MultiPart, Op } from '@tskeeper/protocol/server'
import type { ServedQueue } from './served-queue.ts'

/** What has been prepared for a queue, and may not be applied yet. */
export class Prepared {
  /** The zxid of each job's last change, and those of the jobs that will be free, or have a key. */
  readonly names: Map<string, number> = new Map()
  readonly index: JobIndex = new JobIndex()
  /** The last write of the admissions that a rewrite has made. The pending view has no data. */
  log: (NonNullable<QueueSettings['log']> & { readonly zxid: number }) | null = null
  private seenZxid = 0

  catchUp(queue: ServedQueue, changes: MultiContext, appliedZxid: number): void {
    const { names } = this
    const changed = new Set<string>()
    for (const [name, zxid] of names) if (zxid <= appliedZxid && names.delete(name)) this.update(name, false, false)
    changes.view.visitChanges(Math.max(this.seenZxid, appliedZxid), (node, zxid) => {
      const directory = DIRECTORIES.find((each) => queue.tree.nodes.startsWith(node, queue.prefixes[each]))
      const name = directory === undefined ? '/' : queue.nameOf(directory, node)
      if (name.includes('/')) return
      names.set(name, Math.max(zxid, names.get(name) ?? 0))
      changed.add(name)
    })
    for (const name of changed) {
      const isClaimed = queue.find(changes, 'claims', name) !== 0
      const isNeeded = (!isClaimed || keyPrefixOf(name) !== null) && queue.find(changes, 'entries', name) !== 0
      this.update(name, isNeeded, isNeeded && isClaimed)
    }
    this.seenZxid = changes.zxid - 1
  }

  private update(name: string, isKept: boolean, isClaimed: boolean): void {
    if (!isKept) this.index.delete(name)
    this.index.setClaim(name, isClaimed)
    if (isKept) this.index.add(name)
  }
}

const DIRECTORIES = ['entries', 'claims'] as const

/** The creates of jobs whose keys are taken, by a job in the queue or by an earlier create of the multi. */
export function duplicatePuts(queue: ServedQueue, prepared: Prepared, parts: readonly MultiPart[]): MultiPart[] {
  const prefix = `${queue.paths.entries}/`
  const deletedNames = new Set<string>()
  const addedKeys = new Set<string>()
  const duplicates: MultiPart[] = []
  // A job may put its own key in the transaction that finishes it.
  const stays = ({ name }: JobName): boolean => !deletedNames.has(name)
  const isTaken = (key: string): boolean =>
    addedKeys.has(key) ||
    Iterator.from(prepared.index.withKey(key)).some(stays) ||
    Iterator.from(queue.index.withKey(key)).some((entry) => !prepared.names.has(entry.name) && stays(entry))
  for (const part of parts) {
    const path = part.request.path ?? ''
    if (!path.startsWith(prefix)) continue
    const name = path.slice(prefix.length)
    if (part.op === Op.delete) deletedNames.add(name)
    const key = part.op === Op.create ? keyPrefixOf(name) : null
    if (key === null) continue
    if (isTaken(key)) duplicates.push(part)
    addedKeys.add(key)
  }
  return duplicates
}
