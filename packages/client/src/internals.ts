// Access to a client's session for the recipes. These are not methods, which could collide with those of a program's subclass.

import type { Chroot } from './chroot.ts'
import { nodesUntilQuota } from './operations/quota-room.ts'
import { removeWatches } from './operations/watch-operations.ts'
import type { Session } from './session/session.ts'
import type { EventPathMapper } from './watch/event-paths.ts'
import type { WatchFn, WatchKind } from './watch/watch-event.ts'

interface Parts {
  readonly session: Session
  readonly chroot: Chroot
  readonly mapPaths: EventPathMapper
}

/** A registered symbol, because the recipes may have loaded another copy of this module than the program. */
const PARTS = Symbol.for('tskeeper.client.parts')

/** Makes a client's private parts available to the functions below. A function hides them from printing. */
export function exposeParts(client: object, parts: Parts): void {
  Object.defineProperty(client, PARTS, { value: () => parts })
}

function partsOf(client: object): Parts | undefined {
  return (client as Record<symbol, (() => Parts) | undefined>)[PARTS]?.()
}

/** ZooKeeper 3.4 cannot remove watches. With a substitute, the session learns that without reporting a lost connection. */
const removeIfPossible: typeof removeWatches = { ...removeWatches, substitute: async () => undefined }

/** Removes one callback of a one-shot watch. Also removes the server's watch, unless the session needs any watch on that path. */
export function forgetWatch(client: object, path: string, watch: WatchFn): void {
  const parts = partsOf(client)
  if (parts === undefined) return
  const { session } = parts
  const serverPath = parts.chroot.toServer(path)
  session.watches.table.removeOneShot(parts.mapPaths(watch), serverPath)
  // After a lost connection or NO_WATCHER, the server has no such watch either.
  if (session.canRemoveWatches(serverPath))
    session.request<WatchKind, undefined>(removeIfPossible, path, serverPath, 'any').catch(() => undefined)
}

/** See `nodesUntilQuota`. Quotas are stored outside the client's chroot. */
export async function quotaRoom(client: object, path: string): Promise<number> {
  const parts = partsOf(client)
  return parts === undefined ? Number.POSITIVE_INFINITY : await nodesUntilQuota(parts.session, parts.chroot.toServer(path))
}
