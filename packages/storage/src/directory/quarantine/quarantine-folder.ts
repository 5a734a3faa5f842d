// The folders that keep a history which the server no longer uses. Files are renamed into them, not deleted:
//
// <dataDir>/set-aside/20261222-122501-leader-snapshot/version-2/ has the snapshots and epoch files
// <dataLogDir>/set-aside/20261222-122501-leader-snapshot/version-2/ has the logs
//
// Each folder has a README.txt and is a complete `dataDir`, so a server can start on a copy. Recovery and purging, here and in
// Apache's server, only see `log.*` and `snapshot.*` in the live `version-2`. If `version-2` is a mount point or its parent is
// not writable, the folders are created in `version-2/set-aside/`.

import { utf8Bytes } from '@tskeeper/protocol/server'
import { type Disk, DiskError } from '../../disk/disk.ts'
import { type DiskJob, io, runBlocking } from '../../disk/disk-job.ts'
import { directoryOf, stagedFileName } from '../../disk/file-names.ts'
import { type DataDirectories, VERSION_DIRECTORY } from '../data-directories.ts'

/** The parent directory of all quarantine folders. */
export const SET_ASIDE = 'set-aside'
export const README_FILE = 'README.txt'
const METADATA_NAME = /^(README\.txt|acceptedEpoch|currentEpoch|historyId)(\.tmp)?$/

/** Error codes that mean that files cannot be created in a location, or renamed into it. */
const UNREACHABLE = new Set(['EXDEV', 'EACCES', 'EPERM', 'EROFS'])

/** `beside`: in the directory that holds `version-2`; `inside`: in `version-2` itself. */
type Position = 'beside' | 'inside'

/** A quarantine folder. With a separate `dataLogDir` it consists of two folders of the same name. */
export interface QuarantineFolder {
  readonly name: string
  readonly snapshots: Position
  readonly logs: Position
}

/** A quarantine folder found on disk. */
export interface QuarantineFolderInfo {
  readonly name: string
  /** The creation time from the name, in milliseconds since 1970. */
  readonly createdMs: number
  /** One path, or two with a separate `dataLogDir`. */
  readonly paths: readonly string[]
  /** False if no log or snapshot has been moved into the folder yet. */
  readonly hasData: boolean
}

/** The directory for the folder's snapshots. */
export function quarantinedSnapshotsPath(directories: DataDirectories, folder: QuarantineFolder): string {
  return `${rootOf(directories.dataDir, folder.snapshots)}/${folder.name}/${VERSION_DIRECTORY}`
}

export function quarantinedLogsPath(directories: DataDirectories, folder: QuarantineFolder): string {
  return `${rootOf(directories.dataLogDir, folder.logs)}/${folder.name}/${VERSION_DIRECTORY}`
}

/** The paths of the snapshot folder and the log folder. They differ only with a separate `dataLogDir`. */
export function quarantinePathsOf(
  directories: DataDirectories,
  folder: QuarantineFolder,
): { readonly snapshots: string; readonly logs: string } {
  return {
    snapshots: directoryOf(quarantinedSnapshotsPath(directories, folder)),
    logs: directoryOf(quarantinedLogsPath(directories, folder)),
  }
}

function rootOf(base: string, position: Position): string {
  return position === 'beside' ? `${base}/${SET_ASIDE}` : `${base}/${VERSION_DIRECTORY}/${SET_ASIDE}`
}

/**
 * Durably creates a folder that contains only its README.txt. `suffix` is the suffix of its name; `formatReadme` returns the README's
 * text.
 */
export function createQuarantineFolder(
  disk: Disk,
  directories: DataDirectories,
  nowMs: number,
  suffix: string,
  formatReadme: (paths: { readonly snapshots: string; readonly logs: string }) => string,
): QuarantineFolder {
  const { dataDir, dataLogDir } = directories
  const name = newQuarantineFolderName(disk, directories, nowMs, suffix)
  const snapshots = makePart(disk, dataDir, name)
  const logs = dataLogDir === dataDir ? snapshots : makePart(disk, dataLogDir, name)
  const folder = { name, snapshots, logs }
  const paths = quarantinePathsOf(directories, folder)
  const readme = utf8Bytes(formatReadme(paths))
  for (const path of new Set([paths.snapshots, paths.logs])) {
    const file = disk.open(`${path}/${README_FILE}`, 'create')
    try {
      file.write(readme, 0, readme.length, 0)
      file.datasyncNow()
    } finally {
      file.close()
    }
    disk.syncDirectory(path)
  }
  return folder
}

export function newQuarantineFolderName(disk: Disk, directories: DataDirectories, nowMs: number, suffix: string): string {
  const wanted = `${stampOf(nowMs)}-${suffix}`
  const taken = new Set(listQuarantineFolders(disk, directories).map(({ name }) => name))
  let name = wanted
  for (let number = 2; taken.has(name); number++) name = `${wanted}-${number}`
  return name
}

/** Creates the folder beside `version-2` if files can be renamed to there, and otherwise inside it. */
function makePart(disk: Disk, base: string, name: string): Position {
  try {
    makePartAt(disk, base, name, 'beside')
    return 'beside'
  } catch (error) {
    if (!(error instanceof DiskError && UNREACHABLE.has(error.code))) throw error
    makePartAt(disk, base, name, 'inside')
    return 'inside'
  }
}

function makePartAt(disk: Disk, base: string, name: string, position: Position): void {
  const root = rootOf(base, position)
  const version = `${root}/${name}/${VERSION_DIRECTORY}`
  // Copy the directory's permissions, which may be all that protects the files.
  disk.makeDirectory(version, `${base}/${VERSION_DIRECTORY}`)
  for (const path of [directoryOf(root), root, `${root}/${name}`]) disk.syncDirectory(path)
  const probe = `${base}/${VERSION_DIRECTORY}/${stagedFileName('probe')}`
  disk.open(probe, 'create').close()
  disk.syncDirectory(directoryOf(probe))
  try {
    disk.rename(probe, `${version}/${README_FILE}`)
  } catch (error) {
    disk.remove(probe)
    for (const path of [version, `${root}/${name}`]) disk.remove(path)
    throw error
  }
  disk.remove(`${version}/${README_FILE}`)
  disk.syncDirectory(version)
}

/** Lists all quarantine folders, oldest first. */
export function listQuarantineFolders(disk: Disk, directories: DataDirectories): QuarantineFolderInfo[] {
  return runBlocking(listQuarantineFoldersJob(disk, directories))
}

export function* listQuarantineFoldersJob(disk: Disk, { dataDir, dataLogDir }: DataDirectories): DiskJob<QuarantineFolderInfo[]> {
  const withData = new Set<string>()
  const found = new Map<string, string[]>()
  for (const base of new Set([dataDir, dataLogDir])) {
    for (const position of ['beside', 'inside'] as const) {
      const root = rootOf(base, position)
      if (!(yield* io(disk, 'exists', root))) continue
      for (const name of yield* io(disk, 'list', root)) {
        const files = yield* fileNamesIn(disk, `${root}/${name}`)
        if (files === null) continue
        found.set(name, [...(found.get(name) ?? []), `${root}/${name}`])
        if (files.some((file) => !METADATA_NAME.test(file))) withData.add(name)
      }
    }
  }
  const histories: QuarantineFolderInfo[] = []
  for (const [name, paths] of found) {
    const createdMs = createdOf(name)
    if (createdMs !== null) histories.push({ name, createdMs, paths, hasData: withData.has(name) })
  }
  return histories.sort((a, b) => a.createdMs - b.createdMs || (a.name < b.name ? -1 : 1))
}

/** Lists a quarantine folder's files. Null if it cannot be listed, such as an operator's archive or private copy with a similar name. */
function* fileNamesIn(disk: Disk, folder: string): DiskJob<string[] | null> {
  try {
    const names = yield* io(disk, 'list', folder)
    const inner = names.includes(VERSION_DIRECTORY) ? yield* io(disk, 'list', `${folder}/${VERSION_DIRECTORY}`) : []
    return [...names.filter((name) => name !== VERSION_DIRECTORY), ...inner]
  } catch (error) {
    if (error instanceof DiskError && ['ENOTDIR', 'ENOENT', 'EACCES', 'EPERM'].includes(error.code)) return null
    throw error
  }
}

/** Like `listQuarantineFolders`, without the folders that hold no data. */
export function* listQuarantinedHistories(disk: Disk, directories: DataDirectories): DiskJob<QuarantineFolderInfo[]> {
  return (yield* listQuarantineFoldersJob(disk, directories)).filter(({ hasData }) => hasData)
}

/** Lists the files and directories of a folder. Removing the files and then the directories, in order, deletes the folder. */
export function* listQuarantineContents(
  disk: Disk,
  { paths }: QuarantineFolderInfo,
): DiskJob<{ readonly files: string[]; readonly directories: string[] }> {
  const files: string[] = []
  const directories: string[] = []
  for (const path of paths) {
    const version = `${path}/${VERSION_DIRECTORY}`
    if (yield* io(disk, 'exists', version)) {
      for (const name of (yield* io(disk, 'list', version)).sort()) files.push(`${version}/${name}`)
      directories.push(version)
    }
    for (const name of (yield* io(disk, 'list', path)).sort()) if (name !== VERSION_DIRECTORY) files.push(`${path}/${name}`)
    directories.push(path)
  }
  return { files, directories }
}

/** `20261222-122501`, in UTC. */
function stampOf(nowMs: number): string {
  return new Date(nowMs).toISOString().slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-')
}

/** Parses the time in a folder's name. Returns null for any other name. */
function createdOf(name: string): number | null {
  const parts = /^(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d)-/.exec(name)
  if (parts === null) return null
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = parts.slice(1).map(Number)
  return Date.UTC(year, month - 1, day, hour, minute, second)
}
