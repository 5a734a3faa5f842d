import { expect, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { hasColours, runShell } from '../../src/shell/shell-command.ts'

test.each([
  [{ TERM: 'xterm-256color' }, true],
  [{ TERM: 'xterm', NO_COLOR: '' }, true],
  [{ TERM: 'xterm', NO_COLOR: '1' }, false],
  [{ TERM: 'dumb' }, false],
])('in the environment %j, colours are used: %s', (variables, expected) => {
  expect(hasColours(variables)).toBe(expected)
})

test('a connect string without a server is refused before connecting', async () => {
  const environment = new FakeEnvironment({})
  expect(await runShell(['-server', '/app', 'ls', '/'], environment)).toBe(1)
  expect(environment.stderr).toContain('it names no server')
})
