// The commit that a build contains, for `tskeeper version`.

import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** `git archive` writes the commit here (see .gitattributes). npm installs from GitHub through such an archive. */
const ARCHIVED = '$Format:%H$'

/** The replacements for a bundler's option `define`. `TSKEEPER_COMMIT` names the commit of sources that were copied without git. */
export function commitDefinition(root: string = ROOT, environment: NodeJS.ProcessEnv = process.env): Record<string, string> {
  const commit = [ARCHIVED, checkedOut(root), environment['TSKEEPER_COMMIT']].find((text) => /^[0-9a-f]{7,64}$/.test(text ?? ''))
  return { BUILD_COMMIT: JSON.stringify(commit ?? null) }
}

function checkedOut(root: string): string | undefined {
  // Without its own repository, git would answer for the project in which tskeeper is installed.
  const repository = join(root, '.git')
  if (!existsSync(repository)) return undefined
  return spawnSync('git', ['--git-dir', repository, 'rev-parse', 'HEAD'], { encoding: 'utf8' }).stdout?.trim()
}
