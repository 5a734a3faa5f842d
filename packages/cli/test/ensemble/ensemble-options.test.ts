import { resolve } from 'node:path'
import { expect, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { readEnsembleArguments } from '../../src/ensemble/ensemble-options.ts'
import { runCommand } from '../../src/run-command.ts'

const HERE = new FakeEnvironment({}, '/here')

test('the default is three servers from port 2181, in a temporary directory', () => {
  expect(readEnsembleArguments([], HERE)).toEqual({ servers: 3, observers: 0, directory: null, basePort: 2181 })
})

test('all options are read, and the directory is relative to the working directory', () => {
  const args = ['--servers', '5', '--observers=2', '--dir', 'data', '--base-port', '4000']
  expect(readEnsembleArguments(args, HERE)).toEqual({
    servers: 5,
    observers: 2,
    directory: resolve('/here/data'),
    basePort: 4000,
  })
})

test.each([
  [['--servers', 'three'], '--servers must be a whole number, not three\n'],
  [['--observers', '1.5'], '--observers must be a whole number, not 1.5\n'],
  [['--base-port', '9999999'], '--base-port must be a whole number, not 9999999\n'],
  [['--server', '3'], "Unknown option '--server'"],
  [['3'], "Unexpected argument '3'"],
  [['--servers', '0'], '--servers must be at least 2, not 0; for a single one: tskeeper serve --quickstart\n'],
])('%j is refused with a message that names it, and nothing is started', async (args, message) => {
  const environment = new FakeEnvironment()
  expect(await runCommand(['ensemble', ...args], environment)).toBe(1)
  expect(environment.stderr).toContain(message)
  expect(environment.stdout).toBe('')
})

test('--help prints the usage', async () => {
  const environment = new FakeEnvironment()
  expect(await runCommand(['ensemble', '--help'], environment)).toBe(0)
  expect(environment.stdout).toMatch(/^Usage: tskeeper ensemble \[--servers N\]/)
})
