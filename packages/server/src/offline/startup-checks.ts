// Logs the startup warnings about the settings, for `doctor` and `verify`. It runs the real startup checks, but opens no port and
// changes no file, because the server is usually running.

import { dirname } from 'node:path'
import { type Logger, messageOf, silentLogger } from '@tskeeper/protocol/basics'
import { locateDirectories, openDirectories } from '@tskeeper/storage/directory/data-directories'
import { checkLogLocation } from '@tskeeper/storage/directory/log-location'
import { checkForMisplacedData } from '@tskeeper/storage/directory/misplaced-data'
import { errorCodeOf } from '@tskeeper/storage/disk/disk'
import { OverlayDisk } from '@tskeeper/storage/disk/overlay-disk'
import { listenersConflict } from '../config/client-addresses.ts'
import { checkDataLocation } from '../config/data-location.ts'
import { listeningPorts } from '../config/listening-ports.ts'
import { localMember } from '../config/local-member.ts'
import { checkMemberPassword } from '../config/member-password.ts'
import { hasClientTls, type ServerConfig } from '../config/server-config.ts'
import { logLevelOf, parseLaunchArguments, warnOfJavaAgents, warnOfJavaLogging } from '../config/system-properties.ts'
import { outgoingTls, type TlsSettings } from '../config/tls-settings.ts'
import { threadLauncherOf } from '../connections/threads/io-threads.ts'
import { isNonLocalAddress } from '../runtime/node/listen-errors.ts'
import { nodeRuntime } from '../runtime/node/node-runtime.ts'
import { requireWritable } from '../runtime/node/system-info.ts'
import type { Runtime } from '../runtime/runtime.ts'
import { readAuthOptions } from '../security/auth/auth-options.ts'
import { Authentication } from '../security/auth/authentication.ts'
import { lookUp } from '../security/loopback-check.ts'
import { startSaslIfConfigured, whyClientSaslUnavailable } from '../security/sasl/start-sasl.ts'
import { CertificateExpiryMonitor, type CertificateUse } from '../security/tls/certificate-expiry-monitor.ts'
import { loadTlsOptions } from '../security/tls/key-material.ts'
import { openSecureNetwork } from '../security/tls/tls-network-setup.ts'
import { checkTrustStores, withoutPublicAuthorities } from '../security/tls/trust-store-check.ts'
import { SecurityMetrics } from '../telemetry/metrics/server-metrics.ts'

/** Returns the errors of the checks that have failed. */
export async function logStartWarnings(
  config: ServerConfig,
  variables: Readonly<Record<string, string | undefined>>,
  logger: Logger,
): Promise<string[]> {
  const runtime = nodeRuntime()
  const launch = parseLaunchArguments([], variables)
  logLevelOf(launch, variables, (message) => logger.warn(message))
  warnOfJavaAgents(launch.agents, config, logger)
  warnOfJavaLogging(launch, variables, logger)
  if (config.ioThreads) await threadLauncherOf(config, runtime, logger)
  const directories = locateDirectories(config.dataDir, config.dataLogDir)
  return errorsOf([
    () => checkAuthentication(config, logger),
    () => (config.isDistributed ? localMember(config) : checkForMisplacedData({ disk: runtime.disk, directories, logger })),
    () => {
      checkTrustStores(config)
      if (hasClientTls(config)) withoutPublicAuthorities(config.clientTls, logger)
    },
    ...tlsChecks(config, runtime, logger),
  ])
}

export type EnvironmentErrors = Record<'sasl' | 'directories' | 'ports', string[]>

/** Errors that depend on the environment. The server may not hit them if its flags, working directory, mounts or network differ. */
export async function environmentErrors(config: ServerConfig, logger: Logger): Promise<EnvironmentErrors> {
  const runtime = nodeRuntime()
  return {
    sasl: await errorsOf([() => checkSasl(config, runtime, logger)]),
    directories: await errorsOf([
      () => checkDataLocation(config, runtime.disk),
      () => checkDirectories(config, runtime),
      () => checkMemberPassword(config, runtime.disk, logger),
    ]),
    ports: await errorsOf([() => checkPorts(config)]),
  }
}

export function checkAuthentication(config: ServerConfig, logger: Logger): void {
  void new Authentication(readAuthOptions(config), logger, new SecurityMetrics(), null)
}

/** The errors of the JAAS file, keytabs and key stores. */
export function credentialErrors(config: ServerConfig, logger: Logger): Promise<string[]> {
  const runtime = nodeRuntime()
  return errorsOf([() => checkSasl(config, runtime, logger), ...tlsChecks(config, runtime, logger)])
}

function tlsChecks(config: ServerConfig, runtime: Runtime, logger: Logger): (() => unknown)[] {
  return tlsUses(config).flatMap(([use, settings]) => (settings ? () => checkTls(use, settings, runtime, logger) : []))
}

async function errorsOf(checks: readonly (() => unknown)[]): Promise<string[]> {
  const errors = new Set<string>()
  for (const check of checks) {
    try {
      await check()
    } catch (error) {
      const cause = error instanceof Error ? error.cause : undefined
      errors.add(
        messageOf(error) + (cause === undefined || messageOf(error).includes(messageOf(cause)) ? '' : ` (${messageOf(cause)})`),
      )
    }
  }
  return [...errors]
}

async function checkSasl(config: ServerConfig, runtime: Runtime, logger: Logger): Promise<void> {
  try {
    if (config.sasl.loginFile !== null) runtime.disk.size(config.sasl.loginFile)
  } catch (error) {
    // The startup check would report a file as missing if this user may not enter its directory.
    if (errorCodeOf(error) === 'EACCES') throw error
  }
  // The JAAS file's warnings are reported with those of the configuration file.
  const sasl = await startSaslIfConfigured(config, { runtime, logger: silentLogger })
  sasl?.close()
  const lockout = whyClientSaslUnavailable(config, sasl)
  if (lockout !== null) throw new Error(lockout)
  if (!sasl?.clients && [...config.authProviders.values()].some((name) => name.endsWith('.SASLAuthenticationProvider')))
    logger.warn(`SASLAuthenticationProvider logs in no client without a JAAS file with the section ${config.sasl.serverSection}`)
}

async function checkTls(use: CertificateUse, settings: TlsSettings, runtime: Runtime, logger: Logger): Promise<void> {
  const watch = new CertificateExpiryMonitor({ use, settings, ...runtime, logger, metrics: new SecurityMetrics() })
  const purpose = { name: `TLS (${use})`, need: `TLS is on (${use})`, settings: settings.keyStore.key.replace('keyStore', '*') }
  try {
    watch.watch((await openSecureNetwork(settings, purpose, runtime, { begin: () => false, end: () => {} })).options)
  } catch (error) {
    // The cipher suites can be checked without the key and trust stores, which may be readable only by the server's user.
    const stores = { keyStore: { ...settings.keyStore, path: null }, trustStore: { ...settings.trustStore, path: null } }
    watch.watch(loadTlsOptions({ ...settings, ...stores, isRevocationChecked: false }, runtime.disk))
    throw error
  } finally {
    watch.stop()
  }
}

function checkDirectories(config: ServerConfig, { disk, random }: Runtime): void {
  const { dataDir, dataLogDir, isDistributed } = config
  const directories = locateDirectories(dataDir, dataLogDir)
  const paths = [directories.snapshotDirectory, directories.logDirectory]
  // Check permissions on the real disk first, because the overlay disk used below accepts every write.
  for (let path of paths) {
    while (!disk.exists(path) && path !== dirname(path)) path = dirname(path)
    disk.list(path)
    try {
      requireWritable(path)
    } catch (cause) {
      throw new Error(`The server must write to ${path}`, { cause })
    }
  }
  const trial = { disk: new OverlayDisk(disk), logger: silentLogger }
  openDirectories({ ...trial, dataDir, dataLogDir, isAutocreateAllowed: config.dataDirAutocreate })
  checkLogLocation({ ...trial, directories, isDistributed, random })
  if (isDistributed || config.dbAutocreate || directories.initializeFiles.some((path) => disk.exists(path))) return
  if (!paths.some((path) => trial.disk.list(path).some((name) => /^(log|snapshot)\./.test(name))))
    throw new Error(`There is no data in ${dataDir}, and zookeeper.db.autocreate=false`)
}

/** Finds, without binding the ports, the errors that binding them would cause at startup. */
async function checkPorts(config: ServerConfig): Promise<void> {
  const ports = listeningPorts(config)
  for (const configured of ports) {
    const { setting, host, port } = configured
    const other = ports.find((each) => each !== configured && listenersConflict(each, configured))
    const isPeer = setting.startsWith('server.')
    if (other && !isPeer) throw new Error(`${setting} and ${other.setting} are both ${port}: each needs a port of its own`)
    const isOptional = isPeer ? config.quorum.isMultiAddressEnabled : setting === 'admin.serverPort' && !config.admin.isNeeded
    if (host === '' || isOptional) continue
    const addresses = await lookUp(host)
    // A member's own name may resolve only after its start, as in Kubernetes.
    if (addresses.every(isNonLocalAddress) && (addresses.length > 0 || !isPeer))
      throw new Error(`${setting} cannot listen on ${host}, which is not an address of this machine`)
  }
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
