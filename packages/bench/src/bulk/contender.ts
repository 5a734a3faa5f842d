// The role of a client process in which many callers share one counter or one semaphore.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect } from '@tskeeper/client'
import { AtomicCounter, Semaphore } from '@tskeeper/recipes'
import type { ClientSetup } from '../queue/queue-client.ts'

const CALLERS = 64
const PERMITS = 8

interface Contender {
  /** Each caller repeats its step for `durationMs`. Returns the number of steps. */
  repeat(recipe: 'counter' | 'semaphore', durationMs: number): Promise<number>
}

export async function contender({ address }: ClientSetup): Promise<Contender> {
  const zk = await connect(address)
  const counter = new AtomicCounter(zk, '/counter')
  const semaphore = new Semaphore(zk, '/semaphore', { permitsMax: PERMITS })
  let addCount = 0n
  let holderCount = 0
  const add = async (): Promise<void> => {
    const expected = ++addCount
    const sum = await counter.increment()
    if (sum !== expected) throw new Error(`add number ${expected} has returned ${sum}`)
  }
  const hold = async (): Promise<void> => {
    await using _lease = await semaphore.acquire()
    if (++holderCount > PERMITS) throw new Error(`${holderCount} callers hold one of ${PERMITS} permits`)
    await nextTurn()
    holderCount -= 1
  }
  return {
    async repeat(recipe, durationMs) {
      const step = recipe === 'counter' ? add : hold
      const endMs = performance.now() + durationMs
      let stepCount = 0
      const call = async (): Promise<void> => {
        for (; performance.now() < endMs; stepCount++) await step()
      }
      await Promise.all(Array.from({ length: CALLERS }, call))
      return stepCount
    },
  }
}
