// The node layout of the master-worker system, and the helpers that its programs share.
//
//   /master                    ephemeral: the current master, as host:port
//   /epoch                     set by each new master; its version is the master's fencing number
//   /workers/<worker>          ephemeral: a live worker
//   /assign/<worker>/<task>    a task for a worker; its data is the version that the status then has
//   /tasks/<task>              a command from a client
//   /tasks/<task>/status       "assigned to <worker>", then "done by <worker>"

import { connect } from 'tskeeper/client'

export const MASTER = '/master'
export const EPOCH = '/epoch'
export const WORKERS = '/workers'
export const ASSIGN = '/assign'
export const TASKS = '/tasks'

/** Connects a client that waits for servers indefinitely, and starts a new session when one expires. */
export async function connectToSystem() {
  const zk = await connect(process.env.SERVERS ?? '127.0.0.1:2181', {
    sessionTimeoutMs: Number(process.env.SESSION_MS ?? 6000),
    renewSession: true,
  })
  for (const path of [EPOCH, WORKERS, ASSIGN, TASKS]) await createIfMissing(zk, path)
  return zk
}

/** Creates an empty node unless it exists. This is idempotent, so it is retried after a lost connection or session. */
export async function createIfMissing(zk, path) {
  for (;;) {
    try {
      return void (await zk.create(path))
    } catch (error) {
      if (error.code === 'NODE_EXISTS') return
      if (error.category !== 'connection' && error.code !== 'SESSION_EXPIRED') throw error
    }
  }
}

/** Errors after which a write may or may not have taken effect. The caller must read again to find out. */
export const isAmbiguous = (error) => error.code === 'CONNECTION_LOSS' || error.code === 'SESSION_EXPIRED'
