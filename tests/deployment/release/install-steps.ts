// The manual's commands that install tskeeper, and the releases of npm that must run them.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { codeBlocks } from '../../support/documented-file.ts'
import { installRuntime } from '../runtimes/runtimes.ts'
import { CleanMachine, REPOSITORY } from './released.ts'

export const INSTALL_PAGE = 'docs/using/install.md'
export const NPM_VERSIONS = ['11', '12'] as const

export function readPage(path: string): string {
  return readFileSync(join(REPOSITORY, path), 'utf8')
}

/** The lines of the first shell block that contains `words`, without their comments. */
export function commandsOf(path: string, words: string): string[] {
  const block = codeBlocks(readPage(path), 'sh').find((code) => code.includes(words))
  if (block === undefined) throw new Error(`${path} has no commands with "${words}"`)
  return block.replace(/ +#.*/g, '').trim().split('\n')
}

/** The command in a table's row on the page about installation. */
export function commandInRow(label: string): string {
  const command = new RegExp(`^\\| ${label} \\| \`(.+)\` \\|$`, 'm').exec(readPage(INSTALL_PAGE))?.[1]
  if (command === undefined) throw new Error(`${INSTALL_PAGE} has no row "${label}"`)
  return command
}

/** A machine with this major version of npm, which installs global packages below the home directory. */
export function machineWithNpm(version: string): CleanMachine {
  const [npm] = installRuntime({ name: `npm ${version}`, packageName: 'npm', version, program: 'bin/npm-cli.js' }).command
  return new CleanMachine({ isOnline: true, npm })
}

/** Runs commands of the manual as a reader whose clone is `clone`, and returns all that they print. */
export async function follow(
  machine: CleanMachine,
  folder: string,
  commands: readonly string[],
  clone: string = REPOSITORY,
): Promise<string> {
  const script = commands.join('\n').replaceAll('/path/to/tskeeper', clone.replace(/\/$/, ''))
  const settings = ['prefer_offline=true', 'audit=false', 'update_notifier=false', `prefix=${machine.home}`]
  const variables = settings.map((setting) => `npm_config_${setting}`)
  const { stdout, stderr } = await machine.mustIn(folder, 'env', ...variables, 'sh', '-ec', script)
  return stdout + stderr
}
