// A session ends with more bytes of ephemeral paths than a transaction can list, while the servers write a snapshot.

import type { LargeSessionOperation } from '../scenario/scenario.ts'
import type { Machine } from '../world/machine.ts'
import type { ChurnClient } from './churn-workload.ts'

/** The number of newer, persistent siblings, which a snapshot writes between the parent and the ephemeral nodes. */
const PERSISTENT_COUNT = 8
const WRITE_INTERVAL_MS = 15

export async function endLargeSession(
  client: ChurnClient,
  machine: Machine,
  parent: string,
  plan: LargeSessionOperation,
): Promise<string> {
  const { zk } = client
  const children = (count: number, mode: 'ephemeral' | 'persistent', pathBytes: number): Promise<string>[] =>
    Array.from({ length: count }, (_, index) => zk.create(`${parent}/${mode}${index}`.padEnd(pathBytes, '-'), '', { mode }))
  await zk.create(parent)
  await Promise.all([...children(plan.nodeCount, 'ephemeral', plan.pathBytes), ...children(PERSISTENT_COUNT, 'persistent', 0)])
  for (let left = plan.writeCount; left > 0; left--) {
    await zk.set(parent, '')
    await new Promise<void>((resolve) => machine.after(WRITE_INTERVAL_MS, resolve))
  }
  await client.renew()
  return `ends with ${plan.nodeCount} nodes`
}
