// Writes that must not reach a successor: a node that was created at the same path while this client had no connection.
//
// The protocol has no write that depends on a node's owner or czxid. So the client reads the node before it repeats a write. One
// race remains: the node is deleted and created again between that read and the write.

import { isZooKeeperError, type OperationOptions, retries, type Stat, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { checks } from '../arguments.ts'
import { persevereAcrossSessions } from '../session/persevere.ts'

type Write<T> = (options: OperationOptions) => Promise<T>

/** Identifies one ephemeral node among all that ever have its path. */
export interface NodeIdentity {
  readonly path: string
  /** The owner: a session of this client. */
  readonly sessionId: bigint
  /** Needed if the same session may create the path again. */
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
  async attempt(write: Write<unknown>): Promise<boolean> {
    const zk = this.#zk
    this.#isInDoubt ||= zk.state !== 'connected'
    if (this.#isInDoubt && this.#isSessionCurrent() && !(await isPresent(zk, this.#node, currentStat(zk, this.#node.path))))
      return false
    // A request is applied in the session that sent it or not at all.
    if (!this.#isSessionCurrent()) return false
    this.#isInDoubt = true
    await onOneConnection(zk, this.#node.path, write)
    return true
  }

  #isSessionCurrent(): boolean {
    return this.#node.sessionId === this.#zk.sessionId
  }
}

/** Whether the node exists, according to a read of its path. */
export async function isPresent(zk: ZooKeeper, node: NodeIdentity, reading: Promise<Stat | null>): Promise<boolean> {
  const stat = await reading.catch(asUnreadable)
  // A session needs no permission to list its own nodes.
  if (stat === 'unreadable') return (await zk.getEphemerals(node.path)).includes(node.path)
  return node.czxid === undefined ? stat?.ephemeralOwner === node.sessionId : stat?.czxid === node.czxid
}

/**
 * Writes to the node that has the path now, and retries after lost connections. A retry rejects with `NO_NODE` if the node is gone,
 * with `BAD_VERSION` if it was replaced, and with `CONNECTION_LOSS` if that is unknown. An unreadable node is written unchecked.
 *
 * The write waits for a read that identifies the node, because two pipelined replies are often lost together. It leaves earlier
 * only if `isPipelined`, or if another request would overtake it.
 */
export async function writeToCurrent<T>(
  zk: ZooKeeper,
  path: string,
  signal: AbortSignal,
  write: Write<T>,
  { isPipelined = false }: { readonly isPipelined?: boolean } = {},
): Promise<T> {
  /** A node that was created after `zxid` is a successor if `isRead`, and otherwise may be one. */
  const known = { zxid: 0n, isRead: false }
  let isInDoubt = false
  const send: Write<T> = async (options) => {
    signal.throwIfAborted()
    return write(options).catch((error: unknown) => {
      isInDoubt ||= isZooKeeperError(error) && error.mayHaveBeenApplied
      throw error
    })
  }
  const first: Write<T> = async (once) => {
    Object.assign(known, { zxid: zk.lastZxid, isRead: false })
    const reading = currentStat(zk, path, once).catch(asUnreadable)
    let writing: Promise<T> | undefined
    const sendEarly = (): void => {
      writing = send(once)
      writing.catch(() => undefined)
    }
    if (isPipelined) sendEarly()
    const withdraw = isPipelined ? undefined : checks.hooksOf(zk)?.defer(sendEarly)
    try {
      const stat = await reading
      withdraw?.()
      if (stat !== 'unreadable') Object.assign(known, { zxid: stat?.czxid ?? 0n, isRead: true })
      // For an unreadable node, only `retryWrites` can find out the outcome.
      writing ??= send(stat === 'unreadable' ? {} : once)
    } catch (error) {
      withdraw?.()
      if (writing === undefined) throw error
    }
    return writing
  }
  const again: Write<T | ZooKeeperError> = async (once) => {
    const stat = await currentStat(zk, path, once).catch(asUnreadable)
    if (stat === null) return new ZooKeeperError('NO_NODE', `${path} was deleted`, { path })
    if (stat === 'unreadable' || stat.czxid <= known.zxid) return send(once)
    const message = `${path} may have been replaced after a write whose reply was lost, so the write is not repeated`
    return new ZooKeeperError(known.isRead ? 'BAD_VERSION' : 'CONNECTION_LOSS', message, { path })
  }
  const outcome = await persevereAcrossSessions(zk, signal, () => onOneConnection(zk, path, isInDoubt ? again : first))
  if (outcome instanceof ZooKeeperError) throw outcome
  return outcome
}

/** Runs `write` with options that make its requests fail with the connection. */
async function onOneConnection<T>(zk: ZooKeeper, path: string, write: Write<T>): Promise<T> {
  const connection = new AbortController()
  const stopListening = zk.on('state', ({ state }) => {
    if (state === 'suspended') connection.abort()
  })
  try {
    return await write({ retry: retries.none, signal: connection.signal })
  } catch (error) {
    if (!connection.signal.aborted || !isZooKeeperError(error, 'ABORTED')) throw error
    const { mayHaveBeenApplied } = error
    throw new ZooKeeperError('CONNECTION_LOSS', `the connection was lost during a write of ${path}`, { path, mayHaveBeenApplied })
  } finally {
    stopListening()
  }
}

/** A node's Stat, or null. Syncs first, because the client's server may lag. */
async function currentStat(zk: ZooKeeper, path: string, once: OperationOptions = { retry: retries.none }): Promise<Stat | null> {
  const [, stat] = await Promise.all([zk.sync(path, once), zk.exists(path, once)])
  return stat
}

function asUnreadable(error: unknown): 'unreadable' {
  if (isZooKeeperError(error, 'NO_AUTH')) return 'unreadable'
  throw error
}
