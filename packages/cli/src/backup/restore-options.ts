import { resolve } from 'node:path'
import type { Moment } from '@tskeeper/history/point-in-time'
import { SKIPPED_EPOCHS, skippedEpochsProblem } from '@tskeeper/server/internal/offline/backup-reader'
import { CommandError } from '../command/command-error.ts'
import { helpText, readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { connectTargetOf, ENSEMBLE_CONNECT_OPTIONS } from '../connect/options.ts'
import { type AdminTarget, resolveAdminTarget } from '../survey/find-ensemble.ts'
import { POINT_IN_TIME_HELP, parsePointInTime } from '../text/time-arguments.ts'

export interface RestoreArguments extends AdminTarget {
  /** A path, or `-` for stdin. */
  readonly backup: string
  /** The log directory of the backup, if it is separate. */
  readonly logs: string | null
  /** The moment to restore from a directory; null for its latest state. */
  readonly moment: Moment | null
  /** Which sessions of the backup end: the value of the admin command's `end_sessions`. */
  readonly ending: 'changed' | 'none' | 'all'
  readonly skippedEpochs: number | null
  /** Whether to restore a source that is known to be incomplete. */
  readonly acceptsLoss: boolean
  readonly isAgreed: boolean
  readonly isJson: boolean
}

const SYNTAX = {
  command: 'tskeeper restore',
  operands: 'BACKUP [HOST:PORT]',
  description:
    'Replaces the data of a whole ensemble, or of a standalone server, with a backup. The digests of all named members are compared at the end.\n' +
    'BACKUP is a snapshot file, which may be compressed with gzip or snappy, or a directory with snapshots and logs: ' +
    `a dataDir, a copy of one, or a set-aside folder. With -, a backup is read from stdin, which needs --yes.\nHOST:PORT is the client port of a member (default: TSKEEPER_SERVER, or else this machine's server).\nMOMENT is ${POINT_IN_TIME_HELP}.`,
  options: {
    at: { value: 'MOMENT', help: "restore a directory's state at this moment (default: its latest state)" },
    ...ENSEMBLE_CONNECT_OPTIONS,
    logs: { value: 'DIRECTORY', help: 'the dataLogDir of a directory, or the logs that continue a file' },
    'end-sessions': { help: 'close all sessions in the backup (default: those whose ephemeral nodes have changed since)' },
    'keep-sessions': { help: 'keep all sessions, although clients may then rely on locks that they no longer hold' },
    'skip-epochs': {
      value: 'COUNT',
      help: `continue this many epochs after the backup's (default: ${SKIPPED_EPOCHS} if the servers are a new cluster, or their log has diverged)`,
    },
    'accept-loss': { help: 'restore a source although it lacks writes or ACLs, if there is no better one' },
    yes: { short: 'y', help: 'do not ask for confirmation' },
    json: { help: 'print the result as JSON, and all other text to stderr' },
  },
} as const

/** Returns null after printing the help. Throws a `CommandError` for invalid arguments. */
export async function readRestoreArguments(args: readonly string[], environment: Environment): Promise<RestoreArguments | null> {
  const { workingDirectory } = environment
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return null
  const { values } = given
  const [backup, ...more] = given.positionals
  if (backup === undefined) throw new CommandError(`BACKUP is missing. ${helpText(SYNTAX)}`)
  if (more.some((word) => !/:\d/.test(word))) throw new CommandError(`Expected one backup, but also got ${more.join(' ')}`)
  if (values['end-sessions'] && values['keep-sessions'])
    throw new CommandError('Give only one of --end-sessions and --keep-sessions')
  const skip = values['skip-epochs']
  const problem = skip === undefined ? null : skippedEpochsProblem(skip)
  if (problem !== null) throw new CommandError(`--skip-epochs ${problem}`)
  if (backup === '-' && values.yes !== true)
    throw new CommandError('With -, stdin carries the backup and cannot confirm: add --yes')
  return {
    backup: backup === '-' ? backup : resolve(workingDirectory, backup),
    moment: values.at === undefined ? null : parsePointInTime('--at', values.at, Date.now()),
    logs: values.logs === undefined ? null : resolve(workingDirectory, values.logs),
    ...(await resolveAdminTarget(connectTargetOf(values, more), environment, ['restore', ...args])),
    ending: values['end-sessions'] ? 'all' : values['keep-sessions'] ? 'none' : 'changed',
    skippedEpochs: skip === undefined ? null : Number(skip),
    acceptsLoss: values['accept-loss'] === true,
    isAgreed: values.yes === true,
    isJson: values.json === true,
  }
}
