// Runs `tskeeper ensemble` as a process, which starts the members, prints their addresses and ends with them.

import { type ChildProcess, spawn } from 'node:child_process'
import { until } from './waiting.ts'

/** On a busy machine processes start slowly. */
const PATIENCE_MS = 90_000
/**
 * All ports of the command, up to 5,900 above the first, lie below the range of other tests, whose servers may be briefly down.
 */
const FIRST_PORT_MIN = 5100
const FIRST_PORT_MAX = 6000
const PORT_ATTEMPTS = 10

export interface ShownMember {
  readonly id: number
  readonly role: string
  readonly address: string
  readonly pid: number
  readonly directory: string
}

const MEMBER_LINE = /^server (\d+) +(leader|follower|observer) +(127\.0\.0\.1:\d+) +process (\d+) +(.+)$/

export class EnsembleCommand implements AsyncDisposable {
  out = ''
  err = ''
  readonly exited: Promise<number | string | null>
  hasExited = false
  readonly #child: ChildProcess

  /** `program` is the bundled command line. Without `--dir` the members' data is in a new folder of `temporary`. */
  constructor(program: string, args: readonly string[], temporary: string) {
    this.#child = spawn(process.execPath, [program, 'ensemble', ...args], {
      env: { ...process.env, TMPDIR: temporary, TEMP: temporary },
    })
    this.#child.stdout?.setEncoding('utf8').on('data', (text: string) => (this.out += text))
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => (this.err += text))
    this.exited = new Promise((resolve) => {
      this.#child.once('close', (code, signal) => {
        this.hasExited = true
        resolve(signal ?? code)
      })
    })
  }

  /**
   * Starts the command on free ports and waits until all members serve. Tries other ports if another program takes them at the
   * same time.
   */
  static async start(program: string, args: readonly string[], temporary: string): Promise<EnsembleCommand> {
    for (let attempt = 1; ; attempt++) {
      // oxlint-disable-next-line no-restricted-properties -- processes that run at the same time must try different ports
      const port = FIRST_PORT_MIN + Math.floor(Math.random() * (FIRST_PORT_MAX - FIRST_PORT_MIN))
      const started = new EnsembleCommand(program, [...args, '--base-port', String(port)], temporary)
      await until(() => started.#isReady || started.hasExited, 'the command is ready or has ended', PATIENCE_MS)
      if (started.#isReady) return started
      const isPortTaken = started.err.includes('cannot be used') || started.err.includes('Address already in use')
      if (!isPortTaken || attempt === PORT_ATTEMPTS) throw new Error(`the command ended: ${started.out}${started.err}`)
    }
  }

  get #isReady(): boolean {
    return this.out.includes('Connect with: ')
  }

  get members(): ShownMember[] {
    return this.out.split('\n').flatMap((line) => {
      const [, id, role = '', address = '', pid, directory = ''] = MEMBER_LINE.exec(line) ?? []
      return id === undefined ? [] : [{ id: Number(id), role, address, pid: Number(pid), directory }]
    })
  }

  /** The address of the web console with the token that opens it. */
  get consoleUrl(): string {
    return /^Look inside: (.*)$/m.exec(this.out)?.[1] ?? ''
  }

  /** Waits until the command prints the text. */
  async shows(text: string): Promise<void> {
    await until(() => this.out.includes(text) || this.hasExited, `the command prints "${text}"`, PATIENCE_MS)
    if (!this.out.includes(text)) throw new Error(`the command ended without "${text}": ${this.out}${this.err}`)
  }

  end(signal: NodeJS.Signals): Promise<number | string | null> {
    this.#child.kill(signal)
    return this.exited
  }

  /** The members end with the command, however that ends. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.hasExited) await this.end('SIGTERM')
  }
}
