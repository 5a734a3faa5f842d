// A queue's jobs reach a worker on one of two routes: the leader hands them out, or the worker lists them, which is the fallback. These
// stand in for Vitest's `test`, and choose the route for all clients of a `World`.

import { OPEN_ACL, type ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import type { Outlook } from '@tskeeper/protocol/queues'
import { beforeEach, describe, test as plainTest, type TestAPI, vi } from 'vitest'
import type { TakenEntry, TakeSide } from '../../src/index.ts'
import { ensureDirectory } from '../../src/nodes/directory.ts'
import { queueRoute, until } from './world.ts'

type Route = NonNullable<typeof queueRoute.current>
type Body = () => void | Promise<void>
type RouteTest = ((name: string, body: Body) => void) & Pick<TestAPI, 'each'>

/** Another server is Apache's, which has only one route. */
export const test: RouteTest = onRoutes(process.env['TSKEEPER_TEST_SERVER'] === undefined ? ['leader', 'fallback'] : ['fallback'])
export const fallbackTest: RouteTest = onRoutes(['fallback'])
export const leaderTest: RouteTest = onRoutes(['leader'])

/** The value for the route of the running test. */
export function byRoute<T>(values: Readonly<Record<Route, T>>): T {
  return values[queueRoute.current ?? 'leader']
}

/** Returns a function that lists the member's answers to the client's later looks. The fallback gets none. */
export function recordLooks(zk: ZooKeeper): () => Outlook[] {
  const { mock } = vi.spyOn(hooksOf(zk), 'readQueue')
  const first = mock.calls.length
  return () =>
    mock.settledResults.flatMap(({ type, value }, index) => {
      const isLook = index >= first && type === 'fulfilled' && mock.calls[index]?.[1].kind === 'look'
      return isLook && typeof value?.reply === 'object' ? [value.reply.answer as Outlook] : []
    })
}

/** Calls `take` on a queue of `zk`, and resolves when the call has its place among the idle workers. */
export async function idleTake(zk: ZooKeeper, queue: TakeSide & { path: string }): Promise<{ taking: Promise<TakenEntry> }> {
  // Workers have places only in a queue that exists, as it does after its first job.
  await ensureDirectory(zk, `${queue.path}/entries`, OPEN_ACL, null)
  const waiters = (): Promise<string[]> => zk.children(`${queue.path}/waiting`).catch(() => [])
  const before = await waiters()
  const looks = recordLooks(zk)
  const taking = queue.take()
  await until(
    async () =>
      looks().some(({ jobs, isMissing }) => jobs.length === 0 && !isMissing) ||
      (await waiters()).some((name) => !before.includes(name)),
  )
  return { taking }
}

function onRoutes(routes: readonly Route[]): RouteTest {
  const declare = (add: () => void): void => {
    for (const route of routes)
      describe(`${route} route`, () => {
        beforeEach(() => {
          queueRoute.current = route
          return () => (queueRoute.current = null)
        })
        add()
      })
  }
  const each = (cases: readonly unknown[]) => (name: string, body: Body) => declare(() => plainTest.each(cases)(name, body))
  return Object.assign((name: string, body: Body) => declare(() => plainTest(name, body)), {
    each: each as TestAPI['each'],
  })
}
