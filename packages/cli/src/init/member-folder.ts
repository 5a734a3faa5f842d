// The folder that `init` and `member` write for a server: where its files go, and how the operator installs them.

import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, rmdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, posix } from 'node:path'
import { messageOf, shellQuote } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import { syncDirectoryEntry } from '../command/sync-directory-entry.ts'
import type { NewMember } from './init-members.ts'

/** The directory in which the systemd units may write. */
const DATA_DIRECTORY = '/var/lib/tskeeper'

export type MemberHostInfo = Pick<NewMember, 'id' | 'host' | 'isOnLoopback' | 'sharesHost'>

export interface MemberFolder {
  /** The member's `zoo.cfg`. */
  readonly config: string
  /** The generated directory with the member's initial data. It is used in place if it equals `dataDir`. */
  readonly data: string
  readonly dataDir: string
}

export function checkDataDir(dataDir: string | undefined): void {
  if (dataDir !== undefined && !isAbsolute(dataDir))
    throw new CommandError(`--data-dir must be an absolute path, such as ${DATA_DIRECTORY}, not ${dataDir}`)
}

export function planMemberFolder(folder: string, member: MemberHostInfo, chosenDataDir: string | undefined): MemberFolder {
  const data = join(folder, 'data')
  const parent = chosenDataDir ?? DATA_DIRECTORY
  const installed = member.sharesHost || member.isOnLoopback ? posix.join(parent, `${member.id}`) : parent
  const isInPlace = member.isOnLoopback && chosenDataDir === undefined
  return { config: join(folder, 'zoo.cfg'), data, dataDir: isInPlace ? data : installed }
}

/** Creates the files and their directories durably, for the owner only. After a failure it removes all that it has created. */
export function writeFilesOrRollBack(files: ReadonlyMap<string, string | Uint8Array>): void {
  const undo: (() => void)[] = []
  const makeDirectory = (path: string): void => {
    if (existsSync(path) || path === dirname(path)) return
    makeDirectory(dirname(path))
    mkdirSync(path, 0o700)
    undo.push(() => rmdirSync(path))
    syncDirectoryEntry(path)
  }
  for (const [path, content] of files) {
    try {
      makeDirectory(dirname(path))
      const descriptor = openSync(path, 'wx', 0o600)
      undo.push(() => rmSync(path))
      try {
        writeFileSync(descriptor, content)
        // Some file systems report a full disk only at fsync.
        fsyncSync(descriptor)
      } finally {
        closeSync(descriptor)
      }
      syncDirectoryEntry(path)
    } catch (error) {
      for (const step of undo.toReversed()) step()
      throw new CommandError(`Cannot write ${path}, so nothing was written: ${messageOf(error)}`)
    }
  }
}

/** The commands that install the folder and start its server. */
export function installInstructionsText({
  id,
  host,
  isOnLoopback,
  sharesHost,
  config,
  data,
  dataDir,
}: MemberHostInfo & MemberFolder): string {
  if (data === dataDir) return `  tskeeper serve ${shellQuote(config)}\n`
  const [file, unit] = sharesHost || isOnLoopback ? [`${id}.cfg`, `tskeeper@${id}`] : ['zoo.cfg', 'tskeeper']
  const folder = shellQuote(basename(dirname(config)))
  return `  # Copy ${dirname(config)} to ${host}. There, as root:
  install -o tskeeper -g tskeeper -m 600 ${folder}/zoo.cfg /etc/tskeeper/${file}
  mkdir -p ${shellQuote(dataDir)} && cp -rn ${folder}/data/. ${shellQuote(dataDir)} && chown -R tskeeper: ${shellQuote(dataDir)}
  systemctl enable --now ${unit}\n`
}
