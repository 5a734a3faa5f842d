// Runs the server and the client on each JavaScript runtime.

import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import { documentedFile } from '../../support/documented-file.ts'
import { freePort } from '../../support/server-process.ts'
import { installRuntime, type Runtime, SOURCES } from './runtimes.ts'

const file = (path: string): string => fileURLToPath(new URL(path, import.meta.url))
const PROGRAM = file('../../../dist/bundle/main.js')
const KEYS = file('../../support/golden/tls')
/**
 * The arguments for the test runners of other runtimes. Deno must not type-check, since it would use the repository's sources.
 */
const TEST_WORDS: Readonly<Record<string, readonly string[]>> = {
  Bun: ['test'],
  Deno: ['test', '--allow-all', '--no-check'],
}
const SEEN = 'one two gone 500000\n'

/** A server on the runtime, with a plain and a TLS client port. It stops when disposed. */
class Server implements AsyncDisposable {
  readonly port: number
  readonly securePort: number
  readonly #directory: string
  readonly #process: ReturnType<typeof spawn>
  log = ''

  private constructor(runtime: Runtime, port: number, securePort: number) {
    this.port = port
    this.securePort = securePort
    this.#directory = mkdtempSync(join(tmpdir(), 'tskeeper-runtime-'))
    const configPath = join(this.#directory, 'zoo.cfg')
    const lines = [
      `dataDir=${this.#directory}/data`,
      `clientPort=${port}`,
      'clientPortAddress=127.0.0.1',
      `secureClientPort=${securePort}`,
      'secureClientPortAddress=127.0.0.1',
      `ssl.keyStore.location=${KEYS}/server.pem`,
      `ssl.trustStore.location=${KEYS}/authority.pem`,
      'admin.enableServer=false',
    ]
    writeFileSync(configPath, lines.join('\n'))
    const [program, ...args] = runtime.command
    const options = { env: { ...process.env, ZOO_LOG_LEVEL: 'DEBUG' } }
    this.#process = spawn(program, [...args, PROGRAM, 'serve', configPath], options)
    for (const output of [this.#process.stdout, this.#process.stderr])
      output?.on('data', (text: Buffer) => (this.log += text.toString()))
  }

  static async start(runtime: Runtime): Promise<Server> {
    return new Server(runtime, await freePort(), await freePort())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#process.exitCode === null) {
      this.#process.kill()
      await once(this.#process, 'exit')
    }
    rmSync(this.#directory, { recursive: true, force: true })
  }
}

async function visit({ command: [program, ...args] }: Runtime, port: number, ...keys: string[]): Promise<string> {
  const words = [...args, file('visit.mjs'), `127.0.0.1:${port}`, ...keys]
  return (await promisify(execFile)(program, words)).stdout
}

const NODE: Runtime = { name: 'Node', command: [process.execPath] }

describe.each([NODE, ...SOURCES.map(installRuntime)])('$name', (runtime) => {
  const isNode = runtime === NODE

  test('server and client work, and the log says how clients are served', async () => {
    await using server = await Server.start(runtime)
    expect(await visit(runtime, server.port)).toBe(SEEN)
    expect(server.log).toContain(isNode ? 'Clients are served on native handles' : 'Clients are served on ordinary sockets')
  })

  test('server and client work over TLS', async () => {
    await using server = await Server.start(runtime)
    expect(await visit(runtime, server.securePort, KEYS)).toBe(SEEN)
  })

  test("the runtime's test runner runs the manual's example tests", async () => {
    // Create the directory inside the repository, so that the packages resolve.
    const directory = mkdtempSync(file('./.documented-'))
    try {
      const write = (name: string, text: string): void => writeFileSync(join(directory, name), text)
      write('greeting.node.test.mjs', documentedFile('greeting.node.test.mjs'))
      if (runtime.name === 'Bun')
        write('greeting.test.mjs', documentedFile('greeting.test.mjs').replace("'vitest'", "'bun:test'"))
      const { stdout, stderr } = await promisify(execFile)(runtime.command[0], TEST_WORDS[runtime.name] ?? ['--test'], {
        cwd: directory,
      })
      expect(stdout + stderr).toMatch(runtime.name === 'Bun' ? / 2 pass\n 0 fail/ : /pass 1\b|1 passed/)
    } finally {
      rmSync(directory, { recursive: true })
    }
  })
})

test("under Node's permission model, the server reports that it cannot sync files", async () => {
  const flags = ['--permission', '--allow-fs-read=*', '--allow-fs-write=*']
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-runtime-'))
  const outcome = await promisify(execFile)(process.execPath, [
    ...flags,
    PROGRAM,
    'serve',
    String(await freePort()),
    directory,
  ]).catch((error: { readonly stdout: string }) => error)
  rmSync(directory, { recursive: true })
  expect(outcome.stdout).toContain('forbids to sync files (fsync)')
  expect(outcome.stdout).toContain('Start the server without --permission')
})
