/**
 * @deprecated `@tskeeper/server/backup` remains for existing programs, and gains no exports.
 * @packageDocumentation
 */

export { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
export {
  type Backup,
  type BackupOrigin,
  CorruptSnapshotError,
  HistoryError,
  isDirectory,
  missingAclText,
  openBackup,
  ownLogDirectory,
  SKIPPED_EPOCHS,
  StartupError,
  skippedEpochsProblem,
  UnusableSnapshotError,
} from '../offline/backup-reader.ts'
