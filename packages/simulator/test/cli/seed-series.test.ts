import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { FailureGroups, GROUPS_MAX, PRINTED_PER_GROUP } from '../../src/cli/failure-groups.ts'
import { runSeedSeries, type SeedSeriesOptions } from '../../src/cli/seed-series.ts'

const commandOf = (seed: number) => `again ${seed}`

async function runFaulty(options: Partial<SeedSeriesOptions>) {
  const lines: string[] = []
  const hasPassed = await runSeedSeries({
    from: 1,
    count: 15,
    limitMs: Number.POSITIVE_INFINITY,
    jobs: 1,
    program: { path: fileURLToPath(new URL('faulty-worker.mjs', import.meta.url)), arguments: [] },
    noun: 'runs',
    commandOf,
    describe: ({ seeds }) => `sum ${seeds}`,
    print: (text) => lines.push(text),
    ...options,
  })
  const output = lines.join('\n')
  const repeated = [...output.matchAll(/repeat it with: again (\d+)/g)].map(([, seed]) => Number(seed))
  return { hasPassed, output, repeated: repeated.sort((one, other) => one - other) }
}

function runCommand(program: string, words: string) {
  const path = fileURLToPath(new URL(`../../src/cli/${program}.ts`, import.meta.url))
  return spawnSync(process.execPath, [path, ...words.split(' ')], { encoding: 'utf8' })
}

test.each([1, 2])('a series with %i workers goes on after violations, exceptions and crashes, and groups them', async (jobs) => {
  const { hasPassed, output, repeated } = await runFaulty({ jobs })
  expect(hasPassed).toBe(false)
  expect(repeated).toEqual([2, 4, 6, 8, 10, 12, 14])
  // The sum lacks the five seeds that did not end normally.
  expect(output).toMatch(/7 of 15 runs from seed 1 on FAILED .*; sum 80\n/)
  expect(output).toContain('2  agreement: 2, 14\n        again 2')
  expect(output).toContain('2  error: machine N is off: 4, 6\n')
  expect(output).toContain('3  the worker process exited: 8, 10, 12\n')
})

test('a series runs each seed once, and passes if all do', async () => {
  const { hasPassed, output } = await runFaulty({ from: 101, count: 100, jobs: 2 })
  expect(hasPassed).toBe(true)
  expect(output).toMatch(/100 runs from seed 101 on passed .*; sum 15050$/)
})

test('a series ends at a failure that its caller looks for, or when its time is over', async () => {
  expect((await runFaulty({ endsAt: ({ kind }) => kind.startsWith('error') })).repeated).toEqual([2, 4])
  expect((await runFaulty({ limitMs: 0 })).output).toMatch(/^0 runs/)
})

test('the output is bounded if every seed fails, and a common failure does not hide a rare one', () => {
  const lines: string[] = []
  const failures = new FailureGroups(commandOf, (text) => lines.push(text))
  for (let seed = 0; seed < 10_000; seed++) failures.add(seed, { kind: 'common', report: '' })
  expect(lines).toHaveLength(PRINTED_PER_GROUP + 1)
  failures.add(10_000, { kind: 'rare', report: '' })
  expect(lines.at(-1)).toContain('again 10000')
  for (let seed = 10_001; seed < 20_000; seed++) failures.add(seed, { kind: `kind ${seed}`, report: '' })
  failures.printSummary()
  expect(failures.count).toBe(20_000)
  expect(lines.length).toBeLessThan(2 * (PRINTED_PER_GROUP + GROUPS_MAX + 2))
  expect(lines.join('\n')).toMatch(/10000 {2}common: 0, 1, .* and 9900 more/)
})

test('sim -- consensus reports each failing schedule, and exits with 1', () => {
  const { status, stdout } = runCommand('run-consensus', '--seeds 20 --voters 5 --plant miscounted-quorum')
  expect(status).toBe(1)
  const commands = stdout.match(/repeat it with: npm run sim -- consensus --seed \d+ --voters 5 --plant miscounted-quorum\n/g)
  expect(commands?.length).toBeGreaterThan(1)
  expect(stdout).toContain(`${commands?.length} of 20 schedules from seed 1 on FAILED`)
})

test('a series that meets only a known failure counts it, and exits with 0', () => {
  const { status, stdout } = runCommand('run-consensus', '--seeds 1 --from 8369')
  expect(stdout).toMatch(/passed, apart from 1 with known causes.*\n +1 {2}known: with leader.silenceLimitMs=0/)
  expect(status).toBe(0)
})

test('sim passes its features to the workers, and sums up their results', () => {
  const { status, stdout } = runCommand('main', '--seeds 3 --from 5 --without all --with standalone')
  expect(stdout).toMatch(/3 seeds from seed 5 on passed .* [1-9]\d* transactions in 0 epochs/)
  expect(status).toBe(0)
})
