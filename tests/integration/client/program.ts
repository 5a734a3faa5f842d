// Runs a program of examples/ in a process of its own.

import { type ChildProcess, spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'

/** The directory of the examples. */
export const examples = fileURLToPath(new URL('../../../examples/', import.meta.url))

/** A file of examples/ and its environment: the durations of its session, its work and its hold on a lock, in milliseconds. */
export interface ProgramSettings {
  readonly file: string
  readonly SESSION_MS?: string
  readonly WORK_MS?: string
  readonly HOLD_MS?: string
}

/** A program that prints lines until it ends or is killed. */
export class Program implements Disposable {
  readonly lines: string[] = []
  readonly #child: ChildProcess
  readonly #ended: Promise<number | null>
  #rest = ''
  #errors = ''

  /** The program is a file of examples/, with or without variables for its environment. */
  constructor(port: number, program: string | ProgramSettings, ...words: readonly string[]) {
    const { file, ...settings } = typeof program === 'string' ? { file: program } : program
    const env = { ...process.env, SERVERS: `127.0.0.1:${port}`, SESSION_MS: '1000', WORK_MS: '20', ...settings }
    this.#child = spawn(process.execPath, [`${examples}${file}`, ...words], { env })
    this.#child.stdout?.on('data', (chunk) => this.#read(String(chunk)))
    this.#child.stderr?.on('data', (chunk) => {
      this.#errors += String(chunk)
    })
    this.#ended = new Promise((resolve) => this.#child.once('close', resolve))
  }

  #read(text: string): void {
    const lines = (this.#rest + text).split('\n')
    this.#rest = lines.pop() ?? ''
    this.lines.push(...lines)
  }

  /** Waits until the program has printed a line. */
  async says(line: string | RegExp): Promise<void> {
    const isSaid = (): boolean => this.lines.some((each) => (typeof line === 'string' ? each === line : line.test(each)))
    while (!isSaid()) {
      if (this.#child.exitCode !== null)
        throw new Error(`ended without saying "${line}":\n${this.lines.join('\n')}\n${this.#errors}`)
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
  }

  /** Waits for a successful end and returns the output. Only `warning` may be on stderr. */
  async end(warning?: string): Promise<string[]> {
    expect([await this.#ended, this.#errors]).toEqual([0, warning === undefined ? '' : expect.stringContaining(warning)])
    return this.lines
  }

  /** The error output so far. */
  get errors(): string {
    return this.#errors
  }

  /** Kills the process (kill -9). */
  kill(): void {
    this.#child.kill('SIGKILL')
  }

  [Symbol.dispose](): void {
    this.kill()
  }
}
