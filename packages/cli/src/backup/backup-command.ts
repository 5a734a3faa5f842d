// `tskeeper backup`: downloads a snapshot from a member that is up to date, and checks it as `restore` would.

import { createReadStream, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { counterOf, hexText, messageOf } from '@tskeeper/protocol/basics'
import {
  type Backup,
  CorruptSnapshotError,
  missingAclText,
  openBackup,
  UnusableSnapshotError,
} from '@tskeeper/server/internal/offline/backup-reader'
import { CommandError } from '../command/command-error.ts'
import { helpText, readCommandLine } from '../command/command-line.ts'
import { type Environment, withTextOnStderr } from '../command/environment.ts'
import { isUnreadable } from '../command/replace-file.ts'
import { readAdminResponse, streamAdminCommand, withTransferProgress } from '../connect/admin-client.ts'
import { Connector } from '../connect/connector.ts'
import { connectTargetOf, ENSEMBLE_CONNECT_OPTIONS, PERMISSION_ADVICE } from '../connect/options.ts'
import { digestMismatchText } from '../survey/digest-comparison.ts'
import { capitalize, notServingReason } from '../survey/ensemble-info.ts'
import {
  countsTowardQuorum,
  type EnsembleMemberStatus,
  type EnsembleStatus,
  measureEnsembleStatus,
} from '../survey/ensemble-status.ts'
import { adminUnavailableReason, findEnsemble } from '../survey/find-ensemble.ts'
import { pluralize } from '../text/pluralize.ts'
import {
  backupPath,
  backupsBefore,
  exemptFromRotation,
  LocalDiskError,
  removeAbandonedBackups,
  rotateBackups,
  writeBackup,
} from './backup-files.ts'
import { hasAppendedBackup } from './backup-input.ts'
import { makeWorkDirectory } from './work-directory.ts'

/** The timeout for the start of the response. It is long, because the member first writes the whole snapshot. */
const SNAPSHOT_TIMEOUT_MS = 600_000
const SILENCE_TIMEOUT_MS = 60_000
/** The `nodeCount` of a tree with only the built-in nodes. */
const EMPTY_NODE_COUNT = 5
const COPY_ADVICE =
  "Without a quorum, copy the files in each member's version-2 directory instead, in this order: diskRecord, snapshot.*, and log.* (from " +
  'its dataLogDir, if it has one). The server may keep running. Check each copy with tskeeper verify.'

const SYNTAX = {
  command: 'tskeeper backup',
  operands: 'FILE|DIRECTORY|- [HOST:PORT]',
  description:
    'Takes a backup from a member that is up to date, verifies it by reading it back, and only then gives it its final name. ' +
    'In a directory, the name is backup-TIME.snap. A failed backup changes no file. ' +
    'If the data was lost or restored since FILE was written, its old content is kept under another name. ' +
    'With -, the backup is checked in a temporary file and then written to stdout, and all text goes to stderr.\n' +
    'It needs the super user, or all permissions on the node / and the right to read every node with its password hashes. Restore it with tskeeper restore.',
  options: {
    keep: { value: 'COUNT', help: "afterwards remove the directory's older backups, so that this many remain" },
    json: { help: 'print the result as JSON' },
    ...ENSEMBLE_CONNECT_OPTIONS,
  },
} as const

export async function runBackup(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const { keep, json: isJson } = given.values
  const [typed, ...addresses] = given.positionals
  if (typed === undefined || /^[\w.-]+:\d+$/.test(typed)) throw new CommandError(`FILE is missing. ${helpText(SYNTAX)}`)
  if (addresses.some((word) => !/:\d/.test(word)))
    throw new CommandError(`Expected one file and at most an address such as zk1:2181, but also got ${addresses.join(' ')}`)
  if (keep !== undefined && !/^[1-9]\d*$/.test(keep))
    throw new CommandError(`--keep must be a number of backups above 0, as in --keep 24, not ${keep}`)
  const isPiped = typed === '-'
  if (isPiped && keep !== undefined) throw new CommandError('--keep needs a directory, not -')
  if (isPiped && process.stdout.isTTY) throw new CommandError('A backup is binary: send stdout to a file or a program')
  using work = isPiped ? makeWorkDirectory('backup') : null
  const path =
    work === null ? await backupPath(typed, keep !== undefined, environment.workingDirectory) : join(work.path, 'backup.snap')
  removeAbandonedBackups(path)
  environment.progress?.('Asking the members')
  const connector = await Connector.open(connectTargetOf(given.values, addresses), environment, ['backup', ...args])
  const ensembleStatus = await measureEnsembleStatus(await findEnsemble(connector), connector)
  const { backup, source, kept } = await takeBackup(ensembleStatus, path, connector, environment)
  if (backup.pathsWithoutAcl.length > 0) environment.error(`${missingAclText(backup.pathsWithoutAcl)}\n`)
  const isRotated = keep !== undefined && !mayBeCorrupt(ensembleStatus)
  if (keep !== undefined && !isRotated) environment.error('The older backups stay, because this one may hold corrupt data.\n')
  const removed = isRotated ? rotateBackups(path, Number(keep)) : []
  const { nodeCount, sizeBytes } = backup
  const zxid = hexText(backup.zxid)
  if (isPiped) await writeToStdout(path)
  const output = isPiped ? withTextOnStderr(environment) : environment
  if (isJson)
    output.out(
      `${JSON.stringify({ path: isPiped ? typed : path, serverId: source.info.id, zxid, nodeCount, sizeBytes, removed, kept })}\n`,
    )
  else {
    const content = `${pluralize(nodeCount, 'node')} of zxid ${zxid}, ${sizeBytes} bytes, from ${source.info.name}`
    const done = isPiped ? 'Checked and written to stdout' : `Saved and checked ${path}`
    output.out([`${done}: ${content}.\n`, ...removed.map((each) => `Removed ${each}\n`)].join(''))
  }
  return 0
}

function mayBeCorrupt({ dataWarnings, difference }: EnsembleStatus): boolean {
  return dataWarnings.length > 0 && (difference?.minority.length ?? 0) === 0
}

async function writeToStdout(path: string): Promise<void> {
  await pipeline(createReadStream(path), process.stdout).catch((error: unknown) => {
    throw new CommandError(`Stdout did not take the whole backup: ${messageOf(error)}`)
  })
}

/** Tries one member after the other, because each allows only one backup in five minutes by default. */
async function takeBackup(
  ensembleStatus: EnsembleStatus,
  path: string,
  connector: Connector,
  environment: Environment,
): Promise<{ backup: Backup; source: EnsembleMemberStatus; kept: string | undefined }> {
  const { members, leader, difference } = ensembleStatus
  const failures: string[] = []
  for (const source of members.filter(({ isMember }) => isMember).toSorted((one, other) => rankOf(one) - rankOf(other))) {
    const { info, isUp } = source
    // Use only verified admin ports. Backups taken from another ensemble would rotate out this ensemble's backups.
    const admin = info.isAdminVerified ? info.endpoint.admin : null
    if (!isUp && (info.diagnosis !== null || info.client.kind === 'not serving'))
      failures.push(`${capitalize(info.name)} is not serving. ${notServingReason(info)}`)
    else if (difference?.minority.includes(info) === true) failures.push(digestMismatchText(difference))
    else if (admin === null) failures.push(adminUnavailableReason(info))
    else {
      try {
        const { backup, reason, kept, exempted } = await writeBackup(path, async (append, temporary) => {
          await download(admin, connector, append, environment)
          environment.progress?.('Checking the backup')
          const backup = await check(temporary, admin)
          refuseIfBehind(source, backup.zxid, leader?.zxid ?? null, admin)
          return statSync(path, { throwIfNoEntry: false })?.size
            ? { backup, reason: await reasonToKeep(backup, path, mayBeCorrupt(ensembleStatus), environment), exempted: undefined }
            : { backup, reason: null, exempted: await keepPrevious(backup, path, environment) }
        })
        if (reason !== null)
          environment.error(
            `Warning: the new backup may not continue the history of the old one: ${reason}. That one is kept as ${kept}\n`,
          )
        const doubt = doubtOf(ensembleStatus, source, backup.zxid)
        if (doubt !== null) environment.error(`${doubt}, so it is unknown whether ${info.name} was up to date.\n`)
        for (const warning of ensembleStatus.dataWarnings) environment.error(`${warning}\n`)
        return { backup, source, kept: kept ?? exempted }
      } catch (error) {
        if (!(error instanceof CommandError) || error instanceof LocalDiskError) throw error
        failures.push(error.message)
      }
    }
  }
  const isAnyWaiting = members.some(({ info }) => info.diagnosis !== null || info.client.kind === 'not serving')
  if (!ensembleStatus.hasQuorum && isAnyWaiting) failures.push(COPY_ADVICE)
  throw new CommandError(`No backup was taken.\n${failures.join('\n')}`)
}

/** Why the file at `path` must stay under another name. Null if the new backup can stand in for it. */
async function reasonToKeep(backup: Backup, path: string, isSuspect: boolean, environment: Environment): Promise<string | null> {
  if (isUnreadable(path)) return 'you may not read the old file'
  const last = await openBackup(path, null, dirname(path)).catch(() => null)
  if (last === null) return 'the old file cannot be read'
  if (await hasAppendedBackup(path, environment)) return 'the old file holds several backups'
  if (last.nodeCount <= EMPTY_NODE_COUNT) return null
  return isSuspect ? "the members' data differs" : discontinuityOf(backup, last)
}

/** Exempts the previous backup from rotation if the new one does not continue its history, as after data loss. Returns its path. */
async function keepPrevious(backup: Backup, path: string, environment: Environment): Promise<string | undefined> {
  for (const earlier of backupsBefore(path)) {
    const last = await openBackup(earlier, null, dirname(path)).catch(() => null)
    if (last === null) continue
    const reason = discontinuityOf(backup, last)
    if (reason === null) break
    const problem = `${basename(path)} does not continue the history of ${basename(earlier)}: ${reason}`
    environment.error(`Warning: ${problem}. That backup stays until you delete ${exemptFromRotation(earlier, problem)}\n`)
    return earlier
  }
  return undefined
}

/** Why the new backup cannot stand in for the last one; null if it can. */
function discontinuityOf({ zxid, origin }: Backup, last: Backup): string | null {
  if (origin === undefined || last.origin === undefined) return null
  if (origin.restoredAt !== 0 && origin.restoredAt !== last.origin.restoredAt) return 'a backup was restored meanwhile'
  // The root's create counter also counts deleted children. If it grew by less than the number of new children, the cluster is new.
  const newCount = [...origin.rootChildren].filter((child) => last.origin?.rootChildren.has(child) === false).length
  const isCounted = origin.rootCreateCount >= Math.min(last.origin.rootCreateCount + newCount, 2 ** 31 - 1)
  if (zxid < last.zxid || !isCounted) return 'the servers have lost their data, or belong to another ensemble'
  const isAnyLeft = last.origin.rootChildren.size === 0 || newCount < origin.rootChildren.size
  return isAnyLeft ? null : 'all persistent children of the root are gone'
}

/** Throws if the backup lacks transactions that the leader had committed when the command began. */
function refuseIfBehind(source: EnsembleMemberStatus, zxid: number, leaderZxid: number | null, { host }: URL): void {
  if (leaderZxid === null || source.isCompleteAt(zxid)) return
  const lag = Math.min(leaderZxid - zxid, counterOf(leaderZxid))
  if (lag > 0) throw new CommandError(`The backup from ${host} is ${pluralize(lag, 'transaction')} behind the leader`)
  if (source.lag !== 0)
    throw new CommandError(`The backup from ${host} may lack writes. ${source.whyDetached ?? 'It is behind the leader.'}`)
}

/** The reason why the backup may lack writes that were committed before the command began; null if it provably has them all. */
function doubtOf({ leader, hasQuorum }: EnsembleStatus, source: EnsembleMemberStatus, zxid: number): string | null {
  if (source.role === 'standalone') return null
  if (leader === null) return 'No leader was reachable'
  if (!hasQuorum || leader.whyDetached !== null) return 'No leader with a quorum was reachable'
  return source.isCompleteAt(zxid) ? null : 'This release does not report its epoch'
}

/** Ranks a member as a backup source, lowest first. Members proven to be in sync precede the leader, to keep load off it. */
function rankOf(member: EnsembleMemberStatus): number {
  if (!countsTowardQuorum(member)) return 3
  return member.role === 'leader' ? 1 : member.isCompleteAt(member.zxid ?? 0) ? 0 : 2
}

async function download(
  admin: URL,
  connector: Connector,
  append: (bytes: Uint8Array) => void,
  environment: Environment,
): Promise<void> {
  const { host } = admin
  const silence = new AbortController()
  let timer = setTimeout(() => silence.abort(), SNAPSHOT_TIMEOUT_MS)
  try {
    environment.progress?.(`${host} writes a snapshot`)
    const response = await streamAdminCommand(admin, 'snapshot?streaming=true', connector, null, silence.signal)
    if (response.statusCode !== 200 || response.headers['content-type']?.startsWith('application/octet-stream') !== true) {
      const { status, error } = await readAdminResponse(admin, response)
      // A refusal that names the login has its own remedy.
      const advice =
        (status === 401 || status === 403) && !error?.includes('TSKEEPER_AUTH=') ? `. A backup ${PERMISSION_ADVICE}` : ''
      throw new CommandError(`${host} refuses: ${error ?? 'its answer is no snapshot'}${advice}`)
    }
    clearTimeout(timer)
    timer = setTimeout(() => silence.abort(), SILENCE_TIMEOUT_MS)
    const transfer = { label: `Receiving from ${host}`, sizeBytes: Number(response.headers['content-length']) }
    for await (const chunk of withTransferProgress(response, transfer, environment)) {
      append(chunk)
      timer.refresh()
    }
  } catch (error) {
    if (error instanceof CommandError || !(error instanceof Error)) throw error
    throw new CommandError(`${host} did not send the whole backup: ${silence.signal.aborted ? 'it fell silent' : error.message}`)
  } finally {
    clearTimeout(timer)
  }
}

function check(path: string, { host }: URL): Promise<Backup> {
  return openBackup(path, null, dirname(path)).catch((error: unknown) => {
    if (!(error instanceof UnusableSnapshotError || error instanceof CorruptSnapshotError)) throw error
    throw new CommandError(`The backup from ${host} is corrupt: ${error.message}`)
  })
}
