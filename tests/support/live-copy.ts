// Copies the files of a server that runs in this process. Its calls in the thread pool go on during the copy.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** A file may be renamed during the copy, which then starts again. The server begins no further call meanwhile, so the attempts end. */
export function copyLiveDirectory(source: string, target: string, filter = (_path: string) => true): void {
  try {
    copy(source, target, filter)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || !existsSync(source)) throw error
    rmSync(target, { recursive: true })
    copyLiveDirectory(source, target, filter)
  }
}

/** `cpSync` would loop for ever on a file that is truncated while it is copied, such as the server's heartbeat file. */
function copy(source: string, target: string, filter: (path: string) => boolean): void {
  const stats = statSync(source)
  if (stats.isFile()) writeFileSync(target, readFileSync(source), { mode: stats.mode })
  if (!stats.isDirectory()) return
  mkdirSync(target, { recursive: true, mode: stats.mode })
  for (const name of readdirSync(source)) {
    if (filter(join(source, name))) copy(join(source, name), join(target, name), filter)
  }
}
