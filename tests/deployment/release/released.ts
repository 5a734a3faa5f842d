// Access to the release files, and a clean environment that has Node but nothing from this repository.

import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from '../../support/server-process.ts'
import { untilServing } from '../../support/waiting.ts'

export const REPOSITORY: string = fileURLToPath(new URL('../../..', import.meta.url))
const RELEASE = join(REPOSITORY, 'release')

/** The only file of the release whose name matches. */
export function released(name: RegExp): string {
  const found = readdirSync(RELEASE).filter((file) => name.test(file))
  if (found.length !== 1) throw new Error(`release/ has ${found.length} files like ${name}: run npm run release:pack`)
  return join(RELEASE, found[0] ?? '')
}

/** The package `tskeeper`. */
export function releasedTarball(): string {
  return released(/^tskeeper-[\d.]+\.tgz$/)
}

export interface Outcome {
  readonly exitCode: number | string | null
  readonly stdout: string
  readonly stderr: string
}

/** An environment with its own home directory, and with a `PATH` that has Node, npm and the system's programs. */
export class CleanMachine implements Disposable {
  readonly home: string = mkdtempSync(join(tmpdir(), 'tskeeper-release-'))
  readonly environment: Readonly<Record<string, string>>

  /** With `isOnline`, npm can use this machine's registry and cache. `npm` is the `npm-cli.js` of another release. */
  constructor({ isOnline = false, npm }: { readonly isOnline?: boolean; readonly npm?: string } = {}) {
    const programs = join(this.home, 'programs')
    mkdirSync(programs)
    symlinkSync(process.execPath, join(programs, 'node'))
    for (const name of ['npm', 'npx']) {
      symlinkSync(npm === undefined ? findProgram(name) : join(npm, `../${name}-cli.js`), join(programs, name))
    }
    const settings = isOnline ? [...npmSettings()] : []
    // A registry behind a proxy may need an authority that only this variable names.
    const authorities = process.env['NODE_EXTRA_CA_CERTS']
    if (isOnline && authorities !== undefined) settings.push(['NODE_EXTRA_CA_CERTS', authorities])
    this.environment = { PATH: `${programs}:/usr/bin:/bin`, HOME: this.home, USER: 'tester', ...Object.fromEntries(settings) }
  }

  /** Runs a program until it exits. Resolves even if it fails. */
  run(program: string, ...args: string[]): Promise<Outcome> {
    return this.runIn(this.home, program, ...args)
  }

  runIn(directory: string, program: string, ...args: string[]): Promise<Outcome> {
    return new Promise((resolve) => {
      execFile(program, args, { cwd: directory, env: this.environment }, (error, stdout, stderr) => {
        resolve({ exitCode: error === null ? 0 : (error.code ?? error.signal ?? null), stdout, stderr })
      })
    })
  }

  /** Like `run`, but rejects if the program fails. */
  must(program: string, ...args: string[]): Promise<Outcome> {
    return this.mustIn(this.home, program, ...args)
  }

  async mustIn(directory: string, program: string, ...args: string[]): Promise<Outcome> {
    const outcome = await this.runIn(directory, program, ...args)
    if (outcome.exitCode !== 0) throw new Error(`${program} ${args.join(' ')}: ${JSON.stringify(outcome, null, 1)}`)
    return outcome
  }

  [Symbol.dispose](): void {
    rmSync(this.home, { recursive: true, force: true })
  }
}

function findProgram(name: string): string {
  return execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim()
}

let knownSettings: ReadonlyArray<readonly [string, string]> | undefined

/** Each setting takes a run of npm, so the machines of a test file share them. */
function npmSettings(): ReadonlyArray<readonly [string, string]> {
  knownSettings ??= ['registry', 'cache', 'userconfig', 'cafile'].map(npmSetting)
  return knownSettings
}

function npmSetting(name: string): readonly [string, string] {
  const value = execFileSync('npm', ['config', 'get', name], { cwd: tmpdir(), encoding: 'utf8' }).trim()
  return [`npm_config_${name}`, value === 'null' ? '' : value]
}

/** Runs `serve --quickstart`, and returns the response at the address that it prints. */
export async function quickstart(machine: CleanMachine, program: string, ...args: string[]): Promise<string> {
  const port = await freePort()
  const options = { cwd: machine.home, env: machine.environment }
  const server = spawn(program, [...args, 'serve', '--quickstart', '--port', String(port)], options)
  try {
    let printed = ''
    server.stderr.on('data', (text: Buffer) => (printed += text.toString()))
    for await (const text of server.stdout) {
      printed += String(text)
      const url = /http:\S+\/console\/(?=\S*\n)/.exec(printed)?.[0]
      if (url === undefined) continue
      await untilServing(port)
      return await (await fetch(url)).text()
    }
    throw new Error(`it does not say where its console is:\n${printed}`)
  } finally {
    server.kill()
    await once(server, 'close')
  }
}

/**
 * Writes the sample configuration with its own port, directory and address, so that it does not conflict with other servers on
 * this machine. Returns the port.
 */
export async function makePrivate(configPath: string, dataDirectory: string): Promise<number> {
  const port = await freePort()
  const shipped = readFileSync(configPath, 'utf8')
  const own = shipped
    .replace('dataDir=/tmp/zookeeper', `dataDir=${dataDirectory}`)
    .replace('clientPort=2181', `clientPort=${port}`)
  const more = ['clientPortAddress=127.0.0.1', 'admin.serverAddress=127.0.0.1', 'admin.bindFailure=warn', '']
  writeFileSync(configPath, `${own}\n${more.join('\n')}`)
  return port
}
