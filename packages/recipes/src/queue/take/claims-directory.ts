// Creates a queue's directory of claims, or that of its groups, when a worker is about to claim a job.

import { type Acl, isZooKeeperError, OPEN_ACL, Perm } from '@tskeeper/client'
import { isOpenAcl } from '@tskeeper/protocol'
import { ensureDirectory, makeContainerCollectable } from '../../nodes/directory.ts'
import { hasHiddenPasswords, lastingAcl } from '../../nodes/existing-acl.ts'
import { unlessAborted } from '../../session/cancellation.ts'
import { retryAcrossSessions } from '../../session/retry.ts'
import type { QueueHome } from '../queue-home.ts'

/** What a worker needs in the directory of jobs. In that of claims, it also needs `create`. */
const FINISHING = Perm.read | Perm.delete

/** What a caller knows of the directory. During a wait, another worker may have created it, or the ACL of the jobs may have changed. */
export type Knowledge = 'was missing' | 'is missing' | 'is missing, and the jobs are open'

export class ClaimsDirectory {
  readonly #home: QueueHome
  readonly #acl: readonly Acl[]
  #prepared: Promise<unknown> | null = null
  /** Whether this object may have created the directory since it last claimed a job. */
  #isUnused = false

  constructor(home: QueueHome, acl: readonly Acl[]) {
    this.#home = home
    this.#acl = acl
  }

  /** Null unless an earlier call is creating the directory. A later call that sees it already must not overtake that one. */
  get prepared(): Promise<unknown> | null {
    return this.#prepared
  }

  /** Tries to create the directory. If that fails, the claim that follows reports the cause. */
  prepare(signal: AbortSignal, knowledge: Knowledge = 'is missing'): Promise<void> {
    const preparing = this.#createOnce(signal, knowledge).catch(() => signal.throwIfAborted())
    const prepared: Promise<unknown> = Promise.allSettled([preparing]).then(() => {
      if (this.#prepared === prepared) this.#prepared = null
    })
    this.#prepared = prepared
    return preparing
  }

  /** Returns false if the directory of jobs is gone. Then there is nothing to claim, and the queue's node is the producers' to create. */
  async create(signal: AbortSignal | null, areJobsOpen = false): Promise<boolean> {
    const acl = this.#acl === OPEN_ACL && !areJobsOpen ? await this.#aclLikeJobs(signal) : this.#acl
    if (acl !== null) await ensureDirectory(this.#home.zk, this.#home.paths.claims, acl, signal)
    return acl !== null
  }

  /** Like `create`. The nodes of groups belong to the claims, and are as closed. */
  async createGroups(): Promise<boolean> {
    const { zk, paths } = this.#home
    const acl = this.#acl === OPEN_ACL ? await this.#aclLikeJobs(null) : this.#acl
    if (acl === null) return false
    await ensureDirectory(zk, paths.groups, acl, null)
    // The job may be cancelled before its claim, and servers keep a container that has never had a child.
    void makeContainerCollectable(zk, paths.groups, acl)
    return true
  }

  noteUsed(): void {
    this.#isUnused = false
  }

  /** Servers keep a container that has never had a child. So a cancelled call marks the directory as used. */
  giveUp(): void {
    const { zk, paths } = this.#home
    if (this.#isUnused) void makeContainerCollectable(zk, paths.claims, this.#acl)
    this.#isUnused = false
  }

  /** A client's concurrent calls share one creation. */
  async #createOnce(signal: AbortSignal, knowledge: Knowledge): Promise<void> {
    const { zk, paths, shared } = this.#home
    const { creations } = shared
    const createIfMissing = async (): Promise<void> => {
      if (knowledge === 'was missing' && (await retryAcrossSessions(zk, signal, () => zk.exists(paths.claims))) !== null) return
      this.#isUnused = true
      await this.create(signal, knowledge === 'is missing, and the jobs are open')
    }
    const start = (key: string): Promise<unknown> => createIfMissing().finally(() => creations.delete(key))
    await unlessAborted(signal, creations.getOrInsertComputed(JSON.stringify(this.#acl), start))
  }

  /**
   * Claims have the names of their jobs, with the keys, and a forged one blocks its job. So their directory is as closed as that of the
   * jobs, if this client can copy its ACL. Whoever may read and delete jobs is a worker, and may also claim. Null if `entries` is gone.
   */
  async #aclLikeJobs(signal: AbortSignal | null): Promise<readonly Acl[] | null> {
    const { zk, paths } = this.#home
    try {
      const acl = await retryAcrossSessions(zk, signal, () => lastingAcl(zk, paths.entries))
      // An ACL without any worker is a mistake, and its copy would stop the queue even after that is corrected.
      if (isOpenAcl(acl) || hasHiddenPasswords(acl) || !acl.some(isOfWorker)) return OPEN_ACL
      return acl.map((entry) => (isOfWorker(entry) ? { ...entry, perms: entry.perms | Perm.create } : entry))
    } catch (error) {
      if (isZooKeeperError(error, 'NO_NODE')) return null
      if (isZooKeeperError(error, 'NO_AUTH')) return OPEN_ACL
      throw error
    }
  }
}

function isOfWorker({ perms }: Acl): boolean {
  return (perms & FINISHING) === FINISHING
}
