// The texts that explain a quarantine folder to operators: a warning in the server's log, and the folder's README.txt.

import { hexText } from '@tskeeper/protocol/basics'
import type { StoredFile } from '../../disk/file-names.ts'

export interface QuarantineReason {
  /** The suffix of the folder's name: letters and hyphens. */
  readonly word: string
  /** The reason for operators, as a clause that follows "because". */
  readonly text: string
}

/** The folder suffix for files that no server can start from. */
export const CORRUPT_FOLDER_SUFFIX = 'damaged'
/** The folder suffix for files that an operator has put in the place of the server's own. */
export const SWAPPED_DIRECTORY_FOLDER_SUFFIX = 'swapped'
/** The folder suffix for a snapshot of a tree that existed only in the server's memory. */
export const MEMORY_SNAPSHOT_FOLDER_SUFFIX = 'saved'

/** What is quarantined, and why. */
export interface QuarantinedFiles {
  readonly reason: QuarantineReason
  /** The last zxid in the files that are quarantined. */
  readonly lastZxid: number
  /** The files to quarantine. */
  readonly snapshots: readonly StoredFile[]
  readonly logs: readonly StoredFile[]
  /** A log to truncate to `length`. `rest` is the final name of the staged file to which the caller has copied the removed entries. */
  readonly cut?: { readonly log: StoredFile; readonly length: number; readonly rest: string }
}

export interface QuarantineReadmeInput {
  readonly change: QuarantinedFiles
  readonly atMs: number
  /** The snapshot folder and the log folder. They differ only with a separate `dataLogDir`. */
  readonly snapshots: string
  readonly logs: string
}

export function formatQuarantineReadme({ change, atMs, snapshots, logs }: QuarantineReadmeInput): string {
  const isApart = snapshots !== logs
  const lines = [
    'A tskeeper server set this history aside. No server reads it here.',
    '',
    `When: ${new Date(atMs).toISOString()}`,
    `What: ${contentOf(change)}`,
    `Why:  ${change.reason.text}`,
  ]
  if (isApart) lines.push(`The snapshots are in ${snapshots}, the logs in ${logs}.`)
  if (change.reason.word !== MEMORY_SNAPSHOT_FOLDER_SUFFIX)
    lines.push('', 'To see the transactions of a log:', '', `  bin/zkTxnLogToolkit.sh ${logs}/version-2/log.<zxid>`)
  if (isComplete(change)) lines.push('', ...howToSeeTheTree(snapshots, logs), '', ...howToTakeItBack(snapshots, logs))
  else if (change.reason.word !== CORRUPT_FOLDER_SUFFIX && change.reason.word !== SWAPPED_DIRECTORY_FOLDER_SUFFIX)
    lines.push('', ...HOW_TO_REPEAT)
  lines.push('', 'Remove the whole folder when nobody needs it any more.', '')
  return lines.join('\n')
}

/** The log line: which files were quarantined, why and where, and how to inspect and restore them. */
export function formatQuarantineWarning(
  change: QuarantinedFiles,
  { snapshots, logs }: { readonly snapshots: string; readonly logs: string },
): string {
  const where = snapshots === logs ? snapshots : `${snapshots} and ${logs}`
  const how = isComplete(change)
    ? `To inspect it, start a standalone server on a copy, as README.txt there says. To restore it, run "${restoreCommand(snapshots, logs)}", which replaces the data of all members after a confirmation`
    : 'To inspect it, run bin/zkTxnLogToolkit.sh on the logs there. To restore it, write the changes again with a client'
  const what = `Set aside ${contentOf(change)}, because ${change.reason.text}. It is in ${where}`
  return change.reason.word === CORRUPT_FOLDER_SUFFIX ? what : `${what}. ${how}`
}

function contentOf({ snapshots, logs, cut, lastZxid }: QuarantinedFiles): string {
  const logCount = logs.length + (cut === undefined ? 0 : 1)
  const parts = [countOf(snapshots.length, 'snapshot'), countOf(logCount, 'transaction log')].filter((part) => part !== '')
  return `${parts.join(' and ')} up to zxid ${hexText(lastZxid)}`
}

function countOf(count: number, what: string): string {
  if (count === 0) return ''
  return count === 1 ? `1 ${what}` : `${count} ${what}s`
}

/** Whether a server can start from the quarantined files alone. The truncated end of a log is not enough. */
function isComplete({ snapshots, cut, reason }: QuarantinedFiles): boolean {
  return cut === undefined && snapshots.length > 0 && reason.word !== CORRUPT_FOLDER_SUFFIX
}

function howToSeeTheTree(snapshots: string, logs: string): string[] {
  const isApart = snapshots !== logs
  return [
    'To see the tree, start a standalone server on a copy (a start writes into its directories):',
    '',
    `  cp -a ${snapshots} /tmp/look`,
    ...(isApart ? [`  cp -a ${logs} /tmp/look-logs`] : []),
    `  printf '%s\\n' dataDir=/tmp/look ${isApart ? 'dataLogDir=/tmp/look-logs ' : ''}clientPort=21810 \\`,
    '    clientPortAddress=127.0.0.1 admin.enableServer=false > /tmp/look.cfg',
    '  bin/zkServer.sh start-foreground /tmp/look.cfg',
    '  bin/zkCli.sh -server 127.0.0.1:21810',
  ]
}

function howToTakeItBack(snapshots: string, logs: string): string[] {
  return [
    'To restore it:',
    '',
    '- Single nodes: read them there, and write them with a client.',
    '- The whole tree, into all members of the ensemble or into a standalone server. The command shows what it would replace, and asks for confirmation:',
    '',
    `    ${restoreCommand(snapshots, logs)}`,
    '',
    'Never copy these files into the version-2 of a member: the other members hold another history.',
  ]
}

function restoreCommand(snapshots: string, logs: string): string {
  return `bin/tskeeper restore ${snapshots}${snapshots === logs ? '' : ` --logs ${logs}`}`
}

const HOW_TO_REPEAT = [
  'The leader of the ensemble does not have these transactions. If you need one of the changes, write it again with a client.',
]
