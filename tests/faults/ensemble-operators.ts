// Operators handle members, disks and backups in random order, several at the same time, while clients write. No acknowledged
// write may be lost, and in the end all members must have the same tree.

import { SeededRandom } from '@tskeeper/protocol/basics'
import { ForeignDisks } from './operators/foreign-disks.ts'
import { planOperators } from './operators/plan.ts'
import { runSequence } from './operators/sequence.ts'
import { type FaultContext, FaultFound, type FaultSuite } from './suite.ts'

/** A sequence takes about a minute. */
export const SEQUENCES = { quick: 1, full: 50 }

export const ensembleOperatorsSuite: FaultSuite = {
  name: 'ensemble-operators',
  cases: [
    {
      name: 'random operations on members, disks and backups lose no acknowledged write, and the trees do not diverge',
      // Apache's server has no protection against most of these steps.
      only: 'ours',
      run: operate,
    },
  ],
}

/** One ensemble after the other, each with its own seed. */
async function operate(context: FaultContext): Promise<string> {
  const sequences = context.rounds ?? SEQUENCES[context.size]
  const foreign = await ForeignDisks.make()
  const totals = { sequences: 0, steps: 0, acknowledged: 0, restores: 0, longestGapMs: 0 }
  try {
    while (totals.sequences < sequences) {
      const seed = context.seed + totals.sequences
      context.progress(`sequence of seed ${seed}`)
      const figures = await runOne(seed, foreign, context)
      totals.sequences++
      totals.steps += figures.steps
      totals.acknowledged += figures.acknowledged
      totals.restores += figures.restores
      totals.longestGapMs = Math.max(totals.longestGapMs, figures.longestGapMs)
    }
  } finally {
    foreign.remove()
  }
  return (
    `${totals.sequences} sequences of ${totals.steps} steps, ${totals.restores} restores, ${totals.acknowledged} acknowledged writes, none lost, ` +
    `longest gap ${Math.round(totals.longestGapMs)} ms`
  )
}

async function runOne(seed: number, foreign: ForeignDisks, context: FaultContext): ReturnType<typeof runSequence> {
  const random = new SeededRandom(seed)
  try {
    return await runSequence(planOperators(random.fork('plan')), foreign, random.fork('load'), (line) => context.progress(line))
  } catch (error) {
    const again = `again: node tests/faults/run.ts --only ensemble-operators --seed ${seed} --rounds 1`
    throw error instanceof FaultFound ? new FaultFound(`${error.message}\n${again}`) : error
  }
}
