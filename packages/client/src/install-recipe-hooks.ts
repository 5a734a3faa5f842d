import { CreateMode } from '@tskeeper/protocol'
import { NO_BYTES } from '@tskeeper/protocol/basics'
import { prepareCreateRequest } from './calls/create.ts'
import type { PersistentWatches } from './calls/persistent-watches.ts'
import { ProtectedCreate } from './calls/protected-create.ts'
import { remainingQuota } from './calls/remaining-quota.ts'
import type { Chroot } from './chroot.ts'
import { type RequestOptions, WRITE_GUARD_OPTION } from './connection/request.ts'
import { getChildren } from './operations/read-operations.ts'
import { removeWatches } from './operations/watch-operations.ts'
import { createContainer, deleteNode } from './operations/write-operations.ts'
import { RECIPE_HOOKS_KEY, type RecipeHooks } from './recipe-hooks.ts'
import type { Session } from './session/session.ts'
import type { WatchKind } from './watch/watch-event.ts'

/** `removeWatches` with a no-op fallback, so that the session reports no lost connection when ZooKeeper 3.4 rejects the operation. */
const removeIfPossible: typeof removeWatches = { ...removeWatches, substitute: async () => undefined }

/** Gives a client its `RecipeHooks`. */
export function installRecipeHooks(client: object, session: Session, chroot: Chroot, watches: PersistentWatches): void {
  const { mapPaths } = watches
  const hooks: RecipeHooks = {
    name: session.settings.name,
    recipeTimeoutMs: session.settings.recipeTimeoutMs,
    addsPins: session.settings.addsPins,
    defer: (call) => session.deferred.add(call),
    guard: (guard): RequestOptions => ({ [WRITE_GUARD_OPTION]: { serverPath: chroot.toServer(guard.path), ...guard } }),
    onDeletion: (path, listener) => session.deletions.add(chroot.toServer(path), listener),
    onSessionChange: (listener) => session.stateEmitter.onChange(listener),
    createContainer: (path, acl) =>
      session.request(createContainer, path, chroot.toServer(path), {
        data: NO_BYTES,
        acl,
        flags: CreateMode.container,
        ttlMs: null,
      }),
    createProtected: (path, data, acl, mode) => {
      const creating = new ProtectedCreate(session, session.settings, prepareCreateRequest(path, data, { acl, mode }, chroot))
      return creating.create(true).then(({ path, stat }) => ({ path: chroot.toClient(path), stat }))
    },
    deleteEphemeral: ({ path, isTrusted, refusal }) => {
      const serverPath = chroot.toServer(path)
      return session.request(deleteNode, path, serverPath, -1, null, {
        [WRITE_GUARD_OPTION]: { path, serverPath, isTrusted, refusal },
      })
    },
    watchChildren: (path, watch) => {
      const serverPath = chroot.toServer(path)
      // On servers before 3.9, a one-shot watch would replace the program's persistent one.
      const isWatched = watches.has(serverPath)
      if (isWatched) watch()
      watch.isWaker = true
      return session.request(getChildren, path, serverPath, undefined, isWatched ? null : watch)
    },
    justRead: (path) => {
      const read = session.connection?.lastRead
      return read?.serverPath === chroot.toServer(path) ? read.stat : null
    },
    forgetWatch: (path, watch) => {
      const serverPath = chroot.toServer(path)
      session.watches.table.removeOneShot(mapPaths(watch), serverPath)
      // Errors of the removal are ignored: after a lost connection or NO_WATCHER, the server's watch is gone anyway.
      if (session.canRemoveWatches(serverPath))
        session.request<WatchKind, undefined>(removeIfPossible, path, serverPath, 'any').catch(() => undefined)
    },
    quotaRoom: (path, unit = 'nodes') => remainingQuota(session, chroot.toServer(path), unit),
    knowsRequestLimit: () => session.knowsRequestLimit,
  }
  Object.defineProperty(client, RECIPE_HOOKS_KEY, { value: hooks })
}
