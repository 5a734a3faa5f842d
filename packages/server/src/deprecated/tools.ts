/**
 * @deprecated `@tskeeper/server/tools` remains for existing programs, and gains no exports.
 * @packageDocumentation
 */

export {
  isAnyAddress,
  isArchive,
  isMembershipKey,
  type Member,
  type Membership,
  makeQuorumVerifier,
  membershipLines,
  parseMembershipText,
  parseReplacement,
  type Replacement,
  replacementPath,
  SEQUENCE_MAX,
  type SnapshotSession,
  type SnapshotTarget,
  serverNames,
} from '@tskeeper/core'
export { retainedHistory } from '@tskeeper/history/retention'
export { silentLogger } from '@tskeeper/protocol/basics'
export { type DataDirectories, locateDirectories } from '@tskeeper/storage/directory/data-directories'
export { LOCK_NAME } from '@tskeeper/storage/directory/directory-lock'
export { HISTORY_SHARE, type PurgeOptions, purge, RETAINED_SNAPSHOTS_MIN } from '@tskeeper/storage/directory/purge'
export { beginAwaitingLeader, setHistoryAside } from '@tskeeper/storage/directory/quarantine/history-switch'
export { SET_ASIDE } from '@tskeeper/storage/directory/quarantine/quarantine-folder'
export { removeExpiredHistory, SET_ASIDE_RETAIN_DAYS } from '@tskeeper/storage/directory/quarantine/quarantine-removal'
export { writeFileAtomically } from '@tskeeper/storage/disk/atomic-file'
export { parseFileZxid, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
export { runningHolder } from '@tskeeper/storage/disk/lock-holder'
export { NodeDisk } from '@tskeeper/storage/disk/node-disk'
export { createFile } from '@tskeeper/storage/disk/node-file-access'
export { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
export { ANY_ENTRY_LENGTH, LogCursor, LogCursor as TxnLogFileReader } from '@tskeeper/storage/log/log-cursor'
export { CorruptSnapshotError } from '@tskeeper/storage/snapshot/corrupt-snapshot-error'
export { loadSnapshot } from '@tskeeper/storage/snapshot/snapshot-reader'
export { quorumStatus } from '../admin/console/ensemble-status.ts'
export { parseSrvrAnswer, type SrvrAnswer, softwareName } from '../admin/console/srvr-parser.ts'
export type { SecurityChecklist, SecurityItem } from '../admin/http/commands/security-checklist.ts'
export { fingerprintOf, SyncJudge, type SyncReport } from '../admin/member-sync-status.ts'
export { AWAITS_RESTORE_TEXT } from '../admin/why-not-serving.ts'
export { portClashOf } from '../config/check-ensemble.ts'
export { sharedLimits } from '../config/ensemble-wide-limits.ts'
export { recordPath } from '../config/membership-fallback-file.ts'
export { BUILT_ON, COMPATIBLE_RELEASE, SERVER_VERSION } from '../config/version.ts'
export { EXTRA_AUTHORITIES } from '../runtime/node/default-ca-certificates.ts'
export { isUsedByConnection } from '../runtime/node/listen-errors.ts'
export { directHandle, writeDirectly } from '../runtime/node/native-socket-write.ts'
export { findPackage, importPackage } from '../runtime/node/node-packages.ts'
export { isSameDirectory } from '../runtime/node/system-info.ts'
export { generateDigest } from '../security/auth/digest-provider.ts'
export { isKnownHash } from '../security/auth/hash.ts'
export { LOOPBACK_REMEDY, whyOnLoopbackOnly } from '../security/loopback-check.ts'
export { isKerberosPackage, KERBEROS_MISSING, KERBEROS_PACKAGE } from '../security/sasl/kerberos-package.ts'
export { excludesTls13, opensslCiphers } from '../security/tls/cipher-suites.ts'
export type { AdminPlace } from '../status/server-view.ts'
export { EXPORTER_MISSING, EXPORTER_PACKAGE } from '../telemetry/tracing/exporter-package.ts'
export {
  loadOwnPortOptions,
  loadServerTrust,
  loadStoreAsPem,
  logStartWarnings,
  type Verification,
  verify,
  whyOwnNameIsRefused,
} from '../tools.ts'
