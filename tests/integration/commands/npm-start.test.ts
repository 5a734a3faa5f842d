import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { LOCK_NAME, runningHolder } from '@tskeeper/server/internal/tools'
import { expect, onTestFinished, test } from 'vitest'
import { freePortPair } from '../../support/server-process.ts'
import { isPosix } from '../../support/system.ts'
import { untilServing } from '../../support/waiting.ts'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

// npm gives the script to sh or cmd.exe, and passes signals on to that process only.
test('the script of npm start runs in the shell of this system, and gets its signals', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'tskeeper-start-'))
  const { start } = JSON.parse(readFileSync(`${ROOT}package.json`, 'utf8')).scripts
  const port = await freePortPair()
  const script = `${start.replaceAll(/\b(?:scripts|dist)\/\S+/g, (path: string) => `"${ROOT}${path}"`)} --port ${port}`
  // npm runs the script in the repository, where cmd.exe finds exec.cmd.
  const env = { ...process.env, PATH: ROOT + delimiter + process.env['PATH'] }
  const shell = spawn(script, { cwd, env, shell: true, stdio: 'ignore' })
  const exited = once(shell, 'exit')
  onTestFinished(async () => {
    const server = runningHolder(join(cwd, `data-${port}`, 'version-2', LOCK_NAME))
    if (server === null) shell.kill('SIGKILL')
    else process.kill(server, 'SIGKILL')
    await exited
    rmSync(cwd, { recursive: true, maxRetries: 10 })
  })
  await untilServing(port)
  expect(shell.exitCode).toBeNull()
  if (!isPosix) return
  shell.kill('SIGTERM')
  expect(await exited).toEqual([0, null])
})
