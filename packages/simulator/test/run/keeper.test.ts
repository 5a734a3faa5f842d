import { KeeperOp, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'

/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

test(
  "each of Keeper's operations equals the model, in slices and through changes of leader",
  async () => {
    const { failure, keeperReplies, epochCount } = await simulate(scenarioWithFeatures(4, 'keeper', 'slices', 'smooth-changes'))
    expect(failure).toBeNull()
    expect(epochCount).toBeGreaterThan(1)
    for (const op of [...Object.values(KeeperOp), Op.multi, Op.multiRead])
      expect(keeperReplies.get(op), `${op}`).toBeGreaterThan(5)
  },
  RUN_LIMIT_MS,
)
