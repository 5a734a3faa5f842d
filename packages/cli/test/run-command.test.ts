import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { FakeEnvironment } from '../../../tests/support/fake-environment.ts'
import { runCommand } from '../src/run-command.ts'

async function run(...argv: string[]): Promise<{ exitCode: number; stdout: string; stderr: string }> {
  const environment = new FakeEnvironment({ ZOOCFGDIR: '/nowhere' })
  const exitCode = await runCommand(argv, environment)
  return { exitCode, stdout: environment.stdout, stderr: environment.stderr }
}

test.each([[], ['--help'], ['-h'], ['help']])('the help lists the commands: %j', async (...argv) => {
  const { exitCode, stdout, stderr } = await run(...argv)
  expect(exitCode).toBe(0)
  expect(stdout).toContain('tskeeper server start|start-foreground|stop|restart|status|print-cmd|version|init [config]')
  expect(stdout).toContain('tskeeper cleanup -n count [config]')
  expect(stdout).not.toContain('zkServer-initialize')
  expect(stderr).toBe('')
})

test('the help has every command that completion offers, below a heading for its task', async () => {
  const help = (await run('help')).stdout
  const listed = [...help.matchAll(/^ {2}tskeeper (\S+)/gm)].flatMap(([, names = '']) => names.split('|'))
  const offered = [...(await run('completion', 'bash')).stdout.matchAll(/^ {4}(\S+)\) flags=/gm)].map(([, name = '']) => name)
  expect(listed.toSorted()).toEqual(offered.toSorted())
  expect(help).toContain('\nCheck an ensemble:\n  tskeeper status ')
})

test('the help names the directory of the manual that messages cite', async () => {
  const manual = fileURLToPath(new URL('../../../docs', import.meta.url))
  expect((await run('help')).stdout).toContain(`The manual, which messages cite as docs/..., is in ${manual}\n`)
})

test('an unknown command gets a suggestion of the most similar one', async () => {
  expect(await run('clenup')).toEqual({
    exitCode: 127,
    stdout: '',
    stderr: 'There is no command clenup. Did you mean cleanup? See tskeeper --help.\n',
  })
  expect((await run('frobnicate')).stderr).toBe('There is no command frobnicate. See tskeeper --help.\n')
})

test('an unknown server verb gets a suggestion and the usage', async () => {
  const { exitCode, stderr } = await run('server', 'strat')
  expect(exitCode).toBe(127)
  expect(stderr).toBe(
    'There is no server strat. Did you mean server start?\n' +
      'Usage: tskeeper server [--config <conf-dir>] {start|start-foreground|stop|version|restart|status|print-cmd}\n',
  )
})

test.each(['constructor', 'toString', '__proto__'])('the inherited property %s is not a verb', async (verb) => {
  expect((await run('server', verb)).exitCode).toBe(127)
  expect((await run('zkServer', 'zkServer.sh', verb)).exitCode).toBe(0)
})

test('the version names this program and the compatible Apache release', async () => {
  const { exitCode, stdout } = await run('version')
  expect(exitCode).toBe(0)
  expect(stdout).toMatch(
    /^tskeeper \d+\.\d+\.\d+ \(follows Apache ZooKeeper 3\.9\.5, Node v\d+\.\d+\.\d+\) commit unknown: built without git\n$/,
  )
  expect(stdout).toContain(` Node ${process.version})`)
  expect((await run('--version')).stdout).toBe(stdout)
})

test.each([
  [[], ''],
  [['3'], ''],
  [['-n'], ''],
  [['--help'], ''],
  [['--help', '-n', '3'], ''],
  [['-n', '3', 'zoo.cfg', 'more'], ''],
  [['-n', '2'], 'count should be greater than or equal to 3\n'],
  [['-n', 'x'], "'x' can not be parsed to integer.\n"],
])('cleanup with the arguments %j prints its usage', async (args, stderr) => {
  expect(await run('zkCleanup', ...args)).toEqual({
    exitCode: 1,
    stdout:
      'Usage:\nPurgeTxnLog dataLogDir [snapDir] -n count\n\tdataLogDir -- path to the txn log directory\n' +
      '\tsnapDir -- path to the snapshot directory\n' +
      '\tcount -- the number of old snaps/logs you want to keep, value should be greater than or equal to 3\n',
    stderr,
  })
})

test('initialize --help prints the usage and exits with 1', async () => {
  const { exitCode, stdout } = await run('zkServer-initialize', 'bin/zkServer-initialize.sh', '--help')
  expect(exitCode).toBe(1)
  expect(stdout).toMatch(/^Usage: bin\/zkServer-initialize\.sh \[FILE\] \[--configfile FILE\] \[--myid N\] \[--force\]/)
})

test.each([
  [['--frob'], "Unknown option '--frob'"],
  [['--myid=one'], '--myid must be a whole number, not one'],
])('initialize refuses %j with a message that names it', async (args, reason) => {
  const { exitCode, stdout, stderr } = await run('server', 'init', ...args)
  expect(exitCode).toBe(1)
  expect(stderr).toContain(reason)
  expect(stdout).toMatch(/^Usage: tskeeper server init/)
})

test.runIf(process.platform !== 'win32')('the script for bash completes commands, verbs and options', async () => {
  const { stdout: script } = await run('completion', 'bash')
  const complete = (...words: string[]): string => {
    const call = `COMP_WORDS=(tskeeper ${words.join(' ')}); COMP_CWORD=${words.length}; _tskeeper; echo "\${COMPREPLY[*]}"`
    return spawnSync('bash', ['-c', script + call], { encoding: 'utf8' }).stdout.trim()
  }
  expect(complete('sta')).toBe('stat status')
  expect(complete('server', 'res')).toBe('restart')
  expect(complete('backup', 'file', '--k')).toBe('--keep --key')
  expect(complete('ls', '--a')).toBe('--at --admin --auth')
  expect(complete('backup', 'fi')).toBe('')
})

test('completion names the shells that it knows', async () => {
  expect((await run('completion', 'zsh')).stdout).toContain('compdef _tskeeper tskeeper')
  expect(await run('completion', 'fish')).toEqual({
    exitCode: 1,
    stdout: '',
    stderr: 'The shell must be bash or zsh, not "fish"\n',
  })
})

test('version --json has the fields of the text', async () => {
  const { version, node } = JSON.parse((await run('version', '--json')).stdout)
  expect((await run('version')).stdout).toMatch(new RegExp(`^tskeeper ${version} .*Node ${node}`))
})
