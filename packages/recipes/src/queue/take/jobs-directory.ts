// Keeps a queue protected while its worker is idle.
//
// Servers delete an empty queue with its ACL, and any client could then create it anew. So a worker whose option `acl` keeps others out
// creates the missing directory of jobs. Servers keep a container that has never had a child. All other workers create nothing: see
// `creation-watch.ts`.

import { type Acl, isZooKeeperError } from '@tskeeper/client'
import { isOpenAcl } from '@tskeeper/protocol'
import { ensureDirectory, makeContainerCollectable } from '../../nodes/directory.ts'
import { isQuotaOrMemoryError } from '../../session/retry.ts'
import type { QueueHome } from '../queue-home.ts'

export class JobsDirectory {
  readonly #home: QueueHome
  readonly #acl: readonly Acl[]
  /** Whether this object may have created the directory since it last claimed a job. */
  #isUnused = false

  constructor(home: QueueHome, acl: readonly Acl[]) {
    this.#home = home
    this.#acl = acl
  }

  /** Does nothing for an open ACL. A missing permission or a lack of room is no error, because a producer may create the directory. */
  async protect(signal: AbortSignal): Promise<void> {
    if (isOpenAcl(this.#acl)) return
    this.#isUnused = true
    try {
      await ensureDirectory(this.#home.zk, this.#home.paths.entries, this.#acl, signal)
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_AUTH') && !isQuotaOrMemoryError(error)) throw error
    }
  }

  noteUsed(): void {
    this.#isUnused = false
  }

  /** Lets the servers delete a directory that a cancelled call has created. */
  giveUp(): void {
    const { zk, paths } = this.#home
    if (this.#isUnused) void makeContainerCollectable(zk, paths.entries, this.#acl)
    this.#isUnused = false
  }
}
