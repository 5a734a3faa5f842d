import { EXTRA_AUTHORITIES } from '@tskeeper/server/internal/tools'
import type { Environment } from '../command/environment.ts'

/**
 * The environment for a server process. NODE_EXTRA_CA_CERTS is renamed, so that its certificates load on demand, not at startup.
 * The user's own login and key are left out: a server does not need them, and would keep them for as long as it runs.
 */
export function serverEnvironment(variables: Environment['variables']): Environment['variables'] {
  const { NODE_EXTRA_CA_CERTS: path, TSKEEPER_AUTH: _login, TSKEEPER_CERT: _cert, TSKEEPER_KEY: _key, ...rest } = variables
  return path === undefined ? rest : { ...rest, [EXTRA_AUTHORITIES]: path }
}
