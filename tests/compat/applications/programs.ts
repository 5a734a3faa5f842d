import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../../../packages/testing/src/eventually.ts'
import { createServerDirectory, removeServerDirectory } from '../../support/server-process.ts'

const PATIENCE_MS = 180_000
const POLL_MS = 250
const STOP_WITHIN_MS = 30_000

/** The processes of an application by name, and a directory for their files. */
export class Programs implements AsyncDisposable {
  readonly directory: string = createServerDirectory('application')
  readonly #started = new Map<string, { readonly child: ChildProcess; readonly closed: Promise<unknown> }>()
  readonly #stopSignal: NodeJS.Signals
  readonly #onExit = (): void => {
    for (const { child } of this.#started.values()) child.kill(this.#stopSignal)
  }

  /** `stopSignal` must stop a program and its children. */
  constructor(stopSignal: NodeJS.Signals) {
    this.#stopSignal = stopSignal
    process.once('exit', this.#onExit)
  }

  start(name: string, program: string, args: readonly string[], options: SpawnOptions = {}): ChildProcess {
    const log = openSync(join(this.directory, `${name}.log`), 'a')
    const child = spawn(program, args, { ...options, cwd: this.directory, stdio: ['pipe', log, log] })
    closeSync(log)
    this.#started.set(name, { child, closed: new Promise((resolve) => child.once('close', resolve)) })
    return child
  }

  output(name: string): string {
    return readFileSync(join(this.directory, `${name}.log`), 'utf8')
  }

  /** The names, such as `n12`, that follow `what` at the start of the program's lines. */
  reported(name: string, what: string): string[] {
    return this.output(name).match(new RegExp(`(?<=^${what} )n\\d+`, 'gm')) ?? []
  }

  async stop(name: string, signal: NodeJS.Signals): Promise<void> {
    const started = this.#started.get(name)
    if (started === undefined) throw new Error(`there is no program ${name}`)
    started.child.kill(signal)
    const timer = setTimeout(() => started.child.kill('SIGKILL'), STOP_WITHIN_MS)
    await started.closed
    clearTimeout(timer)
  }

  /** Waits for a condition. On a timeout, the error includes the last output lines of all programs. */
  async until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
    const tails = (): string =>
      [...this.#started.keys()].map((name) => `--- ${name}\n${this.output(name).slice(-2000)}`).join('\n')
    const ask = async (): Promise<true | null> => ((await isTrue()) ? true : null)
    await eventually(ask, () => `timed out waiting until ${what}\n${tails()}`, PATIENCE_MS, POLL_MS)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#started.keys()].map((name) => this.stop(name, this.#stopSignal)))
    process.off('exit', this.#onExit)
    removeServerDirectory(this.directory)
  }
}
