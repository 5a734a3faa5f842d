// A new ensemble starts on a busy host. Each seed draws when the members start, and which of them stall at which step.

import { SeededRandom } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/server'
import { expect, test } from 'vitest'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { createVirtualServers } from '../virtual-servers.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEED_COUNT = Number(process.env['TSKEEPER_SCENARIOS'] ?? 40)
const SETTLING_MS = 8000
const INIT_LIMIT_MS = 10_000
/** Two members take themselves for the winner. The one without followers waits for `initLimit`. */
const RARE_SEEDS = [323, 1977]

test.each([...Array.from({ length: SEED_COUNT }, (_, index) => FIRST_SEED + index), ...RARE_SEEDS])(
  'a quorum serves soon after the last stall, and all members after initLimit (seed %i)',
  async (seed) => {
    const random = new SeededRandom(seed)
    const world = new World(seed)
    const log: string[] = []
    const stallRate = random.pick([0.03, 0.1, 0.3])
    let stallsLeft = random.between(1, 6)
    let calmFromMs = 0
    const stall = (id: number): void => {
      const isWholeHost = random.isLikely(0.3)
      const durationMs = random.between(1, random.pick([20, 400, 3000, 7000]))
      calmFromMs = Math.max(calmFromMs, world.nowMs + durationMs)
      for (const { machine } of nodes.filter((node) => isWholeHost || node.id === id)) {
        if (!machine.isUp || machine.isHeldUp) continue
        log.push(`${world.nowMs.toFixed(1)} ${machine.name} stalls for ${durationMs} ms`)
        machine.pause()
        world.after(durationMs, () => machine.resume())
      }
    }
    const loggerOf = (id: number) => {
      const recordEvent = (line: string): void => {
        log.push(`${world.nowMs.toFixed(1)} server ${id}: ${line}`)
        const isStep = /elect|LOOKING|LEADING|FOLLOWING|Sending|napshot/.test(line)
        if (isStep && random.isLikely(stallRate) && stallsLeft-- > 0) world.after(random.below(8), () => stall(id))
      }
      return { ...silentLogger, info: recordEvent, warn: recordEvent, error: recordEvent }
    }
    const properties = { tickTime: '500', initLimit: String(INIT_LIMIT_MS / 500), syncLimit: '10' }
    const { nodes } = createVirtualServers(world, random.pick([3, 3, 5]), { properties, loggerOf })
    const spreadMs = random.pick([1, 10, 250])
    const syncMaxMs = random.pick([2, 50, 500])
    for (const node of nodes) {
      node.disk.pace.syncMaxMs = syncMaxMs
      world.after(random.below(spreadMs), () => node.start())
    }

    const expectServing = async (count: number, limitMs: number): Promise<void> => {
      const isMet = (): boolean => nodes.filter(({ server }) => typeof server?.mode === 'string').length >= count
      await world.runUntil(100_000, () => world.nowMs > calmFromMs + (isMet() ? 0 : limitMs))
      expect(isMet(), log.join('\n')).toBe(true)
    }
    await expectServing(Math.ceil(nodes.length / 2), SETTLING_MS)
    await expectServing(nodes.length, INIT_LIMIT_MS + SETTLING_MS)
  },
)
