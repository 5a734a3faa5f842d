// Reads the ensemble's members from the main file, or from the dynamic file that it names. The servers write a new dynamic file
// at every reconfiguration, with the hexadecimal version as its suffix.

import { ConfigError, isMembershipKey, type Membership, parseMembership, participants } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io } from '@tskeeper/storage/disk/disk-job'
import { resolvePath } from '@tskeeper/storage/disk/file-names'
import { entryOfFileKey } from './config-table.ts'
import { type DuplicateKey, findDuplicateKeys, warnOfDuplicateKeys } from './duplicate-keys.ts'
import { decodeProperties, lastValueByKey, readPropertyLines } from './properties-file.ts'
import { shownValue } from './secret-redaction.ts'

/** The membership found in the configuration files. */
export interface ConfiguredMembership {
  readonly membership: Membership | null
  /**
   * A newer membership from `<config>.dynamic.next`, which was proposed but not known to be committed when the server stopped.
   */
  readonly lastSeen: Membership | null
  /** The repeated keys in the dynamic file. */
  readonly repeated: readonly DuplicateKey[]
}

export interface MembershipSources {
  readonly disk: Pick<Disk, 'exists' | 'readFile' | 'later'>
  readonly workingDirectory: string
  /** The path of the main file. */
  readonly configPath: string | null
  readonly fileProperties: ReadonlyMap<string, string>
  readonly dynamicConfigFile: string | null
  readonly isMultiAddressEnabled: boolean
  /** The setting `standaloneEnabled`. If it is true, a reconfiguration cannot reduce the ensemble to one voter. */
  readonly isStandaloneEnabled: boolean
  readonly logger: Logger
}

/** Reads the members; throws `ConfigError`. */
export function* readMembership(sources: MembershipSources): DiskJob<ConfiguredMembership> {
  // Hide stray text before parsing, because it may be a secret and the error message would quote it. The line is invalid either
  // way.
  const inline = [...sources.fileProperties]
    .filter(([key]) => isMembershipKey(key))
    .map(([key, value]) => [key, shownValue(entryOfFileKey(key), value)] as const)
  if (sources.dynamicConfigFile === null) {
    if (inline.length === 0) return { membership: null, lastSeen: null, repeated: [] }
    return { membership: parseMembership(new Map(inline), 0, sources.isMultiAddressEnabled), lastSeen: null, repeated: [] }
  }
  const misplaced = inline[0]
  if (misplaced !== undefined) {
    throw new ConfigError(
      `parameter: ${misplaced[0]} must be in a separate dynamic config file`,
      `move the line to ${sources.dynamicConfigFile}, or remove the line dynamicConfigFile`,
    )
  }
  const path = resolvePath(sources.workingDirectory, sources.dynamicConfigFile)
  const { membership, repeated } = yield* readDynamicFile(sources, path, false)
  rejectTruncatedFile(membership, path, sources.isStandaloneEnabled)
  warnOfDuplicateKeys(repeated, path, sources.logger)
  const nextPath = sources.configPath === null ? null : `${sources.configPath}.dynamic.next`
  const hasNext = nextPath !== null && (yield* io(sources.disk, 'exists', nextPath))
  const next = hasNext ? (yield* readDynamicFile(sources, nextPath, true)).membership : null
  // Ignore a stale proposal, which remains if the server stopped just before removing it.
  return { membership, lastSeen: next !== null && next.version > membership.version ? next : null, repeated }
}

/**
 * Rejects a dynamic file that looks truncated, for example by a full disk. The server would otherwise start standalone and
 * diverge from its ensemble.
 */
function rejectTruncatedFile(membership: Membership, path: string, isStandaloneEnabled: boolean): void {
  const { members, version } = membership
  const remedy = `${path} is empty or cut short: copy the file from another member, or copy the server.<id> lines from an older file in the same directory`
  if (members.size === 0) throw new ConfigError('the dynamic configuration names no server', remedy)
  if (isStandaloneEnabled && version > 0 && participants(membership).length === 1) {
    throw new ConfigError(
      'the dynamic configuration of an ensemble names one voting server only',
      `${remedy}. If this server is meant to be the only one, add standaloneEnabled=false`,
    )
  }
}

/** Whether the members form an ensemble. Throws `ConfigError` for an invalid list, and warns about a fragile one. */
export function validateIsEnsemble(membership: Membership | null, standaloneEnabled: boolean, logger: Logger): boolean {
  const voterCount = membership === null ? 0 : participants(membership).length
  const observerCount = membership === null ? 0 : membership.members.size - voterCount
  if (voterCount === 0) {
    if (!standaloneEnabled) {
      throw new ConfigError(
        'standaloneEnabled = false then number of participants should be >0',
        'add a line server.<id> for each server, or leave standaloneEnabled at true for a standalone server',
      )
    }
    if (observerCount > 0)
      throw new ConfigError('Observers w/o participants is an invalid configuration', 'observers need servers that vote')
    return false
  }
  if (voterCount === 1 && standaloneEnabled) {
    logger.error('Invalid configuration, only one server specified (ignoring)')
    if (observerCount > 0) {
      throw new ConfigError(
        'Observers w/o quorum is an invalid configuration',
        'observers need more than one voting server, or standaloneEnabled=false',
      )
    }
    return false
  }
  if (voterCount <= 2) logger.warn('No server failure will be tolerated. You need at least 3 servers.')
  else if (voterCount % 2 === 0) logger.warn('Non-optimal configuration, consider an odd number of servers.')
  return true
}

interface DynamicFile {
  readonly membership: Membership
  readonly repeated: readonly DuplicateKey[]
}

function* readDynamicFile(sources: MembershipSources, path: string, hasVersionInside: boolean): DiskJob<DynamicFile> {
  if (!(yield* io(sources.disk, 'exists', path)))
    throw new ConfigError(`Error processing ${path}`, 'the file is missing; dynamicConfigFile names it')
  const bytes = yield* io(sources.disk, 'readFile', path)
  // Treat a file of zeros, which a power failure can leave, as empty.
  const lines = bytes.every((byte) => byte === 0) ? [] : readPropertyLines(decodeProperties(bytes, path).text, path)
  const properties = lastValueByKey(lines)
  for (const key of properties.keys()) {
    if (isMembershipKey(key) || (hasVersionInside && key === 'version')) continue
    if (key === 'version') {
      throw new ConfigError(
        `dynamic file shouldn't have version inside`,
        'do not use a copy of a .next file, because that proposal may never have been committed. ' +
          `In any other file, remove the version line: the version belongs in the name of ${path}, as hexadecimal digits after the last dot`,
      )
    }
    throw new ConfigError(
      `Unrecognised parameter: ${key}`,
      `${path} may contain only server.<id>, group.<number> and weight.<id> lines`,
    )
  }
  const versionText = hasVersionInside ? (properties.get('version') ?? '0') : path.slice(path.lastIndexOf('.') + 1)
  const membership = parseMembership(properties, parseVersion(versionText), sources.isMultiAddressEnabled)
  return { membership, repeated: findDuplicateKeys(lines) }
}

/** Parses a hexadecimal version. Any other text means version 0. */
function parseVersion(text: string): number {
  const version = /^[0-9a-fA-F]+$/.test(text) ? Number.parseInt(text, 16) : 0
  return Number.isSafeInteger(version) ? version : 0
}
