// The option `--shard I/N`, which splits a long run into parts that together do all of its work.

import { exitWithUsageError } from './command-options.ts'

/** Every N-th item from the I-th on, or all items without the option. Ends the process if `shard` is malformed. */
export function itemsOfShard<T>(items: readonly T[], shard: string | undefined): T[] {
  const [, part = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(shard ?? '1/1')?.map(Number) ?? []
  if (part < 1 || part > count) exitWithUsageError(`--shard ${shard}: a part and the number of parts are expected, such as 1/4`)
  return items.filter((_, index) => index % count === part - 1)
}
