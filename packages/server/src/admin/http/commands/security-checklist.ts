// Checks this server against docs/operating/security.md, for `tskeeper doctor --security`. The result names no user, and no node that a
// client has made.

import { type DiskJob } from '@tskeeper/storage/disk/disk-job'
import { mayHoldSecret } from '../../../config/secret-redaction.ts'
import { hasSuperUser, type ServerConfig } from '../../../config/server-config.ts'
import { isRunningAsRoot, isWorldReadable } from '../../../runtime/node/system-info.ts'
import { exposedBackupCommands, readAuthOptions } from '../../../security/auth/auth-options.ts'
import { isLoopback } from '../../../security/auth/ip-provider.ts'
import type { ServerView } from '../../../status/server-view.ts'

/** For each checklist item, the settings, paths or addresses that still need attention. Empty if the item passes. */
export type SecurityChecklist = Readonly<Record<SecurityItem, readonly string[]>>

export type SecurityItem =
  | 'restore without login'
  | 'skipACL'
  | 'root'
  | 'quotas'
  | 'four-letter words'
  | 'user'
  | 'data directories'
  | 'files with secrets'
  | 'admin address'
  | 'administrator'
  | 'anonymous clients'
  | 'TLS for clients'
  | 'links between members'
  | 'HTTPS'
  | 'connection limits'
  | 'hard quotas'
  | 'request size'
  | 'audit log'

/** Read-only words that reveal nothing about clients, sessions or paths. */
const HARMLESS_WORDS: ReadonlySet<string> = new Set(['srvr', 'ruok', 'isro'])
const USUAL_REQUEST_BYTES_MAX = 1024 * 1024

export function* securityChecklist(config: ServerConfig, view: ServerView): DiskJob<SecurityChecklist> {
  const { admin, clientTls, peerTls, sasl } = config
  const { isRootAdministered, changeable } = view.openSystemNodes()
  const isQuota = (path: string): boolean => path === '/zookeeper/quota'
  const isAdminRemote = admin.isEnabled && !isLoopback(admin.address)
  // The schemes `ip` and `digest` keep nobody out: every caller has an `ip` identity, and `digest` accepts any name and password.
  const schemes = readAuthOptions(config).mandatorySchemes
  const needsCertificate = config.clientPort === null && clientTls.clientCertificate === 'need'
  const admitsAnonymous = !needsCertificate && (schemes.length === 0 || schemes.includes('ip') || schemes.includes('digest'))
  const freeCommands = isRootAdministered || config.skipAcl ? exposedBackupCommands(config) : []
  const isTlsRequired = peerTls?.isSpoken === true && !peerTls.isPortUnified
  const areLinksClosed = (isTlsRequired && peerTls.clientCertificate === 'need') || sasl.quorum?.serverRequires === true
  return {
    'restore without login': freeCommands.map((command) => `${command} on ${admin.address}`),
    skipACL: when(config.skipAcl, 'skipACL=yes'),
    root: changeable.filter((path) => !isQuota(path)),
    quotas: changeable.filter(isQuota),
    'four-letter words': config.fourLetterWordWhitelist.filter(
      (word) => /^(\*|[a-z]{4})$/.test(word) && !HARMLESS_WORDS.has(word),
    ),
    user: when(isRunningAsRoot(), 'root'),
    'data directories': yield* worldReadable(new Set([config.dataDir, config.dataLogDir]), '/version-2'),
    'files with secrets': yield* worldReadable(secretFiles(config)),
    'admin address': when(isAdminRemote, `admin.serverAddress=${admin.address}`),
    administrator: when(!hasSuperUser(config), 'no super user'),
    'anonymous clients': when(admitsAnonymous, 'no SASL login or certificate required'),
    'TLS for clients': when(config.clientPort !== null && !isLoopback(config.clientPortAddress), `port ${view.clientPort}`),
    'links between members': when(
      config.isDistributed && !areLinksClosed,
      isTlsRequired ? `TLS with ssl.quorum.clientAuth=${peerTls.clientCertificate}` : 'neither TLS nor a login required',
    ),
    HTTPS: when(isAdminRemote && admin.tls?.isPlainAccepted !== false, 'plain HTTP'),
    'connection limits': [...when(config.maxClientCnxns <= 0, 'maxClientCnxns'), ...when(config.maxCnxns <= 0, 'maxCnxns')],
    'hard quotas': when(!config.enforceQuota, 'enforceQuota=false'),
    'request size': when(config.juteMaxBuffer > USUAL_REQUEST_BYTES_MAX, `jute.maxbuffer=${config.juteMaxBuffer}`),
    'audit log': when(!config.isAuditEnabled, 'audit.enable=false'),
  }
}

function secretFiles({
  configPath,
  fileProperties,
  sasl,
  clientTls,
  peerTls,
  admin,
  isAuditEnabled,
  logDirectory,
}: ServerConfig): string[] {
  const hasSecret = [...fileProperties].some(([key, value]) => mayHoldSecret({ key, value }))
  const paths = [
    ...(hasSecret && configPath !== null ? [configPath, `${configPath}.bak`] : []),
    sasl.loginFile,
    ...[clientTls, peerTls, admin.tls]
      .flatMap((tls) => [tls?.keyStore, tls?.outgoing?.keyStore])
      .flatMap((store) => (store === undefined ? [] : [store.path, store.passwordPath])),
    isAuditEnabled ? `${logDirectory}/zookeeper_audit.log` : null,
  ]
  return [...new Set(paths.filter((path) => path !== null))]
}

function when(isOpen: boolean, subject: string): string[] {
  return isOpen ? [subject] : []
}

function* worldReadable(paths: Iterable<string>, suffix = ''): DiskJob<string[]> {
  const found: string[] = []
  for (const path of paths) if (yield* isWorldReadable(path + suffix)) found.push(path)
  return found
}
