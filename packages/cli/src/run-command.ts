// The table of `tskeeper` commands. Each command is imported on demand, so that a server does not spend time or memory on the
// others.

import { nearestName } from '@tskeeper/protocol/basics'
import { CommandError, EXIT_COMMAND_NOT_FOUND } from './command/command-error.ts'
import { type Environment, withNonThrowingOutput } from './command/environment.ts'
import { withoutSecrets } from './command/redact-secrets.ts'
import type { CommandCompletionInfo } from './tools/completion.ts'

/** Runs a command and returns the exit code of the process. */
type Run = (args: readonly string[], environment: Environment) => Promise<number>

type Load = (name: string) => Promise<Run>
/** The first word of `usage` is the name, or several names with `|` between them. */
type Listed = readonly [usage: string, purpose: string, load: Load]

function forScripts(name: 'create' | 'set' | 'delete' | 'watch'): Load {
  return async () => (await import('./shell/one-shot-command.ts')).runOneShotCommand.bind(null, name)
}

/** The commands of `tskeeper --help`, below the headings of their tasks. */
export const COMMAND_GROUPS: Readonly<Record<string, readonly Listed[]>> = {
  'Read and change nodes': [
    [
      'shell [-server host:port,...] [--json] [command words...]',
      'read and change nodes, as bin/zkCli.sh does',
      async () => (await import('./shell/shell-command.ts')).runShell,
    ],
    [
      'get|ls|stat|tree|find|du|getAcl|export path [--at 14:03] [--data directory]',
      'read nodes as they are now or were in the past, with the options of the shell commands',
      async (name) => (await import('./history/past-tree-command.ts')).pastTreeCommand(name),
    ],
    ['create [-p] [-s] path [data|-] [acl] [--json]', 'create a node, and print its path', forScripts('create')],
    ['set [-v version] path [data|-] [--json]', 'replace the data of a node, by default with standard input', forScripts('set')],
    ['delete [-v version] path [--json]', 'delete a node that has no children', forScripts('delete')],
    [
      'watch [-R] [-n count] path [--json]',
      'print a node or a subtree and then its changes, or run a command on each change',
      forScripts('watch'),
    ],
  ],
  'Coordinate programs': [
    [
      'lock path [--server host:port,...] -- command...',
      'run a command under a distributed lock, on one machine at a time',
      async () => (await import('./lock/lock-command.ts')).runLock,
    ],
    [
      'locks [path] [--json]',
      'list the lock holders, leaders and waiters below a path',
      async () => (await import('./recipes/locks-command.ts')).runLocks,
    ],
    [
      'queue path [--failed] [--requeue job] [--discard job] [--json]',
      'count the jobs of a queue, and list, requeue or discard the failed ones',
      async () => (await import('./recipes/queue-command.ts')).runQueue,
    ],
  ],
  'Query the history': [
    [
      'history path [-R] [--since 14:00] [--until 15:00] [--data directory]',
      'list every change of a node, with its time and author',
      async () => (await import('./history/history-command.ts')).runHistory,
    ],
    [
      'why path [--at 14:03] [--data directory]',
      'explain why a node was deleted, or which client last changed it',
      async () => (await import('./history/why-command.ts')).runWhy,
    ],
    [
      'diff path --from 14:03 [--to 14:10] [--data directory]',
      'compare a subtree at two moments',
      async () => (await import('./history/diff-command.ts')).runDiff,
    ],
    [
      'revert path --to 14:03 [--server host:port,...] [--data directory]',
      'return a subtree to an earlier state while its clients keep working',
      async () => (await import('./revert/revert-command.ts')).runRevert,
    ],
  ],
  'Set up and run servers': [
    [
      'init directory --members zk1,zk2,zk3',
      'write the configuration and the secrets of a new ensemble',
      async () => (await import('./init/init-command.ts')).runInit,
    ],
    [
      'server start|start-foreground|stop|restart|status|print-cmd|version|init [config]',
      'control a server, as bin/zkServer.sh does',
      async () => (await import('./server/server-command.ts')).runServerCommand,
    ],
    [
      'serve config | --quickstart',
      'run a server in the foreground, printing only its log',
      async () => {
        const { runServer } = await import('@tskeeper/server/internal/launcher-api')
        return (args) => runServer(args)
      },
    ],
    [
      'ensemble [--servers 3] [--observers 0] [--dir directory] [--base-port 2181]',
      'run an ensemble on this machine until Ctrl-C',
      async () => (await import('./ensemble/ensemble-command.ts')).runEnsemble,
    ],
    [
      'member add|replace|remove id [host] [--config zoo.cfg]',
      'add, replace or remove a member, without risking the quorum or authentication',
      async () => (await import('./member/member-command.ts')).runMember,
    ],
    [
      'move-leader [id] [host:port]',
      'make another voter the leader, while the clients stay connected',
      async () => (await import('./member/move-leader.ts')).runMoveLeader,
    ],
    [
      'digest [user]',
      'print the digest of a password, for ACLs and superDigest',
      async () => (await import('./tools/digest.ts')).runDigest,
    ],
  ],
  'Check an ensemble': [
    [
      'status [host:port] [--wait] [--json]',
      'show all members, and how many more voters may fail',
      async () => (await import('./status/status-command.ts')).runStatus,
    ],
    [
      'doctor [host:port,...] [--security] [--json]',
      'check an ensemble, and explain how to fix its problems',
      async () => (await import('./doctor/doctor-command.ts')).runDoctor,
    ],
    [
      'top [host:port] [--once] [--json]',
      'show the busiest clients, and the busiest and largest subtrees',
      async () => (await import('./status/top-command.ts')).runTop,
    ],
  ],
  'Back up, and work with data files': [
    [
      'backup file | directory [--keep 24]',
      'take a backup, check it, and remove old ones',
      async () => (await import('./backup/backup-command.ts')).runBackup,
    ],
    [
      'restore backup [host:port]',
      'restore a backup to all members of an ensemble',
      async () => (await import('./backup/restore-command.ts')).runRestore,
    ],
    [
      'verify directory | backup [--logs directory] [--config zoo.cfg] [--json]',
      "check a data directory of Apache's server or ours, or a backup, without changing it",
      async () => (await import('./backup/verify-command.ts')).runVerify,
    ],
    [
      'cleanup -n count [config] [--json]',
      'remove snapshots and logs that are no longer needed',
      async () => (await import('./files/cleanup.ts')).runCleanup,
    ],
    [
      'log [--json] file',
      'print the transactions of a log file',
      async () => (await import('./files/txn-log-dump.ts')).runTxnLogDump,
    ],
    [
      'snapshot [-d|-json] file',
      'print the nodes of a snapshot, as bin/zkSnapShotToolkit.sh does',
      async () => (await import('./files/print-snapshot.ts')).runSnapshotPrint,
    ],
  ],
  'About this program': [
    [
      'completion bash|zsh',
      'print a script that completes commands and options',
      async () => {
        const { runCompletion } = await import('./tools/completion.ts')
        return (args, environment) => runCompletion(args, environment, () => completions(environment))
      },
    ],
    ['version [--json]', 'print the version', async () => (await import('./command/version.ts')).printVersion],
  ],
}

/** The commands of the scripts in `bin/`, and of the processes that this program starts. */
const UNLISTED: Readonly<Record<string, Load>> = {
  // The entry point of the server's history thread in a single-file build.
  'history-thread': async () => async () => {
    await (await import('@tskeeper/server/internal/admin/history-thread')).answered
    return 0
  },
  'ensemble-member': async () => (await import('./ensemble/ensemble-member.ts')).runEnsembleMember,
  container: async () => (await import('./container/container-command.ts')).runContainer,
  pod: async () => (await import('./pod/pod-command.ts')).runPod,
  'print-text': async () => (await import('./tools/print-env-script.ts')).printEnvScript,
  zkCli: async () => (await import('./shell/shell-command.ts')).runZkCli,
  zkServer: async () => (await import('./server/server-command.ts')).runServerScript,
  'zkServer-initialize': async () => (await import('./server/initialize.ts')).runInitializeScript,
  zkCleanup: async () => (await import('./files/cleanup.ts')).runCleanup,
  zkSnapshotComparer: async () => (await import('./files/compare-snapshots.ts')).runSnapshotComparison,
  zkSnapshotRecursiveSummaryToolkit: async () => (await import('./files/summarise-snapshot.ts')).runSnapshotSummary,
}

/** Commands whose `--help` imitates Apache's tool or is missing. Shell completion takes their options from the usage line only. */
const WITH_FOREIGN_HELP = ['server', 'serve', 'shell', 'cleanup', 'log', 'snapshot', 'version']

const LISTED = Object.values(COMMAND_GROUPS)
  .flat()
  .flatMap(([usage, , load]) => (usage.split(' ')[0] ?? '').split('|').map((name) => ({ name, usage, load })))

/** Runs the command named by the first argument with the remaining arguments. */
export async function runCommand(argv: readonly string[], environment: Environment): Promise<number> {
  const guarded = withNonThrowingOutput(environment)
  const exitCode = await dispatch(argv, guarded)
  const failure = guarded.outFailure()
  if (failure === null) return exitCode
  guarded.error(`Cannot write to stdout: ${failure.message}. This has not stopped or undone any change\n`)
  return exitCode || 1
}

async function dispatch(argv: readonly string[], environment: Environment): Promise<number> {
  const [name, ...rest] = argv
  if (name === undefined || name === 'help' || name === '--help' || name === '-h') {
    environment.out(helpText((await import('./command/program-paths.ts')).manualDirectory()))
    return 0
  }
  const wanted = name === '--version' ? 'version' : name
  const load = Object.hasOwn(UNLISTED, wanted) ? UNLISTED[wanted] : LISTED.find((command) => command.name === wanted)?.load
  if (load === undefined) return refuse(name, environment)
  const run = await load(wanted)
  try {
    return await run(rest, environment)
  } catch (error) {
    environment.error(`${withoutSecrets(describe(error))}\n`)
    return 1
  } finally {
    environment.progress?.('')
  }
}

/** The commands of `tskeeper --help`, with the texts that name their options. */
async function completions(environment: Environment): Promise<CommandCompletionInfo[]> {
  const found: CommandCompletionInfo[] = []
  for (const { name, usage, load } of LISTED) {
    const [, second = ''] = usage.split(' ')
    let help = usage
    if (!WITH_FOREIGN_HELP.includes(name))
      await (await load(name))(['--help'], { ...environment, out: (more) => void (help += `\n${more}`) })
    found.push({ name, help, subcommands: /^\w.*\|/.test(second) ? second.split('|') : [] })
  }
  return found
}

function refuse(name: string, environment: Environment): number {
  const meant = nearestName(
    name,
    LISTED.map((command) => command.name),
  )
  environment.error(
    `There is no command ${withoutSecrets(name)}.${meant === null ? '' : ` Did you mean ${meant}?`} See tskeeper --help.\n`,
  )
  return EXIT_COMMAND_NOT_FOUND
}

const VARIABLES_HELP =
  "TSKEEPER_SERVER=host:port names a member for all commands, and TSKEEPER_AUTH='digest user:password' authenticates you.\n" +
  'For TLS, TSKEEPER_CA, TSKEEPER_CERT and TSKEEPER_KEY name PEM files, or hold their text.\n'

function helpText(manual: string | null): string {
  const rows = Object.entries(COMMAND_GROUPS).flatMap(([task, commands]) => [
    `\n${task}:\n`,
    ...commands.map(([usage, purpose]) => `  tskeeper ${usage}\n      ${purpose}\n`),
  ])
  const location = manual ?? 'the folder docs of the npm package tskeeper'
  const manualHelp = `The manual, which messages cite as docs/..., is in ${location}\n`
  return `A coordination service that is compatible with Apache ZooKeeper.\n${rows.join('')}\n${VARIABLES_HELP}${manualHelp}`
}

/** Expected failures and system errors are shown by their message. Other errors are bugs, and get a stack trace. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error instanceof CommandError || 'code' in error ? error.message : (error.stack ?? error.message)
}
