import { resolve } from 'node:path'
import type { Moment } from '@tskeeper/history/moment'
import { SERVER_OPTIONS } from '../admin-options.ts'
import { CommandError } from '../command-error.ts'
import { helpText, readCommandLine } from '../command-line.ts'
import type { Environment } from '../environment.ts'
import { type AdminTarget, adminTarget } from '../find-ensemble.ts'
import { MOMENT_HELP, parseMoment } from '../history/moment-text.ts'

export interface RestoreArguments extends AdminTarget {
  readonly backup: string
  /** The log directory of the backup, if it is separate. */
  readonly logs: string | null
  /** The moment to restore from a directory; null for its latest state. */
  readonly moment: Moment | null
  /** Which sessions of the backup end: the value of the admin command's `end_sessions`. */
  readonly ending: 'changed' | 'none' | 'all'
  readonly isAgreed: boolean
  readonly isJson: boolean
}

const SYNTAX = {
  command: 'tskeeper restore',
  operands: 'BACKUP [HOST:PORT]',
  description:
    'Replaces the data of a whole ensemble, or of a standalone server, with a backup. The digests of all named members are compared at the end.\n' +
    'BACKUP is a snapshot file, which may be compressed with gzip or snappy, or a directory with snapshots and logs: ' +
    `a dataDir, a copy of one, or a set-aside folder.\nHOST:PORT is the client port of a member (default: TSKEEPER_SERVER, or else the admin port localhost:8080).\nMOMENT is ${MOMENT_HELP}.`,
  options: {
    at: { value: 'MOMENT', help: "restore a directory's state at this moment (default: its latest state)" },
    ...SERVER_OPTIONS,
    server: { ...SERVER_OPTIONS.admin, help: 'here another name of --admin' },
    logs: { value: 'DIRECTORY', help: "the backup's dataLogDir, if it is a separate directory" },
    'end-sessions': { help: 'end all sessions of the backup (default: those whose ephemeral nodes have changed since)' },
    'keep-sessions': { help: 'end none of them, although their programs may then be wrong about their locks' },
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
  const admins = [...(values.admin ?? []), ...(values.server ?? [])]
  const target = { ...values, server: more, admin: admins.length === 0 ? undefined : admins }
  return {
    backup: resolve(workingDirectory, backup),
    moment: values.at === undefined ? null : parseMoment('--at', values.at, Date.now()),
    logs: values.logs === undefined ? null : resolve(workingDirectory, values.logs),
    ...(await adminTarget(target, environment, values.server === undefined ? '--admin' : '--server')),
    ending: values['end-sessions'] ? 'all' : values['keep-sessions'] ? 'none' : 'changed',
    isAgreed: values.yes === true,
    isJson: values.json === true,
  }
}
