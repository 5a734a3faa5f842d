// Puts the client and the recipes on connections that break, and checks every promise that they make. TSKEEPER_SEED repeats the
// random choices, TSKEEPER_TARGET=apache selects Apache's server, and the variables below set the sizes.

import { SeededRandom } from '@tskeeper/protocol/basics'
import { test } from 'vitest'
import { runChaos } from './chaos.ts'
import { runElections } from './elections.ts'
import { runLocks } from './locks.ts'

const target = process.env['TSKEEPER_TARGET'] === 'apache' ? 'apache' : 'ours'
const seed = wholeNumber('TSKEEPER_SEED', 1)
const operations = wholeNumber('TSKEEPER_OPERATIONS', 100_000)
const grants = wholeNumber('TSKEEPER_GRANTS', 10_000)
const terms = wholeNumber('TSKEEPER_TERMS', 500)

test(`the client keeps its promises through ${operations} operations (seed ${seed})`, async () => {
  console.log(await runChaos({ target, operations, random: new SeededRandom(seed).fork('chaos') }))
})

test(`a lock has one valid holder at a time through ${grants} grants (seed ${seed})`, async () => {
  console.log(await runLocks({ target, grants, random: new SeededRandom(seed).fork('locks') }))
})

test(`an election has one valid leader at a time through ${terms} terms (seed ${seed})`, async () => {
  console.log(await runElections({ target, terms, random: new SeededRandom(seed).fork('elections') }))
})

function wholeNumber(variable: string, fallback: number): number {
  const text = process.env[variable] ?? String(fallback)
  if (!/^\d+$/.test(text)) throw new Error(`${variable}=${text}: a whole number is expected`)
  return Number(text)
}
