// Runs our image without a container engine. An overlay over this machine's files stands in for the base image. Each container
// has its own overlay, mounts, processes, network and user. Needs Linux and root.

import { type ChildProcess, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ContainerNetwork } from '../release/container-network.ts'
import { REPOSITORY, released } from '../release/released.ts'

const dockerfile = readFileSync(join(REPOSITORY, 'docker', 'Dockerfile'), 'utf8').replaceAll('\\\n', '')
const lastStage = dockerfile.slice(dockerfile.lastIndexOf('\nFROM '))
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

function instruction(name: string): string[] {
  return [...lastStage.matchAll(new RegExp(`^${name} (.*)$`, 'gm'))].map(([, text = '']) => text)
}

const words = (name: string): string[] => JSON.parse(instruction(name)[0] ?? '')
const IMAGE_VARIABLES = Object.fromEntries(
  instruction('ENV').flatMap((text) =>
    text
      .replace('$PATH', PATH)
      .split(/\s+/)
      .map((pair) => pair.split('=')),
  ),
)
export const HEALTH_CHECK = instruction('HEALTHCHECK')[0]?.replace(/.* CMD /, '') ?? ''

export interface Options {
  readonly variables?: Readonly<Record<string, string>>
  /** Maps paths in the container to paths on the host. */
  readonly volumes?: Readonly<Record<string, string>>
  /** `uid:gid`. */
  readonly user?: string
  /** The arguments for the image's entry point. */
  readonly command?: readonly string[]
  /** Replaces the entry point and the command, as `command` does in Kubernetes. */
  readonly entrypoint?: readonly string[]
  /** As in a restricted pod: a read-only root, and no new privileges. */
  readonly isRestricted?: boolean
}

export interface Container {
  readonly ended: Promise<number | null>
  log(): string
  /** Runs a shell command, as `docker exec` does. Returns null if it fails. */
  exec(line: string): Promise<string | null>
  /** Repeats a shell command until it succeeds. */
  until(line: string): Promise<string>
  /** Sends SIGTERM to process 1, and returns the exit code. */
  stop(): Promise<number | null>
  /** The host's id for the container's process 1; 0 before it exists. */
  first(): number
}

export class Engine implements AsyncDisposable {
  /** A tmpfs, because an overlay's changes cannot be inside its lower layer. */
  readonly home = mkdtempSync(join(tmpdir(), 'tskeeper-image-'))
  readonly #network: ContainerNetwork
  readonly #names = new Set<string>()
  #count = 0

  constructor() {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', this.home])
    this.#network = new ContainerNetwork(this.home)
    const layer = this.#directory('image')
    const build = `
      mount -t overlay overlay -o lowerdir=/,upperdir=${layer},workdir=${this.#directory('work')} "$0"
      cd "$0"
      rm -rf ./var/lib/zookeeper ./usr/local/bin/node ./opt/tskeeper
      cp "${process.execPath}" usr/local/bin/node
      mkdir -p opt/tskeeper/docker
      tar -xzf "$1" -C opt/tskeeper --strip-components=1 --no-same-owner
      (cd "$2" && npx tsx scripts/release/add-kerberos.ts "$0/opt/tskeeper")
      ${instruction('COPY')
        .flatMap((text) => (text.startsWith('docker/') ? `(cd "$2" && cp ${text.replace(' /', ' "$0"/')})` : []))
        .join('\n')}
      chroot . sh /opt/tskeeper/docker/lay-out.sh`
    execFileSync('unshare', [
      '--mount',
      'sh',
      '-ec',
      build,
      this.#directory('root'),
      released(/^tskeeper-[\d.]+\.tar\.gz$/),
      REPOSITORY,
    ])
  }

  /** A new volume with the owner and mode that it would get from an image. */
  volume(owner: string, mode = '775'): string {
    const path = this.#directory(`volume${++this.#count}`)
    execFileSync('sh', ['-ec', 'chown "$1" "$0"; chmod "$2" "$0"', path, owner, mode])
    return path
  }

  /** Copies a directory with the given owner, and the modes that a server with the default umask would produce. */
  give(from: string, to: string, owner: string): void {
    cpSync(from, to, { recursive: true })
    execFileSync('sh', ['-ec', 'chown -R "$1" "$0"; chmod -R u=rwX,go=rX "$0"', to, owner])
  }

  run(name: string, { variables = {}, volumes = {}, user, command, entrypoint, isRestricted = false }: Options): Container {
    if (!this.#names.has(name)) this.#network.join(name)
    this.#names.add(name)
    const number = ++this.#count
    const [upper, work, root] = ['upper', 'work', 'root'].map((part) => this.#directory(`${part}${number}`))
    const anonymous = Object.fromEntries(words('VOLUME').map((path) => [path, this.volume('1000:0')]))
    const mounts = Object.entries({ ...anonymous, ...volumes, '/dev': '/dev', '/etc/hosts': '/etc/hosts' }).map(
      ([inside, outside]) => `at=${root}$(chroot ${root} realpath -m ${inside})
        if [ -d ${outside} ]; then mkdir -p "$at"; else mkdir -p "\${at%/*}"; touch "$at"; fi
        mount --bind ${outside} "$at"`,
    )
    const [uid, gid] = (user ?? `${instruction('USER')[0]}:1000`).split(':')
    const become = ['setpriv', `--reuid=${uid}`, `--regid=${gid}`, user === undefined ? '--groups=0' : '--clear-groups']
    if (isRestricted) become.push('--no-new-privs')
    const prepare = `mount -t overlay overlay -o lowerdir=${this.home}/image:/,upperdir=${upper},workdir=${work} ${root}
      ${mounts.join('\n')}
      mount -t proc proc ${root}/proc
      ${isRestricted ? `mount -o remount,bind,ro ${root}` : ''}
      hostname ${name}
      exec chroot ${root} "$@"`
    const environment = { ...IMAGE_VARIABLES, HOSTNAME: name, ...variables }
    const program = entrypoint ?? [...words('ENTRYPOINT'), ...(command ?? words('CMD'))]
    const isolate = ['unshare', '--mount', '--uts', '--pid', '--kill-child', 'sh', '-ec', prepare, 'sh']
    const child = this.#network.start(name, [...isolate, ...become, ...program], environment)
    let log = ''
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (bytes) => (log += String(bytes)))
    const ended = once(child, 'close').then(([code]) => code as number | null)
    const exec = async (line: string): Promise<string | null> => {
      const first = firstProcess(child)
      // Until the process has changed its root, it still sees the host's files.
      if (!isInside(first, root ?? '')) return null
      const enter = ['nsenter', `--target=${first}`, '--mount', '--pid', '--root', '--wd']
      const { exitCode, output } = await this.#network.run(name, [...enter, ...become, 'bash', '-c', line], environment)
      return exitCode === 0 ? output : null
    }
    return {
      ended,
      exec,
      log: () => log,
      first: () => firstProcess(child),
      async until(line) {
        for (;;) {
          const output = await exec(line)
          if (output !== null) return output
          if (child.exitCode !== null) throw new Error(`${name} has ended:\n${log}`)
          await new Promise((resolve) => setTimeout(resolve, 200))
        }
      },
      stop() {
        const first = firstProcess(child)
        if (first !== 0) process.kill(first, 'SIGTERM')
        return ended
      },
    }
  }

  #directory(name: string): string {
    const path = join(this.home, name)
    mkdirSync(path)
    return path
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#network[Symbol.asyncDispose]()
    execFileSync('umount', ['--lazy', this.home])
    rmdirSync(this.home)
  }
}

function firstProcess({ pid }: ChildProcess): number {
  return Number(procFile(`${pid}/task/${pid}/children`).split(' ')[0])
}

/** Whether the process has changed its root, after which it cannot see the host directory of that root. */
function isInside(pid: number, root: string): boolean {
  const mounts = procFile(`${pid}/mounts`)
  return mounts.startsWith('overlay / ') && mounts.includes(`${root.replace(/root(\d+)$/, 'upper$1')},`)
}

/** Reads a file in /proc. Returns an empty string if the process has exited. */
export function procFile(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'utf8')
  } catch {
    return ''
  }
}
