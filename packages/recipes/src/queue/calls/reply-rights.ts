// A caller that may not delete its replies would fill the servers' memory with results for as long as its session lasts. So before its
// first call of a queue, a client creates, reads and deletes a node there in one transaction.

import { type Acl, isZooKeeperError, makeUuid, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { createInDirectory } from '../../nodes/directory.ts'
import { retryAcrossSessions } from '../../session/retry.ts'
import type { QueuePaths } from '../queue-paths.ts'

export class ReplyRights {
  areProven = false
  readonly #zk: ZooKeeper
  readonly #paths: QueuePaths

  constructor(zk: ZooKeeper, paths: QueuePaths) {
    this.#zk = zk
    this.#paths = paths
  }

  async prove(acl: readonly Acl[]): Promise<void> {
    const zk = this.#zk
    const { replies } = this.#paths
    const path = this.#paths.reply(makeUuid(zk.runtime.random))
    const trial = () => zk.transaction().create(path, '', { mode: 'ephemeral', acl }).check(path, -1).delete(path).commit()
    try {
      await createInDirectory(zk, replies, acl, null, () => retryAcrossSessions(zk, null, () => expectingErrors(trial)))
      this.areProven = true
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_AUTH')) throw error
      const message = `call needs the permissions create, delete and read on ${replies} and its children, so it has put no job`
      throw new ZooKeeperError('NO_AUTH', message, { path: replies, cause: error })
    }
  }
}
