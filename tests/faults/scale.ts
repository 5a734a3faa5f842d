// Measures how many more reads an ensemble serves with more servers. It uses the benchmark, with a tenth of a processor for each
// server.

import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, type FaultContext, type FaultSuite } from './suite.ts'

const BENCHMARK = fileURLToPath(new URL('../../packages/bench/src/scale.ts', import.meta.url))
/**
 * Three servers could give 3 times as much, five 5 times. A busy machine reduces that; a service that does not scale stays near
 * 1.
 */
const GROWTH_MIN: Readonly<Record<number, number>> = { 1: 1, 3: 1.8, 5: 2.7 }
/** Measurements vary by a factor of three. Noise only slows them down, so the fastest run of each ensemble size counts. */
const ROUNDS = 3

export const scaleSuite: FaultSuite = {
  name: 'scale',
  cases: [{ name: 'three servers serve more reads than one, and five more than three', run: readsGrow }],
}

interface Row {
  readonly servers: number
  readonly readsPerS: number
}

async function readsGrow(context: FaultContext): Promise<string> {
  const durationS = context.size === 'quick' ? 2 : 5
  const sizes = Array.from({ length: ROUNDS }, () => '1,3,5').join()
  const rows = fastest(await measure(['--json', '--target', context.target, '--duration', String(durationS), '--servers', sizes]))
  const figures = rows.map(({ servers, readsPerS }) => `${servers}: ${Math.round(readsPerS)}/s`).join(', ')
  const one = rows[0]?.readsPerS ?? 0
  expect(
    rows.map(({ servers }) => servers).join() === '1,3,5' && one > 0,
    `expected results for one, three and five servers, found ${figures}`,
  )
  for (const [index, { servers, readsPerS }] of rows.entries()) {
    const growth = readsPerS / one
    expect(
      growth >= (GROWTH_MIN[servers] ?? 0),
      `${servers} servers serve ${growth.toFixed(1)} times the reads of one: ${figures}`,
    )
    expect(index === 0 || readsPerS > (rows[index - 1]?.readsPerS ?? 0), `more servers serve fewer reads: ${figures}`)
  }
  return `reads by number of servers: ${figures}`
}

function fastest(rows: readonly Row[]): Row[] {
  return [...new Set(rows.map(({ servers }) => servers))].map((servers) => ({
    servers,
    readsPerS: Math.max(...rows.filter((row) => row.servers === servers).map(({ readsPerS }) => readsPerS)),
  }))
}

/** Rejects with the benchmark's message, also if the benchmark may not limit processors: the case is never skipped. */
function measure(args: readonly string[]): Promise<Row[]> {
  return new Promise((resolve, reject) => {
    execFile(process.execPath, [BENCHMARK, ...args], (error, stdout, stderr) => {
      if (error === null) resolve(JSON.parse(stdout) as Row[])
      else reject(new Error(`the benchmark failed: ${stderr.trim()}`))
    })
  })
}
