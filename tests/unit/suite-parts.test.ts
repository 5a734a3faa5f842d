// The parts of a nightly suite must together do all of its work, each piece once.

import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { itemsOfShard } from '../../packages/simulator/src/cli/shard.ts'
import { SEQUENCES } from '../faults/ensemble-operators.ts'
import { PAUSES } from '../faults/ensemble-pauses.ts'
import { ROUNDS } from '../faults/ensemble-storm.ts'
import { isPosix } from '../support/system.ts'
import { bySeed, byShard, SEEDS_PER_NIGHT } from '../tools/suites/parts.ts'
import { NIGHTLY_JOBS, NIGHTLY_SUITES } from '../tools/suites/table.ts'

const cwd = fileURLToPath(new URL('../../', import.meta.url))
const read = (path: string) => readFileSync(`${cwd}${path}`, 'utf8')
const commandsOf = (name: string) => [NIGHTLY_SUITES.find((suite) => suite.name === name)?.command ?? []].flat()
const numberAfter = (pattern: string, command: string) => Number(new RegExp(`(?:${pattern})(\\d+)`).exec(command)?.[1])
const runNode = (...words: string[]) => execFileSync(process.execPath, words, { cwd, encoding: 'utf8' }).trim()

test.each([1, 2, 3, 7])('%i shards have each item once, and as many ranges have each seed once', (count) => {
  const all = [...Array(50).keys()]
  const shards = byShard(count, String).flatMap((shard) => itemsOfShard(all, shard))
  expect(shards.sort((one, other) => one - other)).toEqual(all)
  const ranges = bySeed(count, 50, (seed, share) => `${numberAfter('\\+ ', seed)} ${share}`).map((text) =>
    text.split(' ').map(Number),
  )
  expect(ranges.flatMap(([first = 0, share = 0]) => all.slice(first, first + share))).toEqual(all)
})

test.each([
  ['fault matrix', ['packages/simulator/src/cli/run-matrix.ts']],
  ['faults', ['tests/faults/run.ts']],
  ['compatibility', ['tests/compat/run.ts']],
])("the shards of '%s' list all of its cases", (name, program) => {
  const list = (words: string) => runNode(...program, '--list', ...words.split(' ')).split('\n')
  const parts = commandsOf(name).map((command) => command.slice(command.search(/--\w/)).replace('"$TSKEEPER_SEED"', '5'))
  const whole = list(parts[0]?.replace(/ --shard \S+/, '') ?? '')
  const lists = parts.map(list)
  // A cell of the matrix can occur with two seeds.
  expect(new Set(lists.flat())).toEqual(new Set(whole))
  for (const each of lists) expect(each.length).toBeLessThan(0.6 * whole.length)
})

test.each([
  ['long storm', ROUNDS.full],
  ['long storm with threads', ROUNDS.full],
  ['long pauses', PAUSES.full],
  ['operators', SEQUENCES.full],
])("the parts of '%s' have the rounds of its full size", (name, rounds) => {
  expect(commandsOf(name).reduce((sum, command) => sum + numberAfter('--rounds ', command), 0)).toBe(rounds)
})

test('a shard that does not exist is refused', () => {
  const { status, stderr } = spawnSync(process.execPath, ['tests/tools/models/run.ts', '--shard', '3/2'], {
    cwd,
    encoding: 'utf8',
  })
  expect([status, stderr]).toEqual([1, expect.stringContaining('--shard 3/2: a part and the number of parts are expected')])
})

test('a series that is bounded by minutes stays within the seeds of its night', () => {
  expect(read('.github/workflows/nightly.yml')).toContain(`$((GITHUB_RUN_NUMBER * ${SEEDS_PER_NIGHT}))`)
  const timed = NIGHTLY_JOBS.filter(({ command }) => command.includes('--minutes'))
  expect(timed).not.toEqual([])
  for (const { command } of timed) {
    const offset = numberAfter('TSKEEPER_SEED \\+ ', command) || 0
    expect(offset + numberAfter('--seeds ', command), command).toBeLessThanOrEqual(SEEDS_PER_NIGHT)
  }
})

test('the list of suites gives the minutes of each nightly one', () => {
  const { stderr } = spawnSync(process.execPath, ['tests/tools/suites/run.ts', 'run'], { cwd, encoding: 'utf8' })
  const listed = [...stderr.matchAll(/'([^']+)' \((?:\d+ parts of )?(\d+) min\)/g)].map(([, name, time]) => [name, Number(time)])
  expect(listed).toEqual(NIGHTLY_SUITES.map(({ name, minutes }) => [name, minutes]))
})

test.runIf(isPosix).each([
  ['crashes', 'usage: node tests/faults/run.ts'],
  ['models', 'usage: node tests/tools/models/run.ts'],
])("further arguments reach the program of the suite '%s'", (name, usage) => {
  expect(runNode('tests/tools/suites/run.ts', 'run', name, '--help')).toContain(usage)
})
