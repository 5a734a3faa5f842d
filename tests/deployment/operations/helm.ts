// Renders the chart with Helm, without a cluster.

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const REPOSITORY: string = fileURLToPath(new URL('../../..', import.meta.url))
const CHART = 'conf/kubernetes/tskeeper'

export interface Rendered {
  readonly exitCode: number | null
  readonly manifests: string
  /** Helm's error message, if rendering fails. */
  readonly error: string
}

/** `words` are the arguments for `helm template`, such as `--set replicas=5`. */
export function renderChart(...words: string[]): Rendered {
  const args = ['template', 'tskeeper', CHART, '--namespace', 'default', ...words]
  const { status, stdout, stderr, error } = spawnSync('helm', args, { cwd: REPOSITORY, encoding: 'utf8' })
  if (error !== undefined)
    throw new Error('there is no helm on the PATH: docs/internals/checks.md says how to get it', { cause: error })
  return { exitCode: status, manifests: stdout, error: stderr }
}
