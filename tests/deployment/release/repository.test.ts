// Installs from the repository's last commit, with the commands of the manual and each supported release of npm. It needs the registry.

import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { codeBlocks } from '../../support/documented-file.ts'
import { until } from '../../support/waiting.ts'
import { ContainerNetwork } from './container-network.ts'
import { commandInRow, commandsOf, follow, INSTALL_PAGE, machineWithNpm, NPM_VERSIONS, readPage } from './install-steps.ts'
import { type CleanMachine, quickstart, REPOSITORY } from './released.ts'

/** npm installs the build tools, and builds. */
const BUILD_TIMEOUT_MS = 600_000
const GUIDE = 'docs/using/guide.md'
const CONSOLE_TITLE = '<title>tskeeper</title>'

/** The last of these starts the server. */
const TARBALL_STEPS = commandsOf('README.md', 'npm install')
const GIT_STEPS = commandsOf('README.md', 'git+file:')

test('the README shows the tarball first, and the other pages have the same commands', () => {
  expect(TARBALL_STEPS.join()).toMatch(/npm install \S+\.tgz/)
  expect(commandsOf(GUIDE, 'npm install')).toEqual(TARBALL_STEPS)
  expect(commandsOf(INSTALL_PAGE, 'npm install')).toEqual(TARBALL_STEPS.slice(1, -1))
  expect(commandsOf(INSTALL_PAGE, 'git+file:').slice(0, 1)).toEqual(GIT_STEPS.slice(1))
})

test.concurrent.each(NPM_VERSIONS)(
  'with npm %s, a reader packs and installs the tarball, and follows the README and the guide',
  { timeout: BUILD_TIMEOUT_MS },
  async (version) => {
    using machine = machineWithNpm(version)
    const folder = await makeFolder(machine, version)
    const clone = join(machine.home, 'clone')
    await machine.must('git', 'clone', '--quiet', '--depth=1', `file://${REPOSITORY}`, clone)
    expect(await follow(machine, folder, TARBALL_STEPS.slice(0, -1), clone)).not.toMatch(/warn/i)
    expect(packagesIn(folder)).toEqual(['tskeeper'])

    rmSync(clone, { recursive: true })
    // An empty cache shows that the project's own files suffice.
    expect(await follow(machine, folder, ['npm ci --offline --cache ../empty-cache'])).not.toMatch(/warn/i)
    expect(await follow(machine, folder, [commandInRow('the tarball')])).not.toMatch(/warn/i)
    expect(await quickstart(machine, join(machine.home, 'bin/tskeeper'))).toContain(CONSOLE_TITLE)
    await runExamples(machine, folder)
  },
)

test.concurrent('npm 12 installs from the git URL into a project', { timeout: BUILD_TIMEOUT_MS }, () => installFromGit('12'))

// Each of the following needs another build, so they run at night. The table of suites selects them by their names.

test.concurrent('the command is installed from the repository into a project, with npm 11', { timeout: BUILD_TIMEOUT_MS }, () =>
  installFromGit('11'),
)

test.concurrent.each(NPM_VERSIONS)(
  'the command is installed from the repository globally, with npm %s',
  { timeout: BUILD_TIMEOUT_MS },
  async (version) => {
    using machine = machineWithNpm(version)
    await follow(machine, await makeFolder(machine, version), [commandInRow('a git URL')])
    expect(await quickstart(machine, join(machine.home, 'bin/tskeeper'))).toContain(CONSOLE_TITLE)
  },
)

async function installFromGit(version: string): Promise<void> {
  using machine = machineWithNpm(version)
  const folder = await makeFolder(machine, version)
  await follow(machine, folder, GIT_STEPS)
  expect(packagesIn(folder)).toEqual(['tskeeper'])
  expect(await quickstart(machine, join(folder, 'node_modules/.bin/tskeeper'))).toContain(CONSOLE_TITLE)

  // Once the flag is saved, npm can add other packages.
  await follow(machine, folder, [...commandsOf(INSTALL_PAGE, 'git+file:').slice(1), 'npm install zod'])
  const program = `import { connect } from 'tskeeper/client'
    import { Lock } from 'tskeeper/recipes'
    import { startServer } from 'tskeeper/testing'
    await using server = await startServer()
    await using zk = await connect(server.connectString)
    await new Lock(zk, '/lock').withLock(async () => console.log('held:', (await zk.children('/lock')).length))`
  writeFileSync(join(folder, 'main.mjs'), program)
  expect(await machine.mustIn(folder, 'node', 'main.mjs')).toMatchObject({ stdout: 'held: 1\n', stderr: '' })
}

/** Makes the reader's empty folder, and checks which npm runs there. */
async function makeFolder(machine: CleanMachine, npmVersion: string): Promise<string> {
  const folder = join(machine.home, 'project')
  mkdirSync(folder)
  expect(await follow(machine, folder, ['npm --version'])).toMatch(new RegExp(`^${npmVersion}\\.`))
  return folder
}

function packagesIn(folder: string): string[] {
  return readdirSync(join(folder, 'node_modules')).filter((name) => !name.startsWith('.'))
}

interface Example {
  readonly file: string
  readonly program: string
  /** The command that runs the file. */
  readonly run: string
}

/** The program of a page, which is its blocks from `start` up to `end`. */
function exampleOf(path: string, start: number, end?: number): Example {
  const page = readPage(path)
  const [, file = '', run = ''] = /`(\w+\.mts)`.*? run `(.+?)`/.exec(page) ?? []
  return { file, run, program: codeBlocks(page, 'ts').slice(start, end).join('\n') }
}

/** Starts the server as the README does, and runs the programs of the README and the guide in a folder that has the package. */
async function runExamples(machine: CleanMachine, folder: string): Promise<void> {
  const readme = exampleOf('README.md', 0, 1)
  const guide = exampleOf(GUIDE, 1)

  // The server gets a network of its own, where its default ports are free.
  await using network = new ContainerNetwork(machine.home)
  network.join('laptop')
  const environment = { ...machine.environment, npm_config_update_notifier: 'false' }
  // Ending the PID namespace also ends the children of npx.
  const terminal = ['unshare', '--pid', '--mount-proc', '--kill-child', 'env', '--chdir', folder, 'sh', '-c']
  const server = network.start('laptop', [...terminal, TARBALL_STEPS.at(-1) ?? ''], environment)
  let printed = ''
  for (const stream of [server.stdout, server.stderr]) stream?.on('data', (text: Buffer) => (printed += text.toString()))
  await until(() => printed.includes('/console/') || server.exitCode !== null, 'the server starts', BUILD_TIMEOUT_MS)
  expect(server.exitCode, printed).toBeNull()
  const linesOf = async ({ file, program, run }: Example): Promise<string[]> => {
    writeFileSync(join(folder, file), program)
    const { exitCode, output } = await network.run('laptop', [...terminal, run], environment)
    expect(exitCode, output).toBe(0)
    return output.trim().split('\n')
  }
  const promised = ['the greeting is hello', 'the greeting is goodbye', 'no other program holds this lock now']
  expect(readPage('README.md')).toContain(promised.join('\n'))
  expect(await linesOf(readme)).toEqual(promised)
  expect(await linesOf(readme), 'a second run').toEqual(promised)
  expect(await linesOf(guide)).toEqual([
    'connected: connected',
    'the last value: 30',
    'locked: true',
    'somebody was faster',
    'still alive: false',
  ])

  // The guide's tutorial.
  const page = readPage(GUIDE)
  const [, install = '', file = '', run = ''] = /`(npm install \w+)`.*?`(\w+\.mts)`.*? run `(.+?)`/s.exec(page) ?? []
  await follow(machine, folder, [install])
  writeFileSync(join(folder, file), codeBlocks(page, 'ts')[0] ?? '')
  const workers = [1, 2].map(() => {
    const worker = { process: network.start('laptop', [...terminal, run], environment), output: '', errors: '' }
    worker.process.stderr?.on('data', (text: Buffer) => (worker.errors += text.toString()))
    worker.process.stdout?.on('data', (text: Buffer) => (worker.output += text.toString()))
    return worker
  })
  const begun = ({ output }: { readonly output: string }) => /begins (\S+), attempt 1\n$/.exec(output)?.[1]
  await until(() => workers.some(begun), 'a worker begins a job', BUILD_TIMEOUT_MS)
  const victim = workers.find(begun)
  victim?.process.kill('SIGKILL')
  const takeover = `begins ${victim && begun(victim)}, attempt 2`
  const report = () => [takeover, ...workers.map(({ output, errors }) => output + errors), printed].join('\n---\n')
  await until(() => workers.some(({ output }) => output.includes(takeover)), report, 60_000)
}
