// Vitest's global setup for the projects that run the tests of the recipes against Apache's server. It starts Debian's release,
// or the one that the project names in TSKEEPER_TEST_RELEASE.

import type { TestProject } from 'vitest/node'
import { fetchApacheRelease } from '../compat/apache-release.ts'
import { removeServerDirectory, type ServerProcess, startServer } from './server-process.ts'

const CONFIG = { tickTime: 200, maxSessionTimeout: 60_000, extendedTypesEnabled: 'true', forceSync: 'no' }
/**
 * The tests share this server for minutes, so its usual sweep of empty containers would hit a random one. Tests of that sweep start
 * their own servers.
 */
const NO_SWEEP = { 'znode.container.checkIntervalMs': String(24 * 3_600_000) }

export default async function setup({ config: { env } }: TestProject): Promise<() => Promise<void>> {
  const line = env['TSKEEPER_TEST_RELEASE']
  const isOld = line === '3.4' || line === '3.5'
  const server = await (isOld
    ? startOldServer(line)
    : startServer({ target: 'apache', config: CONFIG, systemProperties: NO_SWEEP }))
  env['TSKEEPER_TEST_SERVER'] = `127.0.0.1:${server.port}`
  return async () => {
    await server.kill()
    removeServerDirectory(server.directory)
  }
}

function startOldServer(line: '3.4' | '3.5'): Promise<ServerProcess> {
  const release = fetchApacheRelease(line)
  if ('problem' in release) throw new Error(`release ${line} of Apache's server is not available: ${release.problem}`)
  console.log(`Apache's server of release ${release.version}`)
  process.env['APACHE_CLASS_PATH'] = release.classPath
  return startServer({ target: 'apache', systemProperties: NO_SWEEP })
}
