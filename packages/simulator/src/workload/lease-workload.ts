// Holds the locks of the workload `leases`, and reports each lease to `LockMonitor`.

import type { ZooKeeper } from '@tskeeper/client'
import { type Lease, MultiLock, ReadWriteLock } from '@tskeeper/recipes'
import type { Operation } from '../scenario/scenario.ts'
import type { WorkloadClientDeps } from './client-deps.ts'
import { RecipeFactory } from './recipe-factory.ts'

const WAIT = { deadlineMs: 8000 }

export async function holdLease(
  { locks, machine }: WorkloadClientDeps,
  zk: ZooKeeper,
  who: string,
  { way, keys, holdMs }: Extract<Operation, { readonly kind: 'lease' }>,
): Promise<string> {
  const paths = keys.map((key) => `/lease-${key}`).sort()
  const hold = (lease: Lease): Promise<string> =>
    new Promise((resolve) => {
      machine.after(holdMs, () => resolve(`${way} ${paths.join(' ')} ${lease.signal.aborted ? 'was lost' : 'was held'}`))
    })
  if (way === 'multi') {
    await using joint = await MultiLock.of(zk, paths).acquire(WAIT)
    for (const [index, lease] of joint.leases.entries())
      locks.granted(who, paths[index] as string, { signal: joint.signal, fencingToken: lease.fencingToken })
    return await hold(joint)
  }
  const lock = new ReadWriteLock(zk, paths[0] as string)
  await using lease = await (way === 'read' ? lock.read : lock.write).acquire(WAIT)
  locks.granted(who, lock.path, lease, way === 'read' ? 'shared' : 'exclusive')
  const outcome = await hold(lease)
  if (way !== 'downgrade') return outcome
  await using reading = await new RecipeFactory().downgrade(zk, lock.path, lease, WAIT.deadlineMs)
  locks.granted(who, lock.path, reading, 'shared')
  return await hold(reading)
}
