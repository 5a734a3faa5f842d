// Copies files of the checkout into a release. A checkout may also hold its user's configuration and passwords, which must stay out.

import { execFileSync } from 'node:child_process'
import { cpSync, existsSync } from 'node:fs'
import { join, resolve } from 'node:path'

/** Copies `paths`, relative to `source`. Of the files that git does not track, it copies only the build's folder `dist`. */
export function copyPublished(source: string, paths: readonly string[], target: string): void {
  const untracked = new Set(untrackedIn(source).map((path) => resolve(source, path)))
  for (const path of paths) {
    const isBuilt = path === 'dist' || path.startsWith('dist/')
    const filter = (file: string): boolean => isBuilt || !untracked.has(resolve(file))
    cpSync(join(source, path), join(target, path), { recursive: true, filter })
  }
}

/** The files and whole folders that git does not track, including the ignored ones. */
function untrackedIn(directory: string): string[] {
  // The image is built from a copy without the repository.
  if (!existsSync(join(directory, '.git'))) return ['conf/zoo.cfg']
  const listing = execFileSync('git', ['ls-files', '--others', '--directory', '-z'], { cwd: directory, encoding: 'utf8' })
  return listing.split('\0').filter((path) => path !== '')
}
