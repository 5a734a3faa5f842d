import { BUILT_ON, COMPATIBLE_RELEASE, SERVER_VERSION } from '@tskeeper/server/internal/tools'
import type { Environment } from './environment.ts'

// Re-exported for dynamic imports, because importing `@tskeeper/server/internal/tools` dynamically would load all its exports.
export { BUILT_ON, COMPATIBLE_RELEASE, SERVER_VERSION }

/** The git commit, inlined by the bundler (`scripts/build/commit.ts`). Undefined in unbundled code. */
declare const BUILD_COMMIT: string | null

/**
 * `tskeeper version`. The commit comes last, so that scripts find the other fields at their usual positions. Monitoring tools
 * parse the output of `tskeeper server version` instead.
 */
export async function printVersion(args: readonly string[], environment: Environment): Promise<number> {
  const commit = typeof BUILD_COMMIT === 'string' ? BUILD_COMMIT : 'unknown: built without git'
  const fields = { version: SERVER_VERSION, follows: COMPATIBLE_RELEASE, node: process.version, commit }
  if (args.includes('--json')) environment.out(`${JSON.stringify(fields)}\n`)
  else
    environment.out(
      `tskeeper ${SERVER_VERSION} (follows Apache ZooKeeper ${COMPATIBLE_RELEASE}, Node ${process.version}) commit ${commit}\n`,
    )
  return 0
}
