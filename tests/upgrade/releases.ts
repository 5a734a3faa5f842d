// Builds the earlier releases from the Git history, each when a test first needs it. If `TSKEEPER_RELEASES` names a directory, the
// builds are cached there.

import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

export const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url))

/** The newest comes first. `reports` is the version that the release's servers report. */
export const RELEASES = [
  { version: '0.8.0', reports: '0.8.0', commit: '90bdf65ceed4c3e84d3e1939f3f91b32ee185463' },
  { version: '0.7.0', reports: '0.7.0', commit: 'fa9aef20a7fcd6a1a9b528b7d0086e6ec9238ccc' },
  { version: '0.6.0', reports: '0.6.0', commit: '588a4778ce9b7faac4bda65378df610f8755e611' },
  { version: '0.5.0', reports: '0.5.0', commit: '3e6a64bbbe30351bf343375fbbf761309474c825' },
  { version: '0.4.0', reports: '0.4.0', commit: '2da8a673dbc0246a0682277f6aaf109c18abcce4' },
  { version: '0.3.0', reports: '0.3.0', commit: '333b060280c786d036f92accc478f827b81bd1b1' },
  { version: '0.2.0', reports: '0.1.0', commit: '327d08fd74f17106b43fb6971182bc321ddf3980' },
  { version: '0.1.0', reports: '0.1.0', commit: 'ee5da41acb3ee9d3b2f159be9980692e44490051' },
] as const

/** `TSKEEPER_SHORT=1` selects the short form of the suite, which has every kind of check but leaves out repetitions. */
export const IS_SHORT: boolean = process.env['TSKEEPER_SHORT'] === '1'

export type Release = (typeof RELEASES)[number]
export type Version = Release['version']

export const RELEASES_WITH_CHART: readonly Release[] = RELEASES.filter(({ version }) => version !== '0.1.0')

/** The built checkout of a release. */
export function checkoutOf(version: Version): string {
  const cwd = resolve(process.env['TSKEEPER_RELEASES'] ?? '', version)
  const marker = join(cwd, '.built')
  if (existsSync(marker)) return cwd
  const { commit } = RELEASES.find((release) => release.version === version) as Release
  mkdirSync(cwd, { recursive: true })
  const archive = join(cwd, 'sources.tar')
  try {
    execFileSync('git', ['archive', '--output', archive, commit], { cwd: REPOSITORY })
  } catch (error) {
    throw new Error(`git has no release ${version} (${commit}). In a shallow clone, run git fetch --unshallow`, { cause: error })
  }
  execFileSync('tar', ['-xf', archive], { cwd })
  execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--prefer-offline'], { cwd, stdio: 'inherit' })
  execFileSync('npm', ['run', 'build'], { cwd, stdio: 'inherit' })
  writeFileSync(marker, '')
  return cwd
}

export type Libraries = typeof import('@tskeeper/client') & typeof import('@tskeeper/recipes')

/** The client and the recipes of a built checkout. */
export function librariesOf(checkout: string): Libraries {
  const load = createRequire(join(checkout, 'package.json'))
  return { ...load('tskeeper/client'), ...load('tskeeper/recipes') }
}

/** Vitest's global setup: all test files share one directory of builds. */
export function setup(): () => void {
  const isKept = process.env['TSKEEPER_RELEASES'] !== undefined
  const directory = (process.env['TSKEEPER_RELEASES'] ??= mkdtempSync(join(tmpdir(), 'tskeeper-releases-')))
  return () => {
    if (!isKept) rmSync(directory, { recursive: true, force: true })
  }
}
