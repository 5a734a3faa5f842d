// `tskeeper verify`: shows on an operator's own files that this server computes the same tree, and would start with them.

import { resolve } from 'node:path'
import { messageOf, shownText } from '@tskeeper/protocol/basics'
import { parseLaunchArguments } from '@tskeeper/server/internal/config/index'
import { type Verification, verify } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { withoutSecrets } from '../command/redact-secrets.ts'
import { readSystemPropertyFlags } from '../init/server-settings.ts'
import { timeText } from '../text/time-arguments.ts'
import {
  APPENDED_TEXT,
  hasAppendedBackup,
  isPipe,
  rejectNonSnapshotFormat,
  spoolToFile,
  truncatedLogText,
} from './backup-input.ts'
import { makeWorkDirectory } from './work-directory.ts'

const EXIT_FINDING = 1
const EXIT_NOT_CHECKED = 2
const LABEL_WIDTH = 10
/** The maximum number of report lines printed for each label. */
const LINES_MAX = 10

const SYNTAX = {
  command: 'tskeeper verify',
  operands: 'DIRECTORY|BACKUP|-',
  description:
    "Replays a data directory of Apache's server or tskeeper from its oldest snapshot, compares the tree with the digests in the logs, " +
    'and says whether a server would start with it. It writes nothing and opens no connection, so the server may be running.\n' +
    'With -, a backup is read from stdin into a temporary file.\n' +
    'Exit code: 0 if no problem was found, 1 if one was, 2 if the files could not be checked.',
  options: {
    logs: { value: 'DIRECTORY', help: 'the dataLogDir or its copy, if it differs from the data directory' },
    config: {
      value: 'FILE',
      help: 'the zoo.cfg for the trial start, to which the -D flags in JVMFLAGS and SERVER_JVMFLAGS, and in the zookeeper-env.sh and java.env next to it, are added (default: the settings that the data needs)',
    },
    json: { help: 'print the result as JSON' },
  },
} as const

export async function runVerify(args: readonly string[], environment: Environment): Promise<number> {
  let notes: string[] = []
  try {
    const given = readCommandLine(SYNTAX, args, environment)
    if (given === null) return 0
    const { workingDirectory, variables } = environment
    const { logs, config, json } = given.values
    const [path, ...more] = given.positionals
    if (!path || more.length > 0) throw new CommandError('Name one data directory or backup: tskeeper verify ./copy-of-zk1')
    const named = path === '-' ? path : resolve(workingDirectory, path)
    using work = isPipe(named) ? makeWorkDirectory('verify') : null
    const source = work === null ? named : await spoolToFile(named, work.path)
    await rejectNonSnapshotFormat(source, path === '-' ? 'The backup on stdin' : path)
    const configPath = config === undefined ? null : resolve(workingDirectory, config)
    const flags = configPath === null ? null : readSystemPropertyFlags(configPath, variables)
    notes = [flags?.problem, flags?.sourceNote, flags?.debianNote].flatMap((text) => text ?? [])
    if (flags?.problem) notes.push('Without those flags, the authentication settings were not checked.')
    const result = await verify({
      path: source,
      isPiped: work !== null,
      logPath: logs === undefined ? null : resolve(workingDirectory, logs),
      configPath,
      workingDirectory,
      properties: parseLaunchArguments([], flags?.variables ?? variables).properties,
      mayLackFlags: Boolean(flags?.problem),
      progress: (text) => environment.progress?.(text),
    })
    const isAppended = result.loaded !== null && (await hasAppendedBackup(source, environment))
    const verdict = isAppended ? 'finding' : verdictOf(result)
    environment.out(
      json
        ? `${JSON.stringify({ verdict, ...result, isAppended, ...(notes.length > 0 && { notes }) }, null, 2)}\n`
        : reportText(result, isAppended, notes),
    )
    return verdict === 'finding' ? EXIT_FINDING : 0
  } catch (error) {
    // Report the error here and exit with 2, because the usual exit code 1 would mean that the verification found a problem.
    environment.error(`${[withoutSecrets(messageOf(error)), ...notes].join('\n')}\n`)
    return EXIT_NOT_CHECKED
  }
}

function verdictOf({ mismatches, corrupt, settings, start, digests, lacksLogs, truncatedLogs }: Verification): string {
  const isDifferent = mismatches.some(({ verdict }) => verdict === 'different')
  const losesNodes = settings.some(({ isSet, isLossWithout }) => isSet === false && isLossWithout)
  if (isDifferent || lacksLogs || losesNodes || corrupt.length > 0 || start.problem !== null) return 'finding'
  // A running server's log may end inside the entry that it is appending.
  if (mismatches.length > 0 || truncatedLogs.length > 0) return 'inconclusive'
  return digests.equal > 0 ? 'equal' : 'not compared'
}

function reportText(result: Verification, isAppended: boolean, notes: readonly string[]): string {
  const { loaded, replayed, lastZxid, mismatches, settings, start } = result
  const mismatchTexts = (wanted: string): string[] =>
    mismatches
      .filter(({ verdict }) => verdict === wanted)
      .map(
        ({ zxid, operation, paths, reason }) =>
          `the digests differ first at ${[`${zxid},`, operation, ...paths].join(' ')}; ${reason}`,
      )
  const condition = settings.some(({ isSet }) => isSet === null) ? ' with those settings' : ''
  const rows = {
    loaded: [
      loaded === null ? 'no snapshot' : `${loaded.snapshot}: ${grouped(loaded.nodeCount)} nodes, ${megabytes(loaded.bytes)}`,
    ],
    replayed: [replayed.count === 0 ? 'no transactions' : `${grouped(replayed.count)} transactions, ${periodText(replayed)}`],
    'last zxid': lastZxid === null ? [] : [lastZxid],
    digests: [digestText(result)],
    different: mismatchTexts('different'),
    mismatch: mismatchTexts('inconclusive').map((text) => `inconclusive: ${text}`),
    incomplete: [
      ...result.truncatedLogs.map((path) => `inconclusive: ${truncatedLogText(path)}`),
      ...(result.lacksLogs ? ['the newest logs are missing. Copy them after the snapshots, or name them with --logs'] : []),
      ...(isAppended ? [APPENDED_TEXT] : []),
    ],
    corrupt: result.corrupt.map((text) => text.replace(/^corrupt /, '')),
    skipped: result.skipped,
    restorable: restorableTexts(result),
    needs: settings.map(({ key, value, reason, isSet }) => {
      const state = isSet ? ', which your configuration covers' : ', which your configuration lacks'
      return `${key}=${value}${isSet === null ? '' : state}: ${reason}`
    }),
    start: [
      start.problem === null
        ? `this directory would start${condition}, and needs about ${megabytes(start.memoryBytes ?? 0)}`
        : `this directory would not start with its data: ${start.problem}`,
    ],
    'would log': start.warnings,
    note: [...notes, ...(start.notes ?? []).map((text) => `${text}. Check this on the server, with doctor --config`)],
  }
  return Object.entries(rows)
    .flatMap(([label, lines]) => {
      const rest = lines.length > LINES_MAX ? [`and ${lines.length - LINES_MAX} more, which --json lists`] : []
      return [...lines.slice(0, LINES_MAX), ...rest].map((line) => `${label.padEnd(LABEL_WIDTH)} ${shownText(line)}\n`)
    })
    .join('')
}

function digestText({ digests: { equal, different, fuzzy, failed, absent } }: Verification): string {
  const outcome = different > 0 ? `, ${grouped(different)} different` : ', all equal'
  return [
    `${grouped(equal + different)} compared${equal + different > 0 ? outcome : ''}`,
    fuzzy > 0 && `${grouped(fuzzy)} in a snapshot's fuzzy range`,
    failed > 0 && `${grouped(failed)} failed, and so without a digest`,
    absent > 0 && `${grouped(absent)} without a digest, as in the logs of 3.4 and 3.5`,
  ]
    .filter(Boolean)
    .join('; ')
}

function restorableTexts({ restorable, loaded, replayed, corrupt, lacksLogs, truncatedLogs }: Verification): string[] {
  if (loaded === null) return ['nothing, because a restore needs a snapshot']
  if (restorable[0] === undefined) return ['only the state of a snapshot']
  if (
    restorable.length === 1 &&
    restorable[0].untilMs === replayed.untilMs &&
    corrupt.length + truncatedLogs.length === 0 &&
    !lacksLogs
  )
    return [`any moment since ${timeText(restorable[0].fromMs)}`]
  return restorable.map((period) => `any moment ${periodText(period)}`)
}

function periodText({ fromMs, untilMs }: { readonly fromMs: number | null; readonly untilMs: number | null }): string {
  return `from ${timeText(fromMs ?? 0)} to ${timeText(untilMs ?? 0)}`
}

function grouped(count: number): string {
  return count.toLocaleString('en-US')
}

function megabytes(bytes: number): string {
  return bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${grouped(Math.round(bytes / 1e6))} MB`
}
