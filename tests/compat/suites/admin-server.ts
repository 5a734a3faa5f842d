/**
 * Compares the admin server's answers as texts. Symbols replace values that differ between runs (numbers, paths, addresses,
 * versions). All the rest must be equal to the character: names, their order, types and layout. `--apache 3.9` also compares the
 * features of newer releases.
 */
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { RawClient } from '../../support/raw-client.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { freePort, type ServerConfig, type ServerProcess, type ServerTarget } from '../../support/server-process.ts'
import { dumpTree } from '../../support/tree.ts'
import { startCompatServer } from '../compat-server.ts'
import { check, checkEqual, runCase, type Suite, type SuiteContext } from '../suite.ts'
import { JAVA, ZOOKEEPER_JAR } from './cli-session.ts'
import { withOneMemoryName } from './protocol/four-letter-words.ts'

const HOST = '127.0.0.1'
const ROOT = { Authorization: 'digest root:secret' }
const READERS: readonly ServerTarget[] = ['apache', 'ours']

export const adminServerSuite: Suite = {
  name: 'admin-server',
  purpose: 'the responses of the admin server, and backups exchanged between both servers',
  software: [
    { file: ZOOKEEPER_JAR, debianPackage: 'zookeeper' },
    { command: JAVA },
    { file: '/usr/share/java/servlet-api.jar', debianPackage: 'libservlet-api-java' },
  ],
  run: runAdminServer,
}

/** Snapshots over HTTP exist since 3.9; Debian's server is older. */
function hasSnapshots(): boolean {
  return process.env['APACHE_CLASS_PATH'] !== undefined
}

interface Answer {
  readonly status: number
  readonly type: string
  readonly body: Buffer
}

class AdminServer {
  readonly port: number
  readonly server: ServerProcess

  constructor(port: number, server: ServerProcess) {
    this.port = port
    this.server = server
  }

  static async start(
    context: SuiteContext,
    target: ServerTarget,
    config: ServerConfig = {},
    directory: string = mkdtempSync(join(context.directory, 'server-')),
  ): Promise<AdminServer> {
    const port = await freePort()
    const server = await startCompatServer(context, {
      target,
      directory,
      config: {
        'admin.enableServer': 'true',
        'admin.serverAddress': HOST,
        'admin.serverPort': port,
        // Has no effect in 3.8, which has no snapshots over HTTP.
        'admin.rateLimiterIntervalInMS': 1,
        ...config,
      },
    })
    return new AdminServer(port, server)
  }

  ask(path: string, method = 'GET', headers: Readonly<Record<string, string>> = {}, body?: Uint8Array): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const asking = request({ host: HOST, port: this.port, path, method, headers, agent: false }, (response) => {
        const chunks: Buffer[] = []
        response.on('data', (chunk: Buffer) => chunks.push(chunk))
        response.on('error', reject)
        response.on('end', () =>
          resolve({
            status: response.statusCode ?? 0,
            type: (response.headers['content-type'] ?? '').replace(/;.*/, ''),
            body: Buffer.concat(chunks),
          }),
        )
      })
      asking.on('error', reject)
      asking.end(body)
    })
  }

  async command(name: string): Promise<string> {
    const { status, type, body } = await this.ask(`/commands/${name}`)
    checkEqual([status, type], [200, 'application/json'], `status and type of ${name}`)
    return body.toString()
  }

  stop(): Promise<unknown> {
    return this.server.stop()
  }
}

/** Replaces the values that differ between runs by symbols. */
function shapeOf(text: string): string {
  return text
    .replaceAll(/"version" : ".*"/g, '"version" : VERSION')
    .replaceAll(/"(\/[^"]*\/version-2)"/g, 'DIRECTORY')
    .replaceAll(/-?\d+\.\d+(?![.\d])/g, '#.#')
    .replaceAll(/-?\b(0x)?[0-9a-f]*\d[0-9a-f]*\b/g, '#')
}

/**
 * The order of these objects' fields varies between starts of Apache's server. It also lists expiry times that have no sessions.
 */
function settled(text: string): string {
  return text
    .replaceAll(/("(?:server_stats|quorum_address|election_address)" : \{\n)(.*?)(\n {2}\})/gs, (_all, start, fields, end) => {
      const lines = String(fields).split(/,\n(?= {4}")/)
      return `${start}${lines.sort().join(',\n')}${end}`
    })
    .replaceAll(/ {4}"#" : \[ \],\n/g, '')
}

/** Commands with the same answer format in 3.8 and 3.9. */
const SHAPES: readonly string[] = [
  'configuration',
  'connections',
  'dirs',
  'dump',
  'get_trace_mask',
  'hash',
  'is_read_only',
  'last_snapshot',
  'leader',
  'observers',
  'ruok',
  'server_stats',
  'stats',
  'voting_view',
  'watch_summary',
  'watches',
  'watches_by_path',
  'zabstate',
  'connection_stat_reset',
  'observer_connection_stat_reset',
  'stat_reset',
  'set_trace_mask',
  'set_trace_mask?traceMask=308',
  'set_trace_mask?traceMask=z',
  // The commands by their short names.
  'conf',
  'cons',
  'stat',
  'wchc',
  'nosuch',
  'ruok/',
  'RUOK',
]

async function runAdminServer(context: SuiteContext): Promise<void> {
  const admin = await AdminServer.start(context, context.target)
  try {
    const client = await RawClient.connect(HOST, admin.server.port, { pingIntervalMs: 0 })
    await client.create('/h1', 'x')
    await client.create('/h1/mine', 'x', RawCreateMode.ephemeral)
    await client.getData('/h1', true)
    await client.exists('/none', true)
    for (const command of SHAPES) {
      await runCase(context, `the answer to ${command}`, async () => settled(shapeOf(await admin.command(command))))
    }
    await runCase(context, 'ids and zxids are 64-bit integers', async () => {
      const text = await admin.command('connections')
      check(text.includes(`"session_id" : ${client.sessionId},`), `the session ${client.sessionId} is not in ${text}`)
    })
    await runCase(context, 'the keys of the environment command', async () =>
      withOneMemoryName(namesOf(await admin.command('environment'))),
    )
    await runCase(context, 'the keys and types of the monitor command', async () => monitorNames(await admin.command('monitor')))
    await runCase(context, 'unknown methods and paths', async () => {
      const asked = [
        ['/other', 'GET'],
        ['/commands/ruok', 'PUT'],
        ['/commands/ruok', 'DELETE'],
        ['/commands/ruok', 'TRACE'],
        ['/commands/ruok', 'HEAD'],
      ] as const
      return Promise.all(asked.map(async ([path, method]) => [method, path, (await admin.ask(path, method)).status]))
    })
    client.destroy()
  } finally {
    await admin.stop()
  }
  await runCase(context, 'the responses of a leader', () => memberThatLeads(context))
  if (!hasSnapshots()) return
  await runCase(context, 'authorization of the snapshot command', () => whoMay(context))
  await runCase(context, 'a backup from this server can be restored on both servers', () => backupForBoth(context))
}

/** Names that only our server has: the version, the runtime, and counters of older releases. */
const OUR_NAMES: ReadonlySet<string> = new Set([
  'node.version',
  'version',
  'fsync_threshold_exceed_count',
  'followers',
  'too_long_transactions_rejected',
  'certificate_expires_in_days',
  'data_disk_free_bytes',
  'memory_limit',
  'memory_refused_writes',
  'queue_indexes_refused',
  'memory_used',
  'sequence_counter_max',
  'connections_kept',
  'connections_not_kept',
  'connection_rejected_open_files',
  'disk_pending_time',
  'failed_side_jobs',
  'disk_repairs_count',
  'writes_held_back',
  'log_disk_free_bytes',
])
/** Names that exist only since 3.9 or later. */
const NEWER = /^(snapshot|restore)_.*_count$|_restore_time$|^op_count_|^ttl_node_/

function namesOf(text: string): string[] {
  return Object.keys(JSON.parse(text) as object).filter((name) => !OUR_NAMES.has(name))
}

/** The metrics have no fixed order. */
function monitorNames(text: string): string[] {
  const entries = [...text.matchAll(/^ {2}"([^"]+)" : (.*?),?$/gm)].filter(
    ([, name = '']) => !OUR_NAMES.has(name) && !NEWER.test(name) && !name.includes('per_namespace'),
  )
  return entries.map(([, name = '', value = '']) => `${name} ${shapeOf(value)}`).sort()
}

/** The cheapest leader is an ensemble of one voter. */
async function memberThatLeads(context: SuiteContext): Promise<unknown> {
  const directory = mkdtempSync(join(context.directory, 'member-'))
  mkdirSync(join(directory, 'data'))
  writeFileSync(join(directory, 'data', 'myid'), '1\n')
  const member = `${HOST}:${await freePort()}:${await freePort()}`
  const config = { standaloneEnabled: 'false', initLimit: 20, syncLimit: 10, 'server.1': member }
  const admin = await AdminServer.start(context, context.target, config, directory)
  try {
    const commands = ['leader', 'voting_view', 'zabstate', 'observers', 'server_stats', 'configuration']
    const answers: Record<string, string> = {}
    for (const name of commands) answers[name] = settled(shapeOf(await admin.command(name)))
    const monitor = await admin.command('monitor')
    return { ...answers, monitor: shapeOf(monitor).split('\n').slice(0, 4) }
  } finally {
    await admin.stop()
  }
}

async function whoMay(context: SuiteContext): Promise<unknown> {
  const admin = await AdminServer.start(context, context.target)
  try {
    const client = await RawClient.connect(HOST, admin.server.port)
    const headers = [{}, { Authorization: 'digest' }, { Authorization: 'x509 a' }, { Authorization: 'ip' }, ROOT]
    const answers: unknown[] = []
    const askAll = async (): Promise<void> => {
      for (const header of headers) {
        const { status, body } = await admin.ask('/commands/snapshot?streaming=false', 'GET', header)
        answers.push([status, body.toString()])
      }
    }
    await askAll()
    await client.auth('digest', 'root:secret')
    await client.setAcl('/', [{ perms: 31, scheme: 'auth', id: '' }])
    await askAll()
    client.destroy()
    return answers
  } finally {
    await admin.stop()
  }
}

function withoutConfig(tree: Awaited<ReturnType<typeof dumpTree>>): unknown {
  return tree.filter(({ path }) => path !== '/zookeeper/config')
}

async function backupForBoth(context: SuiteContext): Promise<unknown> {
  const source = await AdminServer.start(context, context.target)
  const client = await RawClient.connect(HOST, source.server.port)
  for (let i = 0; i < 20; i++) await client.create(`/node-${i}`, `data ${i}`)
  await client.create('/mine', 'x', RawCreateMode.ephemeral)
  const tree = await dumpTree(client)
  const backup = await source.ask('/commands/snapshot', 'GET', ROOT)
  client.destroy()
  await source.stop()
  checkEqual([backup.status, backup.type], [200, 'application/octet-stream'], 'the backup')
  for (const target of READERS) {
    const admin = await AdminServer.start(context, target)
    try {
      const headers = { ...ROOT, 'Content-Type': 'application/octet-stream' }
      const { status, body } = await admin.ask('/commands/restore', 'POST', headers, backup.body)
      checkEqual([status, Object.keys(JSON.parse(body.toString()) as object)], [200, ['last_zxid', 'command', 'error']], target)
      const reader = await RawClient.connect(HOST, admin.server.port)
      // Our server marks restored data in the configuration node.
      checkEqual(withoutConfig(await dumpTree(reader)), withoutConfig(tree), `the tree that the server of ${target} has`)
      reader.destroy()
    } finally {
      await admin.stop()
    }
  }
  return null
}
