// Runs containers from the built image's files and settings. Each has its own overlay, mounts, processes, network and user,
// which `buildah run` does not offer without control groups. Needs Linux and root.

import { type ChildProcess, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ContainerNetwork } from '../release/container-network.ts'
import { buildImage, type Image } from './image.ts'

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
  /** Sends the image's stop signal to process 1, and returns the exit code. */
  stop(): Promise<number | null>
  /** The host's id for the container's process 1; 0 before it exists. */
  first(): number
}

export class Engine implements AsyncDisposable {
  readonly home: string
  readonly image: Image
  readonly #network: ContainerNetwork
  readonly #names = new Set<string>()
  #count = 0

  private constructor(home: string, image: Image) {
    this.home = home
    this.image = image
    this.#network = new ContainerNetwork(home)
  }

  static async build(): Promise<Engine> {
    const home = mkdtempSync(join(tmpdir(), 'tskeeper-image-'))
    // The machine's own files may be in an overlay, which cannot hold the changes of another.
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', home])
    try {
      return new Engine(home, await buildImage(home))
    } catch (error) {
      removeHome(home)
      throw error
    }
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
    const { User, Env, Entrypoint, Cmd, Volumes, StopSignal } = this.image.settings
    const anonymous = Object.fromEntries(Object.keys(Volumes).map((path) => [path, this.#volumeFromImage(path)]))
    const mounts = Object.entries({ ...anonymous, ...volumes, '/dev': '/dev', '/etc/hosts': '/etc/hosts' }).map(
      ([inside, outside]) => `at=${root}$(chroot ${root} realpath -m ${inside})
        if [ -d ${outside} ]; then mkdir -p "$at"; else mkdir -p "\${at%/*}"; touch "$at"; fi
        mount --bind ${outside} "$at"`,
    )
    // As in Docker, a user without a group gets the groups that the image lists for it.
    const [uid = '', gid] = (user ?? User).split(':')
    const groups =
      gid === undefined
        ? [`--regid=${execFileSync('chroot', [this.image.root, 'id', '-g', uid], { encoding: 'utf8' }).trim()}`, '--init-groups']
        : [`--regid=${gid}`, '--clear-groups']
    const become = ['setpriv', `--reuid=${uid}`, ...groups]
    if (isRestricted) become.push('--no-new-privs')
    const prepare = `mount -t overlay overlay -o lowerdir=${this.image.root},upperdir=${upper},workdir=${work} ${root}
      ${mounts.join('\n')}
      mount -t proc proc ${root}/proc
      ${isRestricted ? `mount -o remount,bind,ro ${root}` : ''}
      hostname ${name}
      exec chroot ${root} "$@"`
    const environment = { ...Object.fromEntries(Env.map((pair) => pair.split(/=(.*)/s, 2))), HOSTNAME: name, ...variables }
    const program = entrypoint ?? [...Entrypoint, ...(command ?? Cmd)]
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
        if (first !== 0) process.kill(first, StopSignal)
        return ended
      },
    }
  }

  #volumeFromImage(inside: string): string {
    const path = join(this.home, `volume${++this.#count}`)
    execFileSync('cp', ['-a', join(this.image.root, inside), path])
    return path
  }

  #directory(name: string): string {
    const path = join(this.home, name)
    mkdirSync(path)
    return path
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#network[Symbol.asyncDispose]()
    removeHome(this.home)
  }
}

/** A lazy unmount also removes buildah's mounts below the directory. */
function removeHome(home: string): void {
  execFileSync('umount', ['--lazy', home])
  rmdirSync(home)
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
