// A minimal fake client for unit tests, with manually advanced time.

import type { Stat, ZooKeeper } from '@tskeeper/client'
import type { ManualTime } from '../../../../tests/support/manual-time.ts'

/** The client methods that a test provides. */
export interface ClientStubs {
  readonly exists?: (path: string) => Promise<Stat | null>
  readonly connect?: () => Promise<unknown>
  readonly create?: (path: string, data: string, options?: { readonly mode: string }) => Promise<string>
}

/** Creates a client on which only the provided methods work. */
export function manualClient(time: ManualTime, stubs: ClientStubs = {}): ZooKeeper {
  const random = { next: () => 0.5, below: () => 7 }
  return {
    runtime: { timers: time, clock: time, random },
    exists: stubs.exists,
    create: stubs.create,
    connect: stubs.connect ?? (() => Promise.resolve()),
  } as unknown as ZooKeeper
}

/** A Stat with a certain creation zxid. */
export function statOf(czxid: bigint): Stat {
  return { czxid, mzxid: czxid, pzxid: czxid, version: 0 } as unknown as Stat
}

/** Lets everything that is ready run. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn += 1) await Promise.resolve()
}
