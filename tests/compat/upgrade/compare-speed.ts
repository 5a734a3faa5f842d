// Fails if this checkout is clearly slower than the last release, or needs more memory. Arguments go to `npm run bench -- compare`, and
// override the ones here.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { TYPICAL_SCENARIO_PATTERN } from '../../../packages/bench/src/compare/load-scenarios.ts'
import { buildIfStale } from '../../../scripts/build/current.ts'
import { previousCheckout, REPOSITORY, setup } from './previous-release.ts'

const COMPARE = join(REPOSITORY, 'packages/bench/src/compare.ts')
/**
 * Single pairs differ by 15 % on a shared machine, so a limit of 10 % needs about 30 of them. Several starts keep one unlucky
 * process from deciding all pairs, and the logs from filling the disk.
 */
const PLAN = '--max-loss 10 --starts 5 --repeat 6 --duration 2 --warmup 1'.split(' ')

process.once('exit', setup())
buildIfStale()
const words = [COMPARE, '--a', `ours:${previousCheckout()}`, '--only', TYPICAL_SCENARIO_PATTERN.source, ...PLAN]
const { status } = spawnSync(process.execPath, [...words, ...process.argv.slice(2)], { stdio: 'inherit' })
if (status !== 0) process.exitCode = 1
