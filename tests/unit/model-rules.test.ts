// Each safety rule of the models has one name in the model, the manual, the code and the tests.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { searchesOf } from '../tools/models/spin.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const MODELS = readdirSync(join(ROOT, 'models')).filter((file) => file.endsWith('.pml'))

const read = (...path: string[]): string => readFileSync(join(ROOT, ...path), 'utf8')

function linesIn(...folders: string[]): string[] {
  return folders.flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .flatMap((file) => read(folder, file).split('\n')),
  )
}

function missingIn(lines: readonly string[], rules: readonly string[]): string[] {
  const words = new Set(lines.join('\n').match(/[\w-]+/g))
  return rules.filter((rule) => !words.has(rule))
}

const manual = ['zab', 'disks', 'sessions'].map((page) => read(`docs/internals/${page}.md`))
const code = linesIn('packages/core/src', 'packages/storage/src', 'packages/server/src')
const tests = linesIn(
  'packages/core/test',
  'packages/server/test',
  'packages/simulator/test',
  'tests/simulated',
  'tests/integration',
)

test.each(MODELS)('the manual and the code name each rule that %s can switch off', (model) => {
  const macros = new Set(read('models', model).match(/(?<=\bWITHOUT_)\w+/g))
  const rules = [...macros].map((macro) => macro.toLowerCase().replaceAll('_', '-'))
  expect(rules).not.toEqual([])
  expect({ manual: missingIn(manual, rules), code: missingIn(code, rules) }).toEqual({ manual: [], code: [] })
})

test.each(MODELS)('a test names each rule that has a counterexample in %s', (model) => {
  const rules = searchesOf(read('models', model)).flatMap(({ rule }) => rule ?? [])
  const withoutComments = tests.filter((line) => !/^\s*(\/[/*]|\*)/.test(line))
  expect(missingIn(withoutComments, rules)).toEqual([])
})
