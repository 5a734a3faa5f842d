import assert from 'node:assert/strict'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runProgram } from '../compat/external-program.ts'

const TSKEEPER = fileURLToPath(new URL('../../bin/tskeeper', import.meta.url))

/** Fails if `tskeeper verify` has a finding in the folder of a test's server, which may be running. */
export async function assertVerified(serverDirectory: string, expected = /^digests +[1-9][\d,]* compared/m): Promise<void> {
  const { code, stdout, stderr } = await runProgram({
    command: TSKEEPER,
    arguments: ['verify', join(serverDirectory, 'data')],
    timeoutMs: 120_000,
  })
  assert.equal(code, 0, stdout + stderr)
  assert.match(stdout, expected)
}
