// A current ClickHouse, embedded in a Python process by PyPI's `chdb-core`. It has no replicated tables, and opens no port.

import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { createServerDirectory, removeServerDirectory } from '../../support/server-process.ts'

/** Answers each line of input, a query, with a line of JSON. It ends with its input, so it cannot outlive the test. */
const PROGRAM = `
import chdb, json, os, sys
session = chdb.connect('tables?config-file=config.xml')
for query in sys.stdin:
    try: answer = {'rows': str(session.query(query, 'CSV')).strip()}
    except Exception as error: answer = {'error': str(error)}
    print(json.dumps(answer), flush=True)
os._exit(0)`

/** ClickHouse's own stand-in for Keeper, which lives in its memory. */
export const STAND_IN = '<implementation>testkeeper</implementation>'

/** The content of `<zookeeper>` for servers at these ports. */
export function nodesAt(ports: readonly number[]): string {
  return ports.map((port) => `<node><host>127.0.0.1</host><port>${port}</port></node>`).join('')
}

export class QueryError extends Error {}

export class Chdb implements AsyncDisposable {
  readonly #directory = createServerDirectory('chdb')
  readonly #python = execFileSync(join(import.meta.dirname, 'install-chdb.sh'), { encoding: 'utf8' }).trim()
  #child!: ChildProcessWithoutNullStreams
  #closed!: Promise<unknown>
  #answers!: AsyncIterator<string>
  #errorOutput = ''

  /** `zookeeper` is the content of that section of the configuration. */
  constructor(zookeeper: string) {
    const config = `<clickhouse>
      <zookeeper>${zookeeper}</zookeeper>
      <allow_experimental_transactions>1</allow_experimental_transactions>
      <keeper_map_path_prefix>/clickhouse/maps</keeper_map_path_prefix>
      <logger><level>debug</level><log>${this.#directory}/clickhouse.log</log><async>false</async></logger>
      <send_crash_reports><enabled>false</enabled><send_logical_errors>false</send_logical_errors></send_crash_reports>
    </clickhouse>`
    writeFileSync(join(this.#directory, 'config.xml'), config)
    this.#start()
  }

  /** Returns the rows as CSV. */
  async query(sql: string): Promise<string> {
    this.#child.stdin.write(`${sql}\n`)
    const line = await this.#answers.next()
    if (line.done) throw new Error(`ClickHouse has ended during ${sql}\n${this.#errorOutput.slice(-3000)}`)
    const { rows, error } = JSON.parse(line.value) as { rows: string; error?: string }
    if (error !== undefined) throw new QueryError(`${sql}: ${error}`)
    return rows
  }

  log(): string {
    return readFileSync(join(this.#directory, 'clickhouse.log'), 'utf8')
  }

  /** Kills the process, and starts another one with the same files. */
  async restart(): Promise<void> {
    await this.#kill()
    this.#start()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#kill()
    removeServerDirectory(this.#directory)
  }

  #start(): void {
    // Without this variable, ClickHouse's library for S3 may ask a cloud's metadata service.
    this.#child = spawn(this.#python, ['-c', PROGRAM], { cwd: this.#directory, env: { AWS_EC2_METADATA_DISABLED: 'true' } })
    this.#child.stderr.on('data', (chunk: Buffer) => (this.#errorOutput += chunk.toString()))
    // `query` reports the end of the process.
    this.#child.stdin.on('error', () => undefined)
    this.#closed = once(this.#child, 'close')
    this.#answers = createInterface(this.#child.stdout)[Symbol.asyncIterator]()
  }

  async #kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#closed
  }
}
