// Finds the data that a restore replaced. It is quarantined in full and can still be queried.

import { nearestExistingPath } from '@tskeeper/core'
import { parentPath } from '@tskeeper/protocol/server'
import { listQuarantineFolders } from '@tskeeper/storage/directory/quarantine/quarantine-folder'
import type { Reader } from './change-access-filter.ts'
import { dataDirectoriesOfSource } from './history-segments.ts'
import { type HistorySource, openHistory } from './history-source.ts'
import { PastTree } from './past-tree.ts'

export interface ReplacedFolder {
  /** The folder to use as `dataDir`, and the one for `dataLogDir` if the logs are separate. */
  readonly path: string
  readonly logPath: string | null
  /** The time of the restore, in milliseconds since 1970. */
  readonly replacedMs: number
}

export interface ReplacedHistory extends ReplacedFolder {
  /** Whether the node existed just before the restore. */
  readonly hadNode: boolean
}

/** The folder with the data that the last restore replaced; null if there is none. */
export function lastPreRestoreFolder(source: HistorySource): ReplacedFolder | null {
  const folder = listQuarantineFolders(source.disk, dataDirectoriesOfSource(source)).findLast(({ name }) =>
    /-restore(-\d+)?$/.test(name),
  )
  const [path, logPath = null] = folder?.paths ?? []
  return folder === undefined || path === undefined ? null : { path, logPath, replacedMs: folder.createdMs }
}

/** Like `lastPreRestoreFolder`, but also tells whether `path` existed. Null if the reader was not allowed to list its parent then. */
export async function findPreRestoreHistory(
  source: HistorySource,
  path: string,
  reader: Reader | null,
): Promise<ReplacedHistory | null> {
  const folder = lastPreRestoreFolder(source)
  if (folder === null) return null
  const tree = await PastTree.open(openHistory(source.disk, folder.path, folder.logPath), null)
  const above = nearestExistingPath(parentPath(path), (each) => tree.acl(each) !== null)
  if (reader !== null && !(await reader.mayRead(tree.acl(above) ?? []))) return null
  return { ...folder, hadNode: tree.node(path) !== null }
}

/** Whether this server received the restored data in a leader's snapshot, possibly long after the restore. */
export function isFromLeader({ path }: ReplacedFolder): boolean {
  return /-leader-snapshot-restore(-\d+)?$/.test(path)
}

/** The command-line options that select the quarantine folder. */
export function placeText({ path, logPath }: ReplacedFolder): string {
  return `--data ${path}${logPath === null ? '' : ` --logs ${logPath}`}`
}
