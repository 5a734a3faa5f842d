// Prints one shard of the simulator's planted bugs, such as 1/3, for `sim:mutants --only`. The table cannot import them, because it
// must load without a build.

import { itemsOfShard } from '../../packages/simulator/src/cli/shard.ts'
import { MUTANTS } from '../../packages/simulator/src/mutants/mutants.ts'

console.log(
  itemsOfShard(MUTANTS, process.argv[2])
    .map(({ name }) => name)
    .join(),
)
