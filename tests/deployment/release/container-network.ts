// An isolated network like Docker's: a network namespace for each container, a bridge between them, and a shared hosts file.
// Needs Linux, root and `ip`.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export class ContainerNetwork implements AsyncDisposable {
  readonly #hostsPath: string
  readonly #bridge = `tskeeper-${randomUUID().slice(0, 8)}`
  readonly #namespaces: string[] = []
  readonly #addresses = new Map<string, string>()
  /** Addresses are never reused. */
  #addressCount = 0
  readonly #children = new Set<ChildProcess>()

  /** The shared hosts file is created in `directory`. */
  constructor(directory: string) {
    this.#hostsPath = join(directory, 'hosts')
    this.#writeHosts()
    this.#addNamespace(this.#bridge)
    ip('-n', this.#bridge, 'link', 'add', 'bridge', 'type', 'bridge')
    ip('-n', this.#bridge, 'link', 'set', 'bridge', 'up')
  }

  /** Adds a container with this name, and returns its address. From now on the others can resolve it. */
  join(name: string): string {
    const namespace = this.#namespaceOf(name)
    const address = `10.0.0.${++this.#addressCount}`
    this.#addNamespace(namespace)
    ip('-n', this.#bridge, 'link', 'add', `to${address}`, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace)
    ip('-n', this.#bridge, 'link', 'set', `to${address}`, 'master', 'bridge', 'up')
    for (const link of ['lo', 'eth0']) ip('-n', namespace, 'link', 'set', link, 'up')
    ip('-n', namespace, 'address', 'add', `${address}/24`, 'dev', 'eth0')
    this.#addresses.set(name, address)
    this.#writeHosts()
    return address
  }

  /** Disconnects a container permanently. Packets to its address get no answer. */
  unplug(name: string): void {
    ip('-n', this.#bridge, 'link', 'delete', `to${this.#addresses.get(name)}`)
  }

  /** Connects this process through a device with this name. The process must have its own network namespace. */
  plugIn(device: string): void {
    ip('link', 'add', device, 'type', 'veth', 'peer', 'name', 'outside', 'netns', this.#bridge)
    ip('-n', this.#bridge, 'link', 'set', 'outside', 'master', 'bridge', 'up')
    ip('link', 'set', device, 'up')
  }

  /** Starts a program inside a container. */
  start(name: string, command: readonly string[], environment: Readonly<Record<string, string>>): ChildProcess {
    // Only this program and its children see the mount.
    const words = ['sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', this.#hostsPath, ...command]
    const child = spawn('ip', ['netns', 'exec', this.#namespaceOf(name), ...words], {
      env: environment,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    this.#children.add(child)
    child.once('exit', () => this.#children.delete(child))
    return child
  }

  /** Runs a program inside a container and waits for it to exit. */
  async run(
    name: string,
    command: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): Promise<{ readonly exitCode: number | null; readonly output: string }> {
    const child = this.start(name, command, environment)
    let output = ''
    const collect = (chunk: Buffer): void => {
      output += chunk.toString()
    }
    child.stdout?.on('data', collect)
    child.stderr?.on('data', collect)
    const exitCode = await new Promise<number | null>((resolve) => child.once('close', resolve))
    return { exitCode, output }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ended = [...this.#children].map((child) => new Promise((resolve) => child.once('exit', resolve)))
    for (const child of this.#children) child.kill('SIGKILL')
    await Promise.all(ended)
    for (const namespace of this.#namespaces.toReversed()) ip('netns', 'delete', namespace)
    rmSync(this.#hostsPath)
  }

  #namespaceOf(name: string): string {
    return `${this.#bridge}-${name}`
  }

  #addNamespace(namespace: string): void {
    ip('netns', 'add', namespace)
    this.#namespaces.push(namespace)
  }

  /** Written in place, because the containers have this file mounted. */
  #writeHosts(): void {
    const lines = [...this.#addresses].map(([name, address]) => `${address} ${name}\n`)
    writeFileSync(this.#hostsPath, `127.0.0.1 localhost\n${lines.join('')}`)
  }
}

export function ip(...words: string[]): void {
  try {
    execFileSync('ip', words, { stdio: ['ignore', 'ignore', 'pipe'], encoding: 'utf8' })
  } catch (cause) {
    throw new Error(`a network for containers needs Linux, root and the Debian package iproute2: ip ${words.join(' ')} failed`, {
      cause,
    })
  }
}
