// Each way to start the program refuses a Node that is too old. `tests/deployment/runtimes` shows that Bun and Deno still start.

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const { bin, engines, scripts } = JSON.parse(readFileSync(`${ROOT}package.json`, 'utf8'))
const NEEDED = Number(engines.node.replace('>=', ''))
const FOUND = `${NEEDED - 1}.9.0`
const REPORT_OLD_VERSION = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '${FOUND}' })`

test.each([
  ['the command', bin.tskeeper],
  ...['prepare', 'build', 'start', 'tarball'].map((name) => [`npm run ${name}`, scripts[name].split(' ')[1]]),
])('on an older Node, %s names the needed and the found version', (_, program) => {
  const outcome = spawnSync(process.execPath, ['--import', REPORT_OLD_VERSION, program, 'version'], {
    cwd: ROOT,
    encoding: 'utf8',
  })
  expect(outcome).toMatchObject({
    status: 1,
    stdout: '',
    stderr: `tskeeper needs Node ${NEEDED} or newer, but ${process.execPath} is Node ${FOUND}\n`,
  })
})
