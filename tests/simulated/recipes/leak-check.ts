// Repeats what a role does, and checks that nothing piles up in the client or the server.

import assert from 'node:assert/strict'
import { getHeapSpaceStatistics, promiseHooks, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Role } from '../../support/recipe-table/roles.ts'
import { type Program, type QueueRoute, RecipeFixture, SESSION_MS } from './recipe-fixture.ts'

type Cycle = (count: number) => Promise<unknown>
type Routine = (role: Role, program: Program, lab: RecipeFixture) => Promise<Cycle | null>

/** The promises of this many cycles are tracked. A leak keeps at least one of each cycle. */
const TRACKED_CYCLES = 6
/** With this many cycles, the compiler and the server's buffers have settled, and a second series measures the heap. */
const WEIGHED_CYCLES_MIN = 1_000
/** The server shares the heap, and up to half of this appears without a leak in the recipe. */
const CYCLE_BYTES_MAX = 250

const ROUTINES: Readonly<Record<string, Routine>> = {
  'opening and closing':
    async (role, { stage }) =>
    async (count) => {
      const part = await role.open(stage)
      await part.work?.(count)
      await part.close()
    },
  working: async (role, { stage }, lab) => {
    const part = await role.open(stage)
    return (count) => part.work?.(count) ?? lab.pass(SESSION_MS / 2)
  },
  'waiting in vain': async (role, { stage }, lab) => {
    if (role.isExclusive) await role.open((await lab.start()).stage)
    else if (role.waitInVain === undefined) return null
    const hurried = { ...stage, wait: { ...stage.wait, deadlineMs: 50 } }
    return () => assert.rejects(role.waitInVain?.(hurried) ?? role.open(hurried), { code: 'TIMEOUT' })
  },
}

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

function heapBytes(): number {
  collectGarbage()
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !/code|trusted/.test(space_name))
  return spaces.reduce((sum, space) => sum + space.space_used_size, 0)
}

/** Returns a line for each thing that grows. */
export async function findLeaks(role: Role, cycles: number, route?: QueueRoute): Promise<string[]> {
  const growth: string[] = []
  const runs = Object.entries(ROUTINES).map(([name, routine]) => ({
    name,
    routine,
    lab: new RecipeFixture(1, route),
    promises: [] as { count: number; promise: WeakRef<object> }[],
  }))
  for (const { name, routine, lab, promises } of runs) {
    await lab.run(async () => {
      await role.prepare?.(lab.operator)
      const program = await lab.start()
      const cycle = await routine(role, program, lab)
      if (cycle === null) return
      let count = 0
      const repeat = async (times: number): Promise<Record<string, number>> => {
        for (let left = times; left > 0; left--, lab.recordPassedStep()) await cycle(++count)
        await lab.pass(100)
        return { ...program.held, nodes: (await lab.nodes()).length, watches: await lab.watchCount() }
      }
      const before = await repeat(3)
      const stopTracking = promiseHooks.onInit((promise) => promises.push({ count, promise: new WeakRef(promise) }))
      await repeat(TRACKED_CYCLES).finally(() => stopTracking())
      for (const [what, after] of Object.entries(await repeat(cycles))) {
        // The server removes empty containers only from time to time.
        if (after > (before[what] ?? 0) + 3) growth.push(`${name}: ${what} grow from ${before[what]} to ${after}`)
      }
      if (cycles < WEIGHED_CYCLES_MIN) return
      const bytesBefore = heapBytes()
      await repeat(cycles)
      const bytes = Math.round((heapBytes() - bytesBefore) / cycles)
      if (bytes > CYCLE_BYTES_MAX) growth.push(`${name}: the heap grows by ${bytes} bytes in each cycle`)
    })
  }
  await new Promise(setImmediate)
  collectGarbage()
  for (const { name, promises } of runs) {
    const kept = new Set(promises.filter(({ promise }) => promise.deref() !== undefined).map(({ count }) => count)).size
    if (kept > TRACKED_CYCLES / 2) growth.push(`${name}: the heap keeps promises of ${kept} out of ${TRACKED_CYCLES} cycles`)
  }
  return growth
}
