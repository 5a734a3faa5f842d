// Twenty clients compete for one lock for a given number of grants, while connections break and sessions expire. The guarded
// resource never accepts two holders, the lock is granted in queue order, and no node is leaked.

import type { ZooKeeper } from '@tskeeper/client'
import type { SeededRandom } from '@tskeeper/protocol/basics'
import { Lock } from '@tskeeper/recipes'
import type { ServerTarget } from '../../support/server-process.ts'
import { Contention } from './contention.ts'
import { check, progressing } from './findings.ts'
import { GuardedResource } from './guarded-resource.ts'
import { stopHolder } from './stop-holder.ts'

const CLIENTS = 20
/** A leaked node blocks all clients until its session ends, so a long time without progress reveals it. */
const STUCK_MS = 30_000
const PATH = '/contended/lock'
const GRANTS_PER_FAULT = 40

export interface LocksOptions {
  readonly target: ServerTarget
  readonly grants: number
  readonly random: SeededRandom
}

export async function runLocks({ target, grants, random }: LocksOptions): Promise<string> {
  await using contention = await Contention.start(target, random, CLIENTS)
  const resource = new GuardedResource()
  const counts = { granted: 0, lost: 0 }
  let lastToken = 0n

  async function holdOnce(zk: ZooKeeper, lock: Lock): Promise<void> {
    await using lease = await lock.acquire()
    const { fencingToken, signal } = lease
    counts.granted += 1
    // Grants follow the creation order of the lock nodes, but a client may be notified late of a grant that it has already lost.
    check(fencingToken > lastToken || signal.aborted, `${fencingToken} was granted after ${lastToken}`)
    if (fencingToken > lastToken) lastToken = fencingToken
    await resource.visit(fencingToken, signal, async () => {
      if (counts.granted % GRANTS_PER_FAULT === 0) await contention.misbehave(zk)
      // Long enough for other holders to enter, if they could.
      await contention.sure.exists('/')
    })
    if (signal.aborted) counts.lost += 1
  }

  /** Whether the stopped holder's process runs again. Until then the others must continue to ask for the lock. */
  let hasStopped = false
  const contending = contention.clients.map(async (zk) => {
    const lock = new Lock(zk, PATH)
    while (counts.granted < grants || !hasStopped) await holdOnce(zk, lock)
  })
  const stopping = stopHolder(contention.address, PATH, 'lock', () => counts.granted).finally(() => {
    hasStopped = true
  })
  await progressing(Promise.all([stopping, ...contending]), () => counts.granted, STUCK_MS, 'grants')
  await contention.checkNoOrphan(PATH)
  const { accepted, refused, overtaken } = resource
  return `${counts.granted} grants to ${CLIENTS} clients, ${counts.lost} of them lost while held; ${accepted} writes accepted, ${refused} refused, ${overtaken} holders overtaken; ${contention.story}`
}
