// The calls of one client share a place in their member's line. Whatever the order of its replies and events, none may miss a job.

import { FifoQueue } from '@tskeeper/recipes'
import { test } from 'vitest'
import { sleep, WorkerFleet } from './worker-fleet.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_JOB_RUNS'] ?? 3) }, (_, index) => FIRST_SEED + index)

test.each(SEEDS)('a take that starts while a job arrives for another one gets the next job at once: seed %i', async (seed) => {
  // Only the next look would end a missed wait, after a third of the session timeout.
  const fleet = await WorkerFleet.start(seed, { serverCount: 1, sessionMs: 30_000 })
  const machine = fleet.site.addMachine()
  fleet.site.distance(machine, fleet.upTo(4))
  let queue!: FifoQueue
  fleet.site.boot(machine, (zk) => ((queue = new FifoQueue(zk, '/jobs')), zk.connect()))
  await fleet.site.pass(500)
  let takenCount = 0
  const take = (): Promise<unknown> =>
    queue.take().then(
      (entry) => entry.acknowledge().then(() => takenCount++),
      (error) => fleet.site.world.fail(error),
    )
  for (let round = 1; round <= 150; round++) {
    void take()
    await fleet.site.pass(50)
    fleet.put('first')
    void sleep(machine, fleet.upTo(3)).then(take)
    // After a pause, a reply and an event arrive together.
    await fleet.site.pass(fleet.upTo(4))
    machine.pause()
    await fleet.site.pass(30)
    machine.resume()
    await fleet.site.pass(100)
    fleet.put('second')
    await fleet.until(() => takenCount === 2 * round, 1_200, `a job of round ${round} waits beside an idle call`)
  }
})
