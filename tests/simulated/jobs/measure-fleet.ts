// `npm run bench -- fleet`: the rate of many small workers on servers that cannot choose jobs, such as Apache's.

import { readCommandLine } from '@tskeeper/harness/command-line'
import { tableWithHeading } from '../../../packages/bench/src/compare/comparison-report.ts'
import { fallbackFleetRate, ROUND_TRIP_MS } from './fleet-trial.ts'

const USAGE = `usage: npm run bench -- fleet

Simulates 30 workers with one slot each and jobs of 20 ms, ${ROUND_TRIP_MS} ms away from servers that cannot choose jobs, such as Apache's.
Time is virtual, so the rate depends on TSKEEPER_SEED (1), and not on the machine.`

readCommandLine(USAGE, { options: {} }, () => null)
const rate = await fallbackFleetRate()
console.log(
  tableWithHeading('Workers on the fallback, simulated', ['workers', 'jobs a second'], [['30 with one slot each', String(rate)]]),
)
