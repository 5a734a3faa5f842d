// Asks Vitest which files each test script would run.

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const cwd = fileURLToPath(new URL('../../', import.meta.url))
const { scripts } = JSON.parse(readFileSync(`${cwd}package.json`, 'utf8')) as { scripts: Record<string, string> }

function filesOf(script: string, ...more: string[]): string[] {
  const options = scripts[script]?.split(' ').slice(2) ?? []
  const words = ['node_modules/vitest/vitest.mjs', 'list', ...options, ...more, '--filesOnly']
  return execFileSync(process.execPath, words, { cwd, encoding: 'utf8' }).trim().split('\n').sort()
}

test('npm test and test:slow together run each file of test:all once, and npm test covers the same packages', () => {
  const quick = filesOf('test')
  const slow = filesOf('test:slow')
  const all = filesOf('test:all')
  const packagesOf = (files: string[]) => new Set(files.join().match(/packages\/\w+/g))
  expect([...quick, ...slow].sort()).toEqual(all)
  expect(slow).toContainEqual(expect.stringContaining('parser-fuzz'))
  expect(packagesOf(quick)).toEqual(packagesOf(all))
})

test.each(['parser-fuzz', '--project simulation', '-t anything'])('npm test -- %s reaches the slow files', (words) => {
  expect(filesOf('test', ...words.split(' '))).toContainEqual(expect.stringContaining('parser-fuzz'))
})
