// The parts of the server package that command-line tools use without running a server.

export {
  isAnyAddress,
  type Member,
  type Membership,
  makeQuorumVerifier,
  membershipLines,
  parseMembershipText,
  SEQUENCE_MAX,
  type SnapshotSession,
  type SnapshotTarget,
  serverNames,
} from '@tskeeper/core'

import type { OwnPortOptions, OwnPortSources } from './security/tls/own-port.ts'

export { retainedHistory } from '@tskeeper/history/retention'
export { silentLogger } from '@tskeeper/protocol/basics'
export { type DataDirectories, locateDirectories } from '@tskeeper/storage/directory/data-directories'
export { LOCK_NAME } from '@tskeeper/storage/directory/directory-lock'
export { beginAwaitingLeader, setHistoryAside } from '@tskeeper/storage/directory/lineage-change'
export { HISTORY_SHARE, type PurgeOptions, purge, RETAINED_SNAPSHOTS_MIN } from '@tskeeper/storage/directory/purge'
export { SET_ASIDE } from '@tskeeper/storage/directory/set-aside-folder'
export { removeExpiredHistory, SET_ASIDE_RETAIN_DAYS } from '@tskeeper/storage/directory/set-aside-removal'
export { writeFileAtomically } from '@tskeeper/storage/disk/atomic-file'
export { parseFileZxid, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
export { runningHolder } from '@tskeeper/storage/disk/lock-holder'
export { NodeDisk } from '@tskeeper/storage/disk/node-disk'
export { createFile } from '@tskeeper/storage/disk/node-file-access'
export { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
export { ANY_ENTRY_LENGTH, LogCursor, LogCursor as TxnLogFileReader } from '@tskeeper/storage/log/log-cursor'
export { CorruptSnapshotError } from '@tskeeper/storage/snapshot/corrupt-snapshot-error'
export { loadSnapshot } from '@tskeeper/storage/snapshot/snapshot-reader'
export { parseSrvrAnswer, type SrvrAnswer, softwareName } from './admin/console/srvr-answer.ts'
export type { SecurityChecklist, SecurityItem } from './admin/http/commands/security-checklist.ts'
export { sharedLimits } from './config/shared-limits.ts'
export { BUILT_ON, COMPATIBLE_RELEASE, SERVER_VERSION } from './config/version.ts'
export { EXTRA_AUTHORITIES } from './runtime/node/default-authorities.ts'
export { directHandle, writeDirectly } from './runtime/node/direct-write.ts'
export { isUsedByConnection } from './runtime/node/listen-trouble.ts'
export { isSameDirectory } from './runtime/node/machine.ts'
export { generateDigest } from './security/auth/digest-provider.ts'
export { isKnownHash } from './security/auth/hash.ts'

/** Returns a function that checks a server's certificate chain (DER, leaf first) against a PEM trust store, by Java's rules. */
export async function loadServerTrust(store: string): Promise<(shown: readonly Uint8Array[], nowMs: number) => boolean> {
  const { CertificateTrust } = await import('./runtime/certificates/certificate-trust.ts')
  const { X509Certificate } = process.getBuiltinModule('node:crypto')
  const certificates = store.match(/-----BEGIN CERTIFICATE-----[^]+?-----END CERTIFICATE-----/g) ?? []
  return (shown, nowMs) =>
    new CertificateTrust(certificates, []).accepts(
      shown.map((certificate) => new X509Certificate(certificate)),
      'server',
      nowMs,
    )
}

/** Imports `security/tls/own-port.ts` on demand and calls it. */
export async function loadOwnPortOptions(sources: OwnPortSources): Promise<OwnPortOptions> {
  return (await import('./security/tls/own-port.ts')).ownPortOptions(sources)
}
export { findPackage, importPackage } from './runtime/node/node-packages.ts'
export { KERBEROS_MISSING, KERBEROS_PACKAGE } from './security/sasl/kerberos-package.ts'
export { EXPORTER_MISSING, EXPORTER_PACKAGE } from './telemetry/tracing/exporter-package.ts'
