// Each command and background job against each failure, on all members at once. A job may fail, but the ensemble must serve.

import { execFile, execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ProcessEnsemble, SUPER_IDENTITY } from '../support/process-ensemble.ts'
import type { RawClient } from '../support/raw-client.ts'
import { fourLetterWord, freePort, releasePort } from '../support/server-process.ts'
import { delay, expect, type FaultSuite } from './suite.ts'
import { MemoryMount } from './temporary-mount.ts'

const COMMAND = fileURLToPath(new URL('../../dist/bundle/main.js', import.meta.url))
const COMMAND_LIMIT_MS = 120_000
const SNAP_COUNT = 200
const VALUE_COUNT = 8
const VALUE_BYTES = 500_000
const WORDS = ['conf', 'cons', 'dirs', 'dump', 'envi', 'hash', 'mntr', 'stat', 'wchs']

interface Mishap {
  readonly name: string
  /** Whether the transaction logs are on the disk, too. It always has the configuration, the snapshots and the server's own logs. */
  readonly hasLogs?: true
  /** Returns a function that ends the failure. */
  begin(disk: MemoryMount, pid: number): () => void
}

const MISHAPS: readonly Mishap[] = [
  {
    name: 'little room',
    hasLogs: true,

    begin: (disk) => disk.leaveBytes((VALUE_COUNT * VALUE_BYTES) / 2),
  },
  { name: 'no room', begin: (disk) => disk.leaveBytes(0) },
  { name: 'no inodes', begin: (disk) => disk.leaveNoInodes() },
  { name: 'a read-only directory', begin: (disk) => disk.makeReadOnly() },
  { name: 'a missing directory', begin: (disk) => remove(join(disk.path, 'data', 'version-2')) },
  { name: 'few descriptors', begin: (_, pid) => leaveDescriptors(pid, 6) },
]

export const sideJobsSuite: FaultSuite = {
  name: 'side-jobs',
  cases: MISHAPS.map((mishap) => ({
    name: `with ${mishap.name} on all members, the ensemble serves through every command and background job`,
    only: 'ours',
    run: () => withMishap(mishap),
  })),
}

/** The failure needs no end, because the server creates the directory again and fills it from memory. */
function remove(path: string): () => void {
  renameSync(path, `${path}.gone`)
  return () => expect(existsSync(path), `${path} was not created again`)
}

function leaveDescriptors(pid: number, count: number): () => void {
  const limitTo = (limit: number): void => void execFileSync('prlimit', [`--pid=${pid}`, `--nofile=${limit}:`])
  limitTo(readdirSync(`/proc/${pid}/fd`).length + count)
  return () => limitTo(1024)
}

/** Three members that start together can have two winners. Without a silence limit, the lone one would wait for `initLimit`. */
async function launchInTurn(ensemble: ProcessEnsemble): Promise<void> {
  for (const id of ensemble.ids) {
    await ensemble.launch(id)
    if (id > 1) await ensemble.whenServing()
  }
}

async function withMishap(mishap: Mishap): Promise<string> {
  const members = await Promise.all([1, 2, 3].map(async (id) => ({ id, disk: new MemoryMount(64), port: await freePort() })))
  try {
    await using ensemble: ProcessEnsemble = await ProcessEnsemble.plan(
      members.map(() => ({ target: 'ours' })),
      {
        config: {
          // A busy machine must cause no election.
          tickTime: 10_000,
          'leader.silenceLimitMs': 0,
          snapCount: SNAP_COUNT,
          reconfigEnabled: 'true',
          'audit.enable': 'true',
          'autopurge.purgeInterval': '1s',
          'admin.enableServer': 'true',
          'admin.serverAddress': '127.0.0.1',
          'admin.rateLimiterIntervalInMS': 1,
        },
        memberConfig: (id) => ({
          'admin.serverPort': members[id - 1]?.port ?? null,
          dataLogDir: mishap.hasLogs ? null : join(ensemble.directory, `transactions-${id}`),
        }),
      },
    )
    for (const { id, disk } of members) symlinkSync(disk.path, ensemble.serverDirectory(id))
    await launchInTurn(ensemble)
    const jobs = new Jobs(ensemble)
    await jobs.prepare()
    const ends = members.map(({ id, disk }) => mishap.begin(disk, ensemble.process(id).pid))
    await jobs.runAll()
    for (const end of ends) end()
    await jobs.checkRecovery()
    return `refused: ${jobs.refused.join(', ') || 'nothing'}`
  } finally {
    for (const { disk, port } of members) {
      disk.remove()
      releasePort(port)
    }
  }
}

class Jobs {
  /** The commands that ended with an error. */
  readonly refused: string[] = []
  readonly #ensemble: ProcessEnsemble
  readonly #backups: string
  #clients: RawClient[] = []
  #lastValue = ''

  constructor(ensemble: ProcessEnsemble) {
    this.#ensemble = ensemble
    this.#backups = join(ensemble.directory, 'backups')
    mkdirSync(this.#backups)
  }

  async prepare(): Promise<void> {
    const client = await this.#ensemble.connect(1)
    for (let index = 0; index < VALUE_COUNT; index++) await client.create(`/large-${index}`, 'x'.repeat(VALUE_BYTES))
    await client.create('/value', '')
    await client.close()
    await this.#mustBackUp('before.snap')
    await this.#connect()
  }

  async runAll(): Promise<void> {
    const ensemble = this.#ensemble
    for (let index = 0; index < SNAP_COUNT / 2; index++) await this.#checkService('periodic snapshots and the audit log')
    await delay(1200)
    await this.#checkService('purging')
    for (const word of WORDS) {
      for (const port of ensemble.clientPorts) await fourLetterWord(port, word, COMMAND_LIMIT_MS)
      await this.#checkService(word)
    }
    const observer = `server.4=127.0.0.1:${await freePort()}:${await freePort()}:observer;127.0.0.1:${await freePort()}`
    const commands = [
      ['status'],
      ['doctor'],
      ['top', '--once'],
      ['history', '/value'],
      ['why', '/value'],
      ['diff', '/value', '--from', '1s'],
      ['revert', '/value', '--to', '1s', '--yes'],
      ['backup', this.#backups],
      ['cleanup', '-n', '3', join(ensemble.serverDirectory(1), 'zoo.cfg')],
      ['move-leader'],
    ]
    for (const words of commands) await this.#attempt(words)
    await this.#attempt(['restore', join(this.#backups, 'before.snap'), '--yes'])
    await this.#attempt(['shell', 'reconfig', '-add', observer])
  }

  /** After the failure a backup works again, and all members start with the last write and the last list of members. */
  async checkRecovery(): Promise<void> {
    const ensemble = this.#ensemble
    await this.#mustBackUp('after.snap')
    const members = await this.#clients[0]?.getText('/zookeeper/config')
    await Promise.all(ensemble.ids.map((id) => ensemble.kill(id)))
    await launchInTurn(ensemble)
    await this.#connect()
    for (const client of this.#clients) {
      const value = await client.getText('/value')
      const list = await client.getText('/zookeeper/config')
      expect(value === this.#lastValue, `after a restart, /value is "${value}" instead of "${this.#lastValue}"`)
      expect(list?.includes('server.4') === members?.includes('server.4'), `a restart has changed\n${members}\nto\n${list}`)
    }
  }

  async #attempt(words: readonly string[]): Promise<void> {
    const [name = ''] = words
    if ((await this.#command(words)) !== null) this.refused.push(name)
    // A restore ends all sessions.
    else if (name === 'restore') await this.#connect()
    await this.#checkService(words.join(' '))
  }

  async #mustBackUp(name: string): Promise<void> {
    const failure = await this.#command(['backup', join(this.#backups, name)])
    expect(failure === null, `the backup ${name} failed without a mishap: ${failure}`)
  }

  /** Returns the output of a command that has failed, or null. */
  #command(words: readonly string[]): Promise<string | null> {
    const TSKEEPER_SERVER = `127.0.0.1:${this.#ensemble.portsOf(1).client}`
    const env = { ...process.env, TSKEEPER_SERVER, TSKEEPER_AUTH: `digest ${SUPER_IDENTITY}` }
    return new Promise((resolve, reject) => {
      execFile(process.execPath, [COMMAND, ...words], { env, timeout: COMMAND_LIMIT_MS }, (error, output, errors) => {
        if (error?.killed === true) reject(new Error(`tskeeper ${words.join(' ')} does not end`))
        else resolve(error === null ? null : output + errors)
      })
    })
  }

  async #connect(): Promise<void> {
    await this.#ensemble.whenServing()
    this.#clients = await Promise.all(this.#ensemble.ids.map((id) => this.#ensemble.connect(id, { timeoutMs: 200_000 })))
  }

  /** Writes through each member, on the connections from before the job. */
  async #checkService(job: string): Promise<void> {
    try {
      for (const client of this.#clients) await client.setData('/value', job)
      this.#lastValue = job
    } catch (error) {
      expect(false, `a write fails after ${job}: ${String(error)}\n${this.#ensemble.logTails()}`)
    }
  }
}
