import { spawnSync } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { isPosix } from '../support/system.ts'
import { type Outcome, runShell } from '../tools/suites/shell.ts'

async function run(command: string, limitMs: number): Promise<{ outcome: Outcome; printed: string }> {
  const cwd = mkdtempSync(join(tmpdir(), 'tskeeper-shell-'))
  const output = openSync(join(cwd, 'output'), 'w')
  onTestFinished(() => {
    closeSync(output)
    rmSync(cwd, { recursive: true })
  })
  const outcome = await runShell(command, { cwd, env: process.env, output, limitMs })
  return { outcome, printed: readFileSync(join(cwd, 'output'), 'utf8') }
}

function isRunning(pid: number): boolean {
  // An orphan stays a zombie in a container whose first process does not collect it.
  return /^\s*[^Z\s]/.test(spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' }).stdout)
}

test.runIf(isPosix)('the exit code of a suite decides its outcome', async () => {
  expect(await run('echo done', 60_000)).toEqual({ outcome: 'passed', printed: 'done\n' })
  expect((await run('exit 3', 60_000)).outcome).toBe('failed')
})

test.runIf(isPosix)('a suite that hangs is ended with its processes, even if they ignore SIGTERM', async () => {
  const { outcome, printed } = await run("trap '' TERM; sleep 600 & echo $!; wait", 2000)
  expect(outcome).toBe('timed out')
  expect(printed).toMatch(/^\d+\n$/)
  await expect.poll(() => isRunning(Number(printed)), { timeout: 30_000 }).toBe(false)
})
