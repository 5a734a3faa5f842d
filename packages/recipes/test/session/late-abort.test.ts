// Work that only listens for the abort event would never end if it started with an aborted signal.

import { type ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { expect, test, vi } from 'vitest'
import { LeaderSelector, Partitioner } from '../../src/index.ts'
import { World } from '../support/test-world.ts'

type Run = (zk: ZooKeeper, work: (signal: AbortSignal) => void, options: { signal: AbortSignal }) => Promise<void>

const LOCK = '/app/shards/a'
const RUNS: Readonly<Record<string, Run>> = {
  Partitioner: (zk, work, options) => new Partitioner(zk, '/app', ['a']).run((_, signal) => work(signal), options),
  LeaderSelector: (zk, work, options) => new LeaderSelector(zk, LOCK).leadUntilStopped(work, options),
}

test.each(Object.entries(RUNS))('a %s starts no work if it is stopped in any step of the grant', async (_, run) => {
  await using world = await World.start({})
  const zk = await world.client()
  await zk.create(LOCK, '', { withParents: true })
  const hooks = hooksOf(zk)
  const children = hooks.listChildren.bind(hooks)
  const wasAborted = new Set<boolean>()
  for (let steps = 0; steps < 60; steps++) {
    const stop = new AbortController()
    const stopAfter = (left: number): void => (left === 0 ? stop.abort() : queueMicrotask(() => stopAfter(left - 1)))
    vi.spyOn(hooks, 'listChildren').mockImplementation((path) => children(path).finally(() => path === LOCK && stopAfter(steps)))
    await run(zk, ({ aborted }) => void wasAborted.add(aborted), { signal: stop.signal })
  }
  expect([...wasAborted]).toEqual([false])
})
