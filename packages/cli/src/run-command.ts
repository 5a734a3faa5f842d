// The table of `tskeeper` commands. Each command is imported on demand, so that a server does not spend time or memory on the
// others.

import { nearestName } from '@tskeeper/protocol/basics'
import { CommandError, EXIT_NOT_FOUND } from './command-error.ts'
import type { Environment } from './environment.ts'

/** Runs a command and returns the exit code of the process. */
type Run = (args: readonly string[], environment: Environment) => Promise<number>

interface Command {
  readonly name: string
  /** The entry in `tskeeper --help`. Null for commands that are not listed on their own. */
  readonly help: { readonly usage: string; readonly purpose: string } | null
  readonly load: () => Promise<Run>
}

const commands: readonly Command[] = [
  {
    name: 'server',
    help: {
      usage: 'server start|start-foreground|stop|restart|status|print-cmd|version|init [config]',
      purpose: 'control a server, as bin/zkServer.sh does',
    },
    load: async () => (await import('./server/server-command.ts')).runServerCommand,
  },
  {
    name: 'serve',
    help: { usage: 'serve config | --quickstart', purpose: 'run a server in the foreground, printing only its log' },
    load: async () => {
      const { runServer } = await import('@tskeeper/server/main')
      return (args) => runServer(args)
    },
  },
  {
    name: 'shell',
    help: {
      usage: 'shell [-server host:port,...] [command words...]',
      purpose: 'read and change nodes, as bin/zkCli.sh does',
    },
    load: async () => (await import('./shell/shell-command.ts')).runShell,
  },
  {
    name: 'init',
    help: { usage: 'init directory --members zk1,zk2,zk3', purpose: 'write the configuration and the secrets of a new ensemble' },
    load: async () => (await import('./init/init-command.ts')).runInit,
  },
  {
    name: 'ensemble',
    help: {
      usage: 'ensemble [--servers 3] [--observers 0] [--dir directory] [--base-port 2181]',
      purpose: 'run an ensemble on this machine until Ctrl-C',
    },
    load: async () => (await import('./ensemble/ensemble-command.ts')).runEnsemble,
  },
  {
    name: 'doctor',
    help: {
      usage: 'doctor [host:port,...] [--security] [--json]',
      purpose: 'check an ensemble, and explain how to fix its problems',
    },
    load: async () => (await import('./doctor/doctor-command.ts')).runDoctor,
  },
  {
    name: 'history',
    help: {
      usage: 'history path [-R] [--since 14:00] [--until 15:00] [--data directory]',
      purpose: 'list every change of a node, with its time and author',
    },
    load: async () => (await import('./history/history-command.ts')).runHistory,
  },
  {
    name: 'get',
    help: {
      usage: 'get|ls|stat|tree|find|du|getAcl|export path [--at 14:03] [--data directory]',
      purpose: 'read nodes as they were in the past, with the options of the shell commands',
    },
    load: async () => (await import('./history/past-command.ts')).pastCommand('get'),
  },
  ...['ls', 'stat', 'tree', 'find', 'du', 'getAcl', 'export'].map((name) => ({
    name,
    help: null,
    load: async () => (await import('./history/past-command.ts')).pastCommand(name),
  })),
  {
    name: 'why',
    help: {
      usage: 'why path [--at 14:03] [--data directory]',
      purpose: 'explain why a node was deleted, or which client last changed it',
    },
    load: async () => (await import('./history/why-command.ts')).runWhy,
  },
  {
    name: 'diff',
    help: { usage: 'diff path --from 14:03 [--to 14:10] [--data directory]', purpose: 'compare a subtree at two moments' },
    load: async () => (await import('./history/diff-command.ts')).runDiff,
  },
  {
    name: 'revert',
    help: {
      usage: 'revert path --to 14:03 [--server host:port,...] [--data directory]',
      purpose: 'return a subtree to an earlier state while its clients keep working',
    },
    load: async () => (await import('./revert/revert-command.ts')).runRevert,
  },
  {
    name: 'restore',
    help: { usage: 'restore backup [--admin host:adminport,...]', purpose: 'restore a backup to all members of an ensemble' },
    load: async () => (await import('./restore/restore-command.ts')).runRestore,
  },
  {
    name: 'move-leader',
    help: {
      usage: 'move-leader [id] [--admin host:adminport,...]',
      purpose: 'make another voter the leader, while the clients stay connected',
    },
    load: async () => (await import('./move-leader.ts')).runMoveLeader,
  },
  {
    name: 'cleanup',
    help: { usage: 'cleanup -n count [config]', purpose: 'remove snapshots and logs that are no longer needed' },
    load: async () => (await import('./cleanup.ts')).runCleanup,
  },
  {
    name: 'log',
    help: { usage: 'log file', purpose: 'print the transactions of a log file' },
    load: async () => (await import('./txn-log/dump.ts')).runTxnLogDump,
  },
  {
    name: 'snapshot',
    help: { usage: 'snapshot [-d|-json] file', purpose: 'print the nodes of a snapshot, as bin/zkSnapShotToolkit.sh does' },
    load: async () => (await import('./snapshot/print-snapshot.ts')).runSnapshotPrint,
  },
  {
    name: 'digest',
    help: { usage: 'digest [user]', purpose: 'print the digest of a password, for ACLs and superDigest' },
    load: async () => (await import('./digest.ts')).runDigest,
  },
  {
    name: 'version',
    help: { usage: 'version', purpose: 'print the version' },
    load: async () => (await import('./version.ts')).printVersion,
  },
  {
    // The entry point of the server's history thread in a single-file build.
    name: 'history-thread',
    help: null,
    load: async () => async () => {
      await (await import('@tskeeper/server/history-thread')).answered
      return 0
    },
  },
  { name: 'ensemble-member', help: null, load: async () => (await import('./ensemble/ensemble-member.ts')).runEnsembleMember },
  { name: 'container', help: null, load: async () => (await import('./container/container-command.ts')).runContainer },
  { name: 'pod', help: null, load: async () => (await import('./pod/pod-command.ts')).runPod },
  { name: 'print-text', help: null, load: async () => (await import('./print-text.ts')).printText },
  { name: 'zkCli', help: null, load: async () => (await import('./shell/shell-command.ts')).runShell },
  { name: 'zkServer', help: null, load: async () => (await import('./server/server-command.ts')).runServerScript },
  { name: 'zkServer-initialize', help: null, load: async () => (await import('./server/initialize.ts')).runInitializeScript },
  { name: 'zkCleanup', help: null, load: async () => (await import('./cleanup.ts')).runCleanup },
  {
    name: 'zkSnapshotComparer',
    help: null,
    load: async () => (await import('./snapshot/compare-snapshots.ts')).runSnapshotComparison,
  },
  {
    name: 'zkSnapshotRecursiveSummaryToolkit',
    help: null,
    load: async () => (await import('./snapshot/summarise-snapshot.ts')).runSnapshotSummary,
  },
]

/** Runs the command named by the first argument with the remaining arguments. */
export async function runCommand(argv: readonly string[], environment: Environment): Promise<number> {
  const [name, ...rest] = argv
  if (name === undefined || name === 'help' || name === '--help' || name === '-h') {
    environment.out(helpText())
    return 0
  }
  const wanted = name === '--version' ? 'version' : name
  const command = commands.find((candidate) => candidate.name === wanted)
  if (command === undefined) return refuse(name, environment)
  const run = await command.load()
  try {
    return await run(rest, environment)
  } catch (error) {
    environment.error(`${describe(error)}\n`)
    return 1
  }
}

function refuse(name: string, environment: Environment): number {
  const meant = nearestName(
    name,
    visible().map((command) => command.name),
  )
  environment.error(`There is no command ${name}.${meant === null ? '' : ` Did you mean ${meant}?`} See tskeeper --help.\n`)
  return EXIT_NOT_FOUND
}

function helpText(): string {
  const rows = visible().map(({ help }) => `  tskeeper ${help.usage}\n      ${help.purpose}\n`)
  return `A coordination service that is compatible with Apache ZooKeeper.\n\n${rows.join('')}`
}

function visible(): (Command & { readonly help: NonNullable<Command['help']> })[] {
  return commands.flatMap((command) => (command.help === null ? [] : [{ ...command, help: command.help }]))
}

/** Expected failures and system errors are shown by their message. Other errors are bugs, and get a stack trace. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error instanceof CommandError || 'code' in error ? error.message : (error.stack ?? error.message)
}
