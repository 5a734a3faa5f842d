// An `AccessControl` without a running server, over a database that the test fills.

import type { Database } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '../../../src/config/server-config.ts'
import { AccessControl } from '../../../src/security/auth/access-control.ts'
import { readAuthOptions } from '../../../src/security/auth/auth-options.ts'
import { Authentication } from '../../../src/security/auth/authentication.ts'
import { ServerMetrics } from '../../../src/telemetry/metrics/server-metrics.ts'
import { load } from '../../config/config-fixtures.ts'

export function accessControlOf(
  database: Database | (() => Database),
  config: ServerConfig = load('dataDir=/var/lib/zk\nclientPort=2181').config,
  isUnloaded = (): boolean => false,
): AccessControl {
  const authentication = new Authentication(readAuthOptions(config), silentLogger, new ServerMetrics().security, null)
  return new AccessControl(config, authentication, typeof database === 'function' ? database : () => database, isUnloaded)
}
