import { AtomicCounter } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { JobCluster } from './job-cluster.ts'

test('a busy counter goes on after an outage in which a backlog of adds has timed out', async () => {
  const site = new JobCluster(1, { sessionMs: 10_000, serverCount: 1 })
  const machine = site.addMachine()
  site.distance(machine, 10)
  let outcomes: string[] = []
  site.boot(machine, async (zk) => {
    const counter = new AtomicCounter(zk, '/count')
    await counter.add(0n)
    const add = (): void => {
      counter.add(1n, { deadlineMs: 500 }).then(
        () => outcomes.push('added'),
        (error) => outcomes.push(error.code),
      )
      machine.after(5, add)
    }
    add()
  })
  await site.pass(3_000)
  site.nodes[0]?.machine.pause()
  await site.pass(1_200)
  site.nodes[0]?.machine.resume()
  await site.pass(500)
  expect(outcomes).toContain('TIMEOUT')
  outcomes = []
  await site.pass(1_000)
  expect(new Set(outcomes)).toEqual(new Set(['added']))
})
