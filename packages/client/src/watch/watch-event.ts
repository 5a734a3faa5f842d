import type { ClientState } from '../state.ts'

/**
 * The types of watch events.
 *
 * - `created`, `deleted`, `changed`, `children`: the node at `path` was created or deleted, or its data or children changed.
 * - `data-watch-removed`, `child-watch-removed`, `persistent-watch-removed`: `removeWatches` removed the watch.
 * - `gap`: a persistent watch may have missed events, for example while the client was disconnected.
 * - `none`: the session has ended, and `state` says why. This is the watch's last event.
 */
export type WatchEventType =
  | 'created'
  | 'deleted'
  | 'changed'
  | 'children'
  | 'data-watch-removed'
  | 'child-watch-removed'
  | 'persistent-watch-removed'
  | 'gap'
  | 'none'

/** One event of a watch. */
export interface WatchEvent {
  readonly type: WatchEventType
  /** The path of the node, without the chroot. For recursive watches the node may be below the watched one. */
  readonly path: string
  /**
   * The zxid of the transaction that caused the event. Null if the server does not send it: before ZooKeeper 3.9, and for changes
   * detected during a reconnect.
   */
  readonly zxid: bigint | null
  /** The client's state at the time of the event. */
  readonly state: ClientState
}

/** A watch callback. If it throws, the client logs the error and continues. */
export type WatchFn = (event: WatchEvent) => void

/** Kinds of persistent watches. */
export type PersistentWatchMode = 'persistent' | 'persistent-recursive'

/** Which watches `removeWatches` removes. */
export type WatchKind = 'data' | 'children' | 'persistent' | 'persistent-recursive' | 'any'

/** A persistent watch that has been set. */
export interface WatchHandle extends AsyncDisposable {
  readonly path: string
  readonly mode: PersistentWatchMode
  /** Removes the callback, and also the watch on the server if this was its last callback. */
  remove(): Promise<void>
}
