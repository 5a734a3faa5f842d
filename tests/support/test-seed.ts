// The seed of the tests' random choices. It is fixed unless TSKEEPER_SEED gives another, so that a change cannot fail on a new draw.

import { SeededRandom } from '@tskeeper/protocol/basics'

const text = process.env['TSKEEPER_SEED'] ?? '1'
if (!/^\d+$/.test(text)) throw new Error(`TSKEEPER_SEED=${text}: a whole number is expected`)

export const TEST_SEED: number = Number(text)

/** Takes the place of `Math.random`. */
export function seededDraws(): () => number {
  const random = new SeededRandom(TEST_SEED)
  return () => random.next()
}
