import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { killAllGroups } from './process-group.ts'

/** A directory for servers. When this process ends, also by a signal, the servers are killed and the directory is removed. */
export function scratchDirectory(name: string): string {
  const directory = mkdtempSync(join(tmpdir(), `${name}-`))
  process.once('exit', () => {
    killAllGroups()
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  })
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130))
  return directory
}
