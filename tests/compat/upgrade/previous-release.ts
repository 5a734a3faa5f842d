// Builds the previous release from the Git history. If `TSKEEPER_RELEASES` names a directory, the build is cached there.

import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

export const REPOSITORY = fileURLToPath(new URL('../../..', import.meta.url))

export const PREVIOUS = { version: '0.11.0', commit: '9fdd9cbd39e17e8977b9bdc431e1827a03e24683' } as const

/** The built checkout of the previous release. The first call builds it. */
export function previousCheckout(): string {
  const { version, commit } = PREVIOUS
  const cwd = resolve(process.env['TSKEEPER_RELEASES'] ?? '', version)
  const marker = join(cwd, '.built')
  if (existsSync(marker)) return cwd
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

/** Vitest's global setup: all test files share one build. */
export function setup(): () => void {
  const isKept = process.env['TSKEEPER_RELEASES'] !== undefined
  const directory = (process.env['TSKEEPER_RELEASES'] ??= mkdtempSync(join(tmpdir(), 'tskeeper-releases-')))
  return () => {
    if (!isKept) rmSync(directory, { recursive: true, force: true })
  }
}
