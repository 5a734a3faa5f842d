import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { NIGHTLY_JOBS } from '../../../../../tests/tools/suites/table.ts'
import { supportsNativeHandles, TESTED_NODE_MAJORS } from '../../../src/runtime/node/stream-binding.ts'

test.each([
  [{ node: '20.20.0' }, true],
  [{ node: '26.1.0' }, true],
  [{ node: '25.9.0' }, false],
  [{ node: '200.0.0' }, false],
  [{ node: '24.3.0', bun: '1.5.0' }, false],
  [{ node: '24.2.0', deno: '2.9.0' }, false],
])('native handles may be used on %j: %s', (versions, isTested) => {
  expect(supportsNativeHandles(versions)).toBe(isTested)
})

test('ci.yml runs on every version of Node whose native handles are used', () => {
  const workflow = readFileSync(new URL('../../../../../.github/workflows/ci.yml', import.meta.url), 'utf8')
  const majors: unknown = JSON.parse(/^ +node: (\[.*\])/m.exec(workflow)?.[1] ?? '[]')
  expect(majors).toEqual(expect.arrayContaining([...TESTED_NODE_MAJORS]))
})

test.each(['whole client', 'memory under faults'])('so does the nightly suite "%s"', (suite) => {
  const majors = NIGHTLY_JOBS.filter(({ name }) => name === suite).map(({ nodeVersion }) => nodeVersion)
  expect(majors).toEqual(expect.arrayContaining([...TESTED_NODE_MAJORS]))
})
