// The file `membership.json` in the data directory. It holds a reconfiguration until that can be written to the configuration files.

import { ConfigError, formatMembership, type Membership, parseMembershipText } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import { writeFileAtomicallyJob } from '@tskeeper/storage/disk/atomic-file'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { type DiskJob } from '@tskeeper/storage/disk/disk-job'

export interface MembershipFallbackRecord {
  /** The member list in the configuration files at the time of the reconfiguration. A different list there is an operator's later edit. */
  readonly inFiles: Membership
  readonly committed: Membership
  readonly proposed: Membership | null
}

export function recordPath(dataDir: string): string {
  return `${dataDir}/membership.json`
}

export function isSameMemberList(one: Membership, other: Membership): boolean {
  return formatMembership(one) === formatMembership(other)
}

/**
 * Whether the fallback file still overrides `listed`, the member list in the configuration files. False after an operator has edited that
 * list; an edit keeps or removes its version. The committed list, or an intermediate one, does not count as an edit, because a write that
 * failed halfway may have left it in the files.
 */
export function isMembershipRecordActive({ inFiles, committed }: MembershipFallbackRecord, listed: Membership): boolean {
  const isBetween = inFiles.version < listed.version && listed.version < committed.version
  return isBetween || isSameMemberList(listed, inFiles) || isSameMemberList(listed, committed)
}

export function writeMembershipRecord(
  disk: Disk,
  dataDir: string,
  { inFiles, committed, proposed }: MembershipFallbackRecord,
): DiskJob {
  const texts = {
    inFiles: formatMembership(inFiles),
    committed: formatMembership(committed),
    proposed: proposed === null ? null : formatMembership(proposed),
  }
  return writeFileAtomicallyJob(disk, recordPath(dataDir), Buffer.from(JSON.stringify(texts, null, 2)))
}

/** Throws `ConfigError` for a corrupt file: a member that ignored it could count the wrong quorum. */
export function readMembershipRecord(disk: Pick<Disk, 'exists' | 'readFile'>, dataDir: string): MembershipFallbackRecord | null {
  const path = recordPath(dataDir)
  if (!disk.exists(path)) return null
  const text = Buffer.from(disk.readFile(path)).toString()
  try {
    const { inFiles, committed, proposed } = JSON.parse(text) as { inFiles: string; committed: string; proposed: string | null }
    return {
      inFiles: parseMembershipText(inFiles, true),
      committed: parseMembershipText(committed, true),
      proposed: proposed === null ? null : parseMembershipText(proposed, true),
    }
  } catch {
    throw new ConfigError(`${path} is corrupt`, 'write the present members into the configuration, then remove this file')
  }
}

/** The reconfiguration that is missing from the configuration files, unless an operator has since edited their member list. */
export function activeMembershipRecord(
  listed: Membership | null,
  dataDir: string,
  disk: Disk,
  logger: Logger,
): MembershipFallbackRecord | null {
  if (listed === null) return null
  const record = readMembershipRecord(disk, dataDir)
  if (record === null) return null
  if (isMembershipRecordActive(record, listed)) {
    logger.warn(`The members are read from ${recordPath(dataDir)}, because the configuration could not be written`)
    return record
  }
  logger.warn(`${recordPath(dataDir)} is ignored, because the members in the configuration have been edited since`)
  return null
}
