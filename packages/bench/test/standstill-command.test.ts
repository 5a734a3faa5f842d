import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const MAIN = fileURLToPath(new URL('../src/standstill/main.ts', import.meta.url))

test('more sessions than the limit of open files allows are refused before the run', () => {
  const script = 'ulimit -n 1020 && exec "$0" "$1" --sessions 21'
  const { status, stdout, stderr } = spawnSync('sh', ['-c', script, process.execPath, MAIN], {
    encoding: 'utf8',
    timeout: 20_000,
  })
  expect(stderr).toContain('--sessions 21: a whole number from 1 to 20 is expected')
  expect({ status, stdout }).toEqual({ status: 1, stdout: '' })
})
