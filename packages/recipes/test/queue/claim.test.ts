import { expect, test } from 'vitest'
import { FifoQueue, type TakenEntry } from '../../src/index.ts'
import { latch, World } from '../support/test-world.ts'

interface Row {
  /** Brings a held claim into the state. */
  readonly enter: (claim: TakenEntry['claim']) => void
  readonly isOver: boolean
  /** Whether `release` deletes the node. */
  readonly deletes: boolean
}

const STATES: Readonly<Record<string, Row>> = {
  held: { enter: () => {}, isOver: false, deletes: true },
  ending: { enter: (claim) => void claim.endWith(latch().opened), isOver: false, deletes: true },
  ended: { enter: (claim) => claim.noteEnded(), isOver: true, deletes: false },
}

test.each(Object.entries(STATES))('a claim that is %s gives the same answers with and without a lease', async (name, row) => {
  await using world = await World.start()
  const zk = await world.client()
  for (const hasLease of [false, true]) {
    const queue = new FifoQueue(zk, `/jobs-${hasLease}`)
    await queue.put('job')
    const { claim } = await queue.take()
    if (hasLease) claim.watch()
    row.enter(claim)
    expect([claim.isOver, claim.signal.aborted]).toEqual([row.isOver, row.isOver])
    if (name === 'ended') expect(() => claim.endWith(Promise.resolve())).toThrow('a claim ends once')
    await claim.release()
    expect((await zk.exists(claim.node.path)) === null).toBe(row.deletes)
  }
})
