// The changes of a queue that the leader has prepared, and that its index does not show yet.

import { type MultiContext, NodeField } from '@tskeeper/core'
import { type JobName, keyPrefixOf } from '@tskeeper/protocol/layouts'
import { type JobIndex, JobListing, type QueueSettings } from '@tskeeper/protocol/queues'
import { type MultiPart, Op } from '@tskeeper/protocol/server'
import type { ServedQueue } from './served-queue.ts'

/** What has been prepared for a queue, and may not be applied yet. */
export class Prepared {
  /** The zxid of each job's last change. */
  readonly names: Map<string, number> = new Map()
  /** Those of these jobs that will be free, or have a key. */
  readonly index: JobIndex
  /** The last write of the admissions that a rewrite has made. The pending view has no data. */
  log: (NonNullable<QueueSettings['log']> & { readonly zxid: number }) | null = null
  private readonly jobs: JobListing
  private seenZxid = 0

  constructor(queue: ServedQueue) {
    this.jobs = new JobListing(queue.hashSeed)
    this.index = this.jobs.index
  }

  catchUp(queue: ServedQueue, changes: MultiContext, appliedZxid: number): void {
    const { names } = this
    const changed = new Set<string>()
    for (const [name, zxid] of names) {
      if (zxid > appliedZxid) continue
      names.delete(name)
      this.forget(name)
    }
    changes.view.visitChanges(Math.max(this.seenZxid, appliedZxid), (node, zxid) => {
      const directory = DIRECTORIES.find((each) => queue.tree.nodes.startsWith(node, queue.prefixes[each]))
      const name = directory === undefined ? '/' : queue.nameOf(directory, node)
      if (name.includes('/')) return
      names.set(name, Math.max(zxid, names.get(name) ?? 0))
      changed.add(name)
    })
    for (const name of changed) {
      const isClaimed = queue.find(changes, 'claims', name) !== 0
      const node = !isClaimed || keyPrefixOf(name) !== null ? queue.find(changes, 'entries', name) : 0
      this.forget(name)
      if (node === 0) continue
      this.jobs.setClaim(name, isClaimed)
      this.jobs.add(name, queue.tree.nodes.getNumber(node, NodeField.CTIME))
    }
    this.seenZxid = changes.zxid - 1
  }

  private forget(name: string): void {
    this.jobs.delete(name)
    this.jobs.setClaim(name, false)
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
  const stays = ({ name }: Pick<JobName, 'name'>): boolean => !deletedNames.has(name)
  const isTaken = (key: string): boolean =>
    addedKeys.has(key) ||
    prepared.index.withKey(key).some(stays) ||
    queue.index.withKey(key).some((job) => !prepared.names.has(job.name) && stays(job))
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
