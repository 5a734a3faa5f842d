import { CreateMode } from '@tskeeper/protocol'
import { NO_BYTES } from '@tskeeper/protocol/basics'
import { QUEUE_BYTES_MAX } from '@tskeeper/protocol/queues'
import { prepareCreateRequest } from './calls/create.ts'
import type { PersistentWatches } from './calls/persistent-watches.ts'
import { ProtectedCreate } from './calls/protected-create.ts'
import { remainingQuota } from './calls/remaining-quota.ts'
import type { Chroot } from './chroot.ts'
import { type RequestOptions, WRITE_GUARD_OPTION } from './connection/request.ts'
import { prepareMultiOpWithValidPath } from './operations/prepare-multi.ts'
import { claimJobs, claimOps, endJobs, readQueue } from './operations/queue-operations.ts'
import { getChildren } from './operations/read-operations.ts'
import { removeWatches } from './operations/watch-operations.ts'
import { createContainer, deleteNode } from './operations/write-operations.ts'
import { type QueueReading, RECIPE_HOOKS_KEY, type RecipeHooks } from './recipe-hooks.ts'
import type { Session } from './session/session.ts'
import type { Waker } from './watch/waker.ts'
import type { WatchKind } from './watch/watch-event.ts'

/** `removeWatches` with a no-op fallback, so that the session reports no lost connection when ZooKeeper 3.4 rejects the operation. */
const removeIfPossible: typeof removeWatches = { ...removeWatches, substitute: async () => undefined }

/** Gives a client its `RecipeHooks`. */
export function installRecipeHooks(client: object, session: Session, chroot: Chroot, watches: PersistentWatches): void {
  const { mapPaths } = watches
  /** Errors are ignored: after a lost connection or NO_WATCHER, the server's watch is gone anyway. */
  const removeOnServer = (path: string, serverPath: string): void => {
    if (session.canRemoveWatches(serverPath))
      session.request<WatchKind, undefined>(removeIfPossible, path, serverPath, 'any').catch(() => undefined)
  }
  const hooks: RecipeHooks = {
    name: session.settings.name,
    recipeTimeoutMs: session.settings.recipeTimeoutMs,
    maxReplyBytes: session.settings.maxReplyBytes,
    addsPins: session.settings.addsPins,
    defer: (call) => session.deferred.add(call),
    guard: (guard): RequestOptions => ({ [WRITE_GUARD_OPTION]: { serverPath: chroot.toServer(guard.path), ...guard } }),
    onDeletion: (path, listener) => session.deletions.add(chroot.toServer(path), listener),
    rethrow: session.errors.rethrow,
    sessionReport: () => session.errors.current,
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
    listChildren: (path) => session.request(getChildren, path, chroot.toServer(path), undefined),
    justRead: (path) => {
      const read = session.connection?.lastRead
      return read?.serverPath === chroot.toServer(path) ? read.stat : null
    },
    forgetWatch: (path, watch) => {
      const serverPath = chroot.toServer(path)
      session.watches.table.removeOneShot(mapPaths(watch), serverPath)
      removeOnServer(path, serverPath)
    },
    readQueue: <Answer>(entries: string, read: object) => {
      // Half is left for the names of the next jobs.
      const body = { read, bytesMax: Math.min(QUEUE_BYTES_MAX, Math.floor(session.settings.maxReplyBytes / 2)) }
      return session.request(readQueue, entries, chroot.toServer(entries), body) as Promise<QueueReading<Answer>>
    },
    claimJobs: (entries, request, acl) => session.request(claimJobs, null, '', claimOps(chroot.path, entries, request, acl)),
    endJobs: async (operations, guard) => {
      const ops = operations.map((operation) => prepareMultiOpWithValidPath(operation, chroot))
      await session.request(endJobs, null, '', ops, null, hooks.guard(guard))
    },
    listenInWaitQueue: (path, wake) => {
      const serverPath = chroot.toServer(path)
      const stop = (isLeaving: boolean): void => {
        session.watches.table.removeOneShot(waker, serverPath)
        stopListening()
        if (isLeaving) removeOnServer(path, serverPath)
      }
      const waker: Waker = () => {
        stop(false)
        wake()
      }
      waker.isWaker = true
      // A new connection must not renew the watch: its server would report the missing node as deleted.
      const stopListening = session.stateEmitter.onChange(waker)
      session.watches.table.add('children', false, serverPath, waker)
      return stop
    },
    quotaRoom: (path, unit = 'nodes') => remainingQuota(session, chroot.toServer(path), unit),
    knowsRequestLimit: () => session.knowsRequestLimit,
  }
  Object.defineProperty(client, RECIPE_HOOKS_KEY, { value: hooks })
}
