// Installs from the repository itself, as npm does for a git address. It needs the registry.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { codeBlocks } from '../../support/documented-file.ts'
import { until } from '../../support/waiting.ts'
import { ContainerNetwork } from './container-network.ts'
import { CleanMachine, quickstart, REPOSITORY } from './released.ts'

const SOURCE = `git+file://${REPOSITORY.replace(/\/$/, '')}`
/** npm clones the repository, installs the compiler and builds. */
const BUILD_TIMEOUT_MS = 600_000

/**
 * Extracts a page's instructions: the commands that install and serve, a program, and the command that runs it. The program
 * is the blocks from `start` up to `end`.
 */
function stepsOf(path: string, start: number, end?: number) {
  const page = readFileSync(join(REPOSITORY, path), 'utf8')
  const block = codeBlocks(page, 'sh').find((code) => code.includes('npm install')) ?? ''
  const [, file = '', run = ''] = /`(\w+\.mts)`.*? run `(.+?)`/.exec(page) ?? []
  return {
    commands: block.replace(/ +#.*/g, '').trim().split('\n'),
    file,
    run,
    program: codeBlocks(page, 'ts').slice(start, end).join('\n'),
  }
}

test.concurrent('a reader follows the README and the guide in an empty folder', { timeout: BUILD_TIMEOUT_MS }, async () => {
  const [readme, guide] = [stepsOf('README.md', 0, 1), stepsOf('docs/using/guide.md', 1)]
  // Both pages have the same commands, so one installation tests both.
  expect(guide.commands).toEqual(readme.commands)
  using machine = new CleanMachine({ isOnline: true })
  const folder = join(machine.home, 'project')
  mkdirSync(folder)
  const online = 'export npm_config_prefer_offline=true npm_config_audit=false'
  for (const command of readme.commands.slice(0, -1)) {
    await machine.mustIn(folder, 'sh', '-c', `${online} && ${command.replace('git+file:///path/to/tskeeper', SOURCE)}`)
    if (!command.includes('git+file:')) continue
    expect(readdirSync(join(folder, 'node_modules')).filter((name) => !name.startsWith('.'))).toEqual(['tskeeper'])
  }

  // The server gets a network of its own, where its default ports are free.
  await using network = new ContainerNetwork(machine.home)
  network.join('laptop')
  const environment = { ...machine.environment, npm_config_update_notifier: 'false' }
  // Ending the PID namespace also ends the children of npx.
  const terminal = ['unshare', '--pid', '--mount-proc', '--kill-child', 'env', '--chdir', folder, 'sh', '-c']
  const server = network.start('laptop', [...terminal, readme.commands.at(-1) ?? ''], environment)
  let printed = ''
  for (const stream of [server.stdout, server.stderr]) stream?.on('data', (text: Buffer) => (printed += text.toString()))
  await until(() => printed.includes('/console/') || server.exitCode !== null, 'the server starts', BUILD_TIMEOUT_MS)
  expect(server.exitCode, printed).toBeNull()
  const linesOf = async ({ file, program, run }: typeof readme): Promise<string[]> => {
    writeFileSync(join(folder, file), program)
    const { exitCode, output } = await network.run('laptop', [...terminal, run], environment)
    expect(exitCode, output).toBe(0)
    return output.trim().split('\n')
  }
  const promised = ['the greeting is hello', 'the greeting is goodbye', 'no other program holds this lock now']
  expect(readFileSync(join(REPOSITORY, 'README.md'), 'utf8')).toContain(promised.join('\n'))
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
  const page = readFileSync(join(REPOSITORY, 'docs/using/guide.md'), 'utf8')
  const [, install, file = '', run = ''] = /`(npm install \w+)`.*?`(\w+\.mts)`.*? run `(.+?)`/s.exec(page) ?? []
  await machine.mustIn(folder, 'sh', '-c', `${online} && ${install}`)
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
})

test.concurrent.each([
  ["into a project, with npm's scripts switched off", ['--ignore-scripts'], 'node_modules/.bin/tskeeper'],
  ['globally', ['--global'], 'bin/tskeeper'],
  // Without `--install-links`, npm 11 leaves a link to its temporary clone, and runs none of our scripts that could repair it.
  ["globally, with npm's scripts switched off", ['--global', '--install-links', '--ignore-scripts'], 'bin/tskeeper'],
])(
  'the command is installed from the repository %s, and serves',
  { timeout: BUILD_TIMEOUT_MS },
  async (_where, flags, command) => {
    using machine = new CleanMachine({ isOnline: true })
    await machine.must('npm', 'install', '--prefer-offline', '--prefix', machine.home, ...flags, SOURCE)
    expect(await quickstart(machine, join(machine.home, command))).toContain('<title>tskeeper</title>')
  },
)
