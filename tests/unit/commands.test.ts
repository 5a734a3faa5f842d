// Checks how the developers' commands answer --help and wrong options.

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const cwd = fileURLToPath(new URL('../../', import.meta.url))

function answerTo(file: string, ...words: readonly string[]): { status: number | null; stdout: string; stderr: string } {
  const { status, stdout, stderr } = spawnSync(process.execPath, [file, ...words], { cwd, encoding: 'utf8' })
  return { status, stdout, stderr }
}

test('--help prints what the command does and its options, and nothing else happens', () => {
  expect(answerTo('scripts/generate.ts', '--help')).toEqual({
    status: 0,
    stdout: expect.stringMatching(/^usage: generate \[options\]\n\n.+\n\n(?: {2}--.+\n)+$/),
    stderr: '',
  })
})

test.each([
  ['an option that there is not', ['--nonsense', '1'], "Unknown option '--nonsense'"],
  ['a value that cannot be', ['--only', 'moon'], '--only moon: one of '],
])('%s is named in one line, and nothing else happens', (_mistake, words, message) => {
  const { status, stdout, stderr } = answerTo('scripts/generate.ts', ...words)
  expect({ status, stdout }).toEqual({ status: 1, stdout: '' })
  expect(stderr).toMatch(/^.+\n--help lists the options\n$/)
  expect(stderr).toContain(message)
})

const { scripts } = JSON.parse(readFileSync(`${cwd}package.json`, 'utf8')) as { scripts: Record<string, string> }
/** The commands that pass their arguments to a file in scripts/. `bench` and `sim` pass them on to another program. */
const COMMANDS = Object.entries(scripts).flatMap(([name, line]) => {
  const file = /node (scripts\/\S+\.ts)$/.exec(line)?.[1]
  return file === undefined || name === 'bench' || name === 'sim' ? [] : { name, file }
})

test.each(COMMANDS)('$name answers --help with its usage, and refuses an unknown option', ({ name, file }) => {
  expect(answerTo(file, '--help')).toEqual({ status: 0, stdout: expect.stringMatching(`^usage: ${name}\\b`), stderr: '' })
  const stderr = "Unknown option '--nonsense'\n--help lists the options\n"
  expect(answerTo(file, '--nonsense')).toEqual({ status: 1, stdout: '', stderr })
})

test('sim lists its kinds, also after a kind that does not exist', () => {
  expect(answerTo('scripts/sim.ts')).toEqual({ status: 0, stdout: expect.stringMatching(/^ {2}consensus /m), stderr: '' })
  const stderr = expect.stringMatching(/^There is no kind of simulation 'moon'.+^ {2}consensus /ms)
  expect(answerTo('scripts/sim.ts', 'moon')).toEqual({ status: 2, stdout: '', stderr })
})
