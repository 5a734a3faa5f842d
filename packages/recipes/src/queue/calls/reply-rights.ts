// A caller that may not delete its replies would fill the servers' memory with results for as long as its session lasts. So before its
// first call of a queue, a client creates, reads and deletes a node there in one transaction.

import { type Acl, isZooKeeperError, makeUuid, type TransactionOperation, ZooKeeperError } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { createInDirectory } from '../../nodes/directory.ts'
import { retryAcrossSessions } from '../../session/retry.ts'
import type { QueueHome } from '../queue-home.ts'

export class ReplyRights {
  areProven = false
  readonly #home: QueueHome

  constructor(home: QueueHome) {
    this.#home = home
  }

  async prove(acl: readonly Acl[]): Promise<void> {
    const { replies } = this.#home.paths
    try {
      await this.#try(acl)
      this.areProven = true
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_AUTH')) throw error
      const message = `call needs the permissions create, delete and read on ${replies} and its children, so it has put no job`
      throw new ZooKeeperError('NO_AUTH', message, { path: replies, cause: error })
    }
  }

  async #try(acl: readonly Acl[]): Promise<void> {
    const { zk, paths, client } = this.#home
    const path = paths.reply(makeUuid(zk.runtime.random))
    const trial: TransactionOperation[] = [
      { type: 'create', path, data: '', mode: 'ephemeral', acl },
      { type: 'check', path, version: -1 },
      { type: 'delete', path },
    ]
    const commitIn = (directory: string, operations: readonly TransactionOperation[]): Promise<unknown> =>
      createInDirectory(zk, directory, acl, null, () =>
        retryAcrossSessions(zk, null, () => expectingErrors(() => zk.multi(operations))),
      )
    // On our servers, a new directory may inherit an ACL that fails the trial. It must not stay then, or the operator cannot create it.
    const mayInherit = client.support.memberHasExtension === true && (await this.#isDirectoryMissing())
    const directory: TransactionOperation = { type: 'create', path: paths.replies, data: '', mode: 'container', acl }
    try {
      await (mayInherit ? commitIn(paths.queue, [directory, ...trial]) : commitIn(paths.replies, trial))
    } catch (error) {
      if (!isZooKeeperError(error, 'NODE_EXISTS')) throw error
      await commitIn(paths.replies, trial)
    }
  }

  async #isDirectoryMissing(): Promise<boolean> {
    const { zk, paths } = this.#home
    return (await retryAcrossSessions(zk, null, () => zk.exists(paths.replies))) === null
  }
}
