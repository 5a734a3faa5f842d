import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const PROGRAM = fileURLToPath(new URL('../../../../dist/bundle/main.js', import.meta.url))

function digest(input: string, ...args: string[]): readonly [number | null, string] {
  const { status, stdout, stderr } = spawnSync(process.execPath, [PROGRAM, 'digest', ...args], { input, encoding: 'utf8' })
  return [status, stdout + stderr]
}

test('the digest equals the one from Apache’s DigestAuthenticationProvider', () => {
  expect(digest('test\n')).toEqual([0, 'super:D/InIHSb7yEEbrWz8b9l71RjZJU=\n'])
  expect(digest('pw', 'bob', '--algorithm', 'SHA-256')).toEqual([0, expect.stringMatching(/^bob:[\w+/]{43}=\n$/)])
})

test.each([
  [['super:test'], 'The user must be a name without a colon. The password is read from the terminal or from standard input'],
  [['a', 'b'], 'Expected one user, but got 2 words. The password is read from the terminal or from standard input'],
  [['--algorithm', 'ROT13'], '--algorithm must be a hash such as SHA1, SHA-256 or SHA-512, not ROT13'],
  [[], 'The password is empty'],
])('%j is refused', (args, message) => {
  expect(digest('\n', ...args)).toEqual([1, `${message}\n`])
})
