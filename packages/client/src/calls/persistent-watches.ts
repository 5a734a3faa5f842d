import { PIN_NAME } from '@tskeeper/protocol'
import { isZooKeeperError, ZooKeeperError } from '../errors.ts'
import { addWatch, removeWatches } from '../operations/watch-operations.ts'
import type { OperationOptions, RemoveWatchesOptions } from '../options.ts'
import type { Session } from '../session/session.ts'
import { isConnectedState, isFinalState } from '../state.ts'
import { type EventPathMapper, identityPathMapper } from '../watch/event-path-mapper.ts'
import { type MissedValueFn, missedValueCallbacks } from '../watch/missed-events.ts'
import type { PersistentWatchMode, WatchFn, WatchHandle, WatchKind } from '../watch/watch-event.ts'
import type { Requester } from './requester.ts'

const PIN_SUFFIX = `/${PIN_NAME}`

/** Adds and removes persistent watches. */
export class PersistentWatches {
  readonly mapPaths: EventPathMapper
  readonly #session: Session
  /**
   * The number of addWatch requests in flight for each path and mode. While there is one, the server's watch must not be removed.
   */
  readonly #adding: Map<string, number>

  /** A view created by `at` passes its parent's instance as `others`, because both share one session. */
  constructor(session: Session, mapPaths: EventPathMapper = identityPathMapper, others: PersistentWatches | null = null) {
    this.#session = session
    this.mapPaths = mapPaths
    this.#adding = others === null ? new Map<string, number>() : others.#adding
  }

  async add(
    path: string,
    serverPath: string,
    mode: PersistentWatchMode,
    watcher: WatchFn,
    options?: OperationOptions,
    onMissedValue?: MissedValueFn,
  ): Promise<WatchHandle> {
    // Wrap the callback, so that it can be registered twice and each handle removes only its own registration.
    const mapped = this.mapPaths(watcher)
    const hidesPins = mode === 'persistent-recursive' && !serverPath.endsWith(PIN_SUFFIX)
    const wrapper: WatchFn = (event) => (hidesPins && event.path.endsWith(PIN_SUFFIX) ? undefined : mapped(event))
    if (onMissedValue !== undefined) missedValueCallbacks.set(wrapper, onMissedValue)
    const key = `${mode} ${serverPath}`
    this.#adding.set(key, (this.#adding.get(key) ?? 0) + 1)
    try {
      await this.#session.request(addWatch[mode], path, serverPath, undefined, wrapper, options)
    } catch (error) {
      // Remove the watch of a cancelled request: the server still sets it, and would send its events until the connection closes.
      const isCancelled = isZooKeeperError(error, 'TIMEOUT') || isZooKeeperError(error, 'ABORTED')
      const isUnused = this.#adding.get(key) === 1 && !this.#session.watches.table.has(serverPath)
      if (isCancelled && isUnused && isConnectedState(this.#session.state))
        this.#requestRemoval(path, serverPath, mode).catch(() => undefined)
      throw error
    } finally {
      const left = (this.#adding.get(key) ?? 1) - 1
      if (left === 0) this.#adding.delete(key)
      else this.#adding.set(key, left)
    }
    const remove = (): Promise<void> => this.#remove(path, serverPath, mode, wrapper)
    return { path, mode, remove, [Symbol.asyncDispose]: remove }
  }

  async #remove(path: string, serverPath: string, mode: PersistentWatchMode, wrapper: WatchFn): Promise<void> {
    const { table } = this.#session.watches
    const isLast = table.removePersistent(mode, serverPath, wrapper)
    if (!isLast || this.#adding.has(`${mode} ${serverPath}`)) return
    try {
      await this.#requestRemoval(path, serverPath, mode)
    } catch (error) {
      // Server errors are harmless here: after a lost connection or NO_WATCHER, the server has no such watch.
      if (!isZooKeeperError(error)) throw error
    }
  }

  /**
   * Asks the server to remove a persistent watch. Servers before 3.9 cannot remove one by kind, so the fallback removes all
   * watches on the path, provided that the client has no other watch there, and is setting none.
   */
  async #requestRemoval(path: string, serverPath: string, mode: PersistentWatchMode): Promise<void> {
    try {
      await this.#session.request<WatchKind, undefined>(removeWatches, path, serverPath, mode)
    } catch (error) {
      if (!isZooKeeperError(error, 'MARSHALLING_ERROR') || !this.#session.canRemoveWatches(serverPath)) throw error
      await this.#session.request<WatchKind, undefined>(removeWatches, path, serverPath, 'any')
    }
  }
}

/**
 * Removes all watches of a kind on a path from the server and then from the client. With `local` and no connection, only from the
 * client.
 */
export async function removeAllWatches(
  session: Session,
  requester: Requester,
  path: string,
  serverPath: string,
  kind: WatchKind,
  options: RemoveWatchesOptions,
): Promise<void> {
  const isWithoutServer = (): boolean =>
    options.local === true && !isConnectedState(session.state) && !isFinalState(session.state)
  if (isWithoutServer()) return removeHere(session, path, serverPath, kind)
  // Remove the callbacks synchronously while decoding the reply, because the very next reply may register a new watch.
  const removal: typeof removeWatches = {
    ...removeWatches,
    decode: () => void session.watches.removed(kind, serverPath),
    endsWithConnection: options.local === true,
  }
  try {
    await requester.repeat(true, options, (limits) => session.request(removal, path, serverPath, kind, null, limits))
  } catch (error) {
    if (!isZooKeeperError(error, 'CONNECTION_LOSS') || !isWithoutServer()) throw error
    removeHere(session, path, serverPath, kind)
  }
}

/**
 * Removes the watches from the client only. The server dropped its watches with the connection, and the next connection will not
 * restore the removed ones.
 */
function removeHere(session: Session, path: string, serverPath: string, kind: WatchKind): void {
  if (session.watches.removed(kind, serverPath)) return
  throw new ZooKeeperError('NO_WATCHER', `removeWatches ${path}: there is no such watch (NO_WATCHER)`, { path, wireCode: -121 })
}
