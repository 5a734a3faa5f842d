// Writes that must not reach a successor: a node that was created at the same path while this client had no connection.
//
// The protocol has no write that depends on a node's owner or czxid. So the client reads the node before it repeats a write. One
// race remains: the node is deleted and created again between that read and the write.

import { isZooKeeperError, type OperationOptions, retries, type Stat, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'

/** Identifies one node among all that ever have its path. */
export interface NodeIdentity {
  readonly path: string
  /** The owner of an ephemeral node: a session of this client. */
  readonly sessionId?: bigint
  /** Needed for a persistent node, and if the same session may create the path again. */
  readonly czxid?: bigint
}

/** The attempts at one write to one node. */
export class SameNode {
  readonly #zk: ZooKeeper
  readonly #node: NodeIdentity
  #isInDoubt = false

  constructor(zk: ZooKeeper, node: NodeIdentity) {
    this.#zk = zk
    this.#node = node
  }

  /**
   * Makes one attempt, for example within `persevere`. Returns false without writing if the node turns out to be gone or replaced.
   * `write` must pass the options to its request. They keep the client's retry policy and `retryWrites` from repeating it unchecked.
   */
  async attempt(write: (options: OperationOptions) => Promise<unknown>): Promise<boolean> {
    const zk = this.#zk
    this.#isInDoubt ||= zk.state !== 'connected'
    if (this.#isInDoubt && this.#isSessionCurrent() && !(await this.#isPresent())) return false
    // A request is applied in the session that sent it or not at all.
    if (!this.#isSessionCurrent()) return false
    const connection = new AbortController()
    const stopListening = zk.on('state', ({ state }) => {
      if (state === 'suspended') connection.abort()
    })
    this.#isInDoubt = true
    try {
      await write({ retry: retries.none, signal: connection.signal })
      return true
    } catch (error) {
      if (!connection.signal.aborted || !isZooKeeperError(error, 'ABORTED')) throw error
      const { path } = this.#node
      const { mayHaveBeenApplied } = error
      throw new ZooKeeperError('CONNECTION_LOSS', `the connection was lost during a write of ${path}`, {
        path,
        mayHaveBeenApplied,
      })
    } finally {
      stopListening()
    }
  }

  #isSessionCurrent(): boolean {
    return this.#node.sessionId === undefined || this.#node.sessionId === this.#zk.sessionId
  }

  async #isPresent(): Promise<boolean> {
    const { path, sessionId, czxid } = this.#node
    try {
      const stat = await currentStat(this.#zk, path)
      return stat !== null && (czxid === undefined ? stat.ephemeralOwner === sessionId : stat.czxid === czxid)
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_AUTH')) throw error
      // A session needs no permission to list its own nodes.
      return sessionId !== undefined && (await this.#zk.getEphemerals(path)).includes(path)
    }
  }
}

/** A node's Stat, or null. Syncs first, because the client's server may lag. */
export async function currentStat(zk: ZooKeeper, path: string): Promise<Stat | null> {
  const once = { retry: retries.none }
  const [, stat] = await Promise.all([zk.sync(path, once), zk.exists(path, once)])
  return stat
}
