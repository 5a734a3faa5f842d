// Tests each way to install the server, without a build and without a network.

import { copyFileSync, mkdirSync, readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import { deadLinks } from '../../../scripts/manual.ts'
import { untilServing } from '../../support/waiting.ts'
import { CleanMachine, makePrivate, quickstart, REPOSITORY, released, releasedTarball } from './released.ts'

/** Starts the server, uses it through the shell and stops it, with the commands of each installation. */
async function useServer(
  machine: CleanMachine,
  server: readonly [string, ...string[]],
  shell: readonly [string, ...string[]],
  configPath: string,
): Promise<void> {
  const port = await makePrivate(configPath, join(machine.home, 'data'))
  const [serverProgram, ...serverWords] = server
  const [shellProgram, ...shellWords] = shell
  const started = await machine.must(serverProgram, ...serverWords, 'start', configPath)
  try {
    expect(started.stdout).toBe('Starting zookeeper ... STARTED\n')
    await untilServing(port)
    const ask = (...words: string[]) => machine.must(shellProgram, ...shellWords, '-server', `127.0.0.1:${port}`, ...words)
    expect((await ask('create', '/installed', 'yes')).stderr).toContain('Created /installed')
    expect((await ask('get', '/installed')).stdout).toContain('yes\n')
    expect((await machine.must(serverProgram, ...serverWords, 'status', configPath)).stdout).toContain('Mode: standalone')
  } finally {
    const { stdout } = await machine.run(serverProgram, ...serverWords, 'stop', configPath)
    expect(stdout).toBe('Stopping zookeeper ... STOPPED\n')
  }
}

test('npm installs the command from its package, and it starts a server and a shell', async () => {
  using machine = new CleanMachine()
  const prefix = join(machine.home, 'prefix')
  await machine.must('npm', 'install', '--global', '--offline', '--prefix', prefix, releasedTarball())
  const command = join(prefix, 'bin', 'tskeeper')
  const configPath = join(machine.home, 'zoo.cfg')
  // Without a configuration, the message explains how to create one.
  const { stderr } = await machine.run(command, 'server', 'start', configPath)
  const [, program = '', ...words] = / cannot be read. Create it, for example: (\S+) (\S+) (\S+)\n/.exec(stderr) ?? []
  await machine.must(program, ...words)
  await useServer(machine, [command, 'server'], [command, 'shell'], configPath)
})

test('the unpacked archive starts with a copy of its sample configuration', async () => {
  using machine = new CleanMachine()
  const archive = released(/^tskeeper-[\d.]+\.tar\.gz$/)
  await machine.must('tar', '-xzf', archive, '-C', machine.home)
  const directory = join(machine.home, basename(archive, '.tar.gz'))
  expect(readdirSync(directory).sort()).toEqual([
    'ARCHITECTURE.md',
    'CHANGELOG.md',
    'CONTRIBUTING.md',
    'LICENSE',
    'README.md',
    'SECURITY.md',
    'THIRD-PARTY-LICENSES.md',
    'bin',
    'bundle',
    'conf',
    'docker',
    'docs',
    'examples',
    'packages',
    'tests',
  ])
  expect((await machine.must(join(directory, 'bin', 'tskeeper'), 'help')).stdout).toContain(join(directory, 'docs'))
  const server = join(directory, 'bin', 'zkServer.sh')
  const shell = join(directory, 'bin', 'zkCli.sh')
  const configPath = join(directory, 'conf', 'zoo.cfg')
  const refused = await machine.run(server, 'start')
  const [, program = '', ...words] = / cannot be read. Create it, for example: (\S+) (\S+) (\S+)\n/.exec(refused.stderr) ?? []
  await machine.must(program, ...words)
  await useServer(machine, [server], [shell], configPath)
  // Without an argument the command uses this configuration, too.
  expect((await machine.must(server, 'stop')).stderr).toContain(`Using config: ${directory}/bin/../conf/zoo.cfg`)
})

test.each(['tar.gz', 'tgz'])('the manual in the %s file has no dead link', async (ending) => {
  using machine = new CleanMachine()
  const root = join(machine.home, 'unpacked')
  mkdirSync(root)
  await machine.must('tar', '-xzf', released(new RegExp(`^tskeeper-[\\d.]+${ending}$`)), '-C', root, '--strip-components=1')
  const pages = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.md'))
  expect(pages).toContain('docs/using/guide.md')
  expect(pages.flatMap((page) => deadLinks(root, page).map((link) => `${page}: ${link}`))).toEqual([])
})

test('the single-file build works as both server and shell', async () => {
  using machine = new CleanMachine()
  const program = join(machine.home, 'tskeeper.mjs')
  copyFileSync(released(/^tskeeper-[\d.]+\.mjs$/), program)
  const configPath = join(machine.home, 'zoo.cfg')
  copyFileSync(join(REPOSITORY, 'conf', 'zoo_sample.cfg'), configPath)
  await useServer(machine, ['node', program, 'server'], ['node', program, 'shell'], configPath)
  expect(await quickstart(machine, 'node', program)).toContain('<title>tskeeper</title>')
})
