// Logs what a start would log about its settings, for `tskeeper doctor`. It runs the start's own checks, but opens no port and
// changes no file, because the server is usually running.

import { type Logger, messageOf } from '@tskeeper/protocol/basics'
import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import { lookForDataElsewhere } from '@tskeeper/storage/directory/data-elsewhere'
import { hasClientTls, type ServerConfig } from './config/server-config.ts'
import { logLevelOf, parseLaunchArguments, warnOfJavaAgents, warnOfJavaLogging } from './config/system-properties.ts'
import { outgoingTls, type TlsSettings } from './config/tls-settings.ts'
import { threadLauncherOf } from './connections/threads/io-threads.ts'
import { nodeRuntime } from './runtime/node/node-runtime.ts'
import { readAuthOptions } from './security/auth/auth-options.ts'
import { Authentication } from './security/auth/authentication.ts'
import { type CertificateUse, CertificateWatch } from './security/tls/certificate-watch.ts'
import { loadTlsOptions } from './security/tls/key-material.ts'
import { readOwnKeys } from './security/tls/open-network.ts'
import { SecurityMetrics } from './telemetry/metrics/server-metrics.ts'

/** Returns the errors of the checks that have failed. */
export async function logStartWarnings(
  config: ServerConfig,
  variables: Readonly<Record<string, string | undefined>>,
  logger: Logger,
): Promise<string[]> {
  const runtime = nodeRuntime()
  const metrics = new SecurityMetrics()
  const launch = parseLaunchArguments([], variables)
  const errors = new Set<string>()
  const attempt = <Result>(check: () => Result): Result | null => {
    try {
      return check()
    } catch (error) {
      const cause = error instanceof Error ? error.cause : undefined
      errors.add(messageOf(error) + (cause === undefined ? '' : ` (${messageOf(cause)})`))
      return null
    }
  }
  logLevelOf(launch, variables, (message) => logger.warn(message))
  warnOfJavaAgents(launch.agents, config, logger)
  warnOfJavaLogging(launch, variables, logger)
  if (config.ioThreads) await threadLauncherOf(config, runtime, logger)
  attempt(() => new Authentication(readAuthOptions(config), logger, metrics, null))
  const directories = locateDirectories(config.dataDir, config.dataLogDir)
  if (!config.isDistributed) attempt(() => lookForDataElsewhere({ disk: runtime.disk, directories, logger }))
  for (const [use, settings] of tlsUses(config)) {
    if (settings === null) continue
    const watch = new CertificateWatch({ use, settings, ...runtime, logger, metrics })
    const options = attempt(() => readOwnKeys(settings, { need: `TLS is on (${use})` }, runtime.disk))
    // The suites can be judged without the stores, which only the server's user may be able to read.
    const [keyStore, trustStore] = [
      { ...settings.keyStore, path: null },
      { ...settings.trustStore, path: null },
    ]
    watch.watch(options ?? loadTlsOptions({ ...settings, keyStore, trustStore, isRevocationChecked: false }, runtime.disk))
    watch.stop()
  }
  return [...errors]
}

function tlsUses(config: ServerConfig): [CertificateUse, TlsSettings | null][] {
  const { clientTls, peerTls, admin, metricsEndpoint } = config
  return [
    ['clients', hasClientTls(config) ? clientTls : null],
    ['servers', peerTls],
    ['servers_outgoing', peerTls?.outgoing == null ? null : outgoingTls(peerTls)],
    ['admin', admin.isEnabled ? admin.tls : null],
    ['metrics', metricsEndpoint.isEnabled ? (metricsEndpoint.secure?.tls ?? null) : null],
  ]
}
