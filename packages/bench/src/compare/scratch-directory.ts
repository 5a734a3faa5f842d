import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { killProcessesOnExit } from '@tskeeper/harness/logged-process'

/** A directory for servers. When this process ends, also by a signal, the servers are killed and the directory is removed. */
export function createScratchDirectory(name: string): string {
  const directory = mkdtempSync(join(tmpdir(), `${name}-`))
  killProcessesOnExit()
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))
  return directory
}
