import { AddWatchMode, Op, WatcherType } from '@tskeeper/protocol'
import type { PersistentWatchMode, WatchKind } from '../watch/watch-event.ts'
import type { Operation } from './operation.ts'

/** The addWatch operation for each mode. The client registers the callback when the reply arrives, which is before any event. */
export const addWatch: Readonly<Record<PersistentWatchMode, Operation<undefined, undefined>>> = {
  persistent: addWatchOperation('persistent', AddWatchMode.persistent),
  'persistent-recursive': addWatchOperation('persistent-recursive', AddWatchMode.persistentRecursive),
}

function addWatchOperation(watchKind: PersistentWatchMode, wireMode: number): Operation<undefined, undefined> {
  return {
    op: Op.addWatch,
    name: 'addWatch',
    isWrite: false,
    watchKind,
    resultIfMissing: undefined,
    encode: (out, { serverPath }) => {
      out.writeString(serverPath)
      out.writeInt(wireMode)
    },
    decode: () => undefined,
  }
}

const WATCHER_TYPES: Readonly<Record<WatchKind, number>> = {
  data: WatcherType.data,
  children: WatcherType.children,
  any: WatcherType.any,
  persistent: WatcherType.persistent,
  'persistent-recursive': WatcherType.persistentRecursive,
}

export const removeWatches: Operation<WatchKind, undefined> = {
  op: Op.removeWatches,
  name: 'removeWatches',
  // Counts as a write: after a timeout the server may have removed watches that the client still has.
  isWrite: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { serverPath, body }) => {
    out.writeString(serverPath)
    out.writeInt(WATCHER_TYPES[body])
  },
  decode: () => undefined,
}
