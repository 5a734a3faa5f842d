// Fuzz targets for the parsers behind the admin port of an in-process server. For any input, the server must keep serving and log
// no internal error.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { gzipSync } from 'node:zlib'
import { type SeededRandom, silentLogger } from '@tskeeper/protocol/basics'
import { adler32, ByteWriter } from '@tskeeper/protocol/server'
import { configFromProperties } from '../../../packages/server/src/config/load-config.ts'
import { nodeRuntime } from '../../../packages/server/src/runtime/node/node-runtime.ts'
import { generateDigest } from '../../../packages/server/src/security/auth/digest-provider.ts'
import { startServer } from '../../../packages/server/src/server.ts'
import type { RunningServer } from '../../../packages/server/src/serving/running-server.ts'
import { SnappyFrameEncoder } from '../../../packages/storage/src/snapshot/snappy-frames.ts'
import { writeSnapshotNow } from '../../../packages/storage/src/snapshot/snapshot-writer.ts'
import { emptyDisk } from '../../../packages/storage/test/log/sample-log.ts'
import { ListSource, sampleTree, writerOptions } from '../../../packages/storage/test/snapshot/sample-snapshot.ts'
import { mutateBytes, mutateJson, pick } from './mutations.ts'

const HOST = '127.0.0.1'
const PASSWORD = 'the password of the console'
/** The fuzzer is the super user, so that a corrupted root ACL cannot lock it out. */
const SUPER = 'super:fuzz'
const SEAL_BYTES = 13

const GETS = [
  '/commands/stats',
  '/commands/watches_by_path',
  '/commands/set_trace_mask?traceMask=306',
  '/metrics?name[]=znode_count',
  '/health/ready',
  '/console/index.html',
  '/console/api/node?path=/zookeeper',
  '/console/api/children?path=/&after=a&limit=5&filter=z&order=name',
  '/console/api/search?path=/&text=quota',
  '/console/api/session?id=0x1',
  '/console/api/export?path=/zookeeper',
]
const POSTS: readonly (readonly [string, object])[] = [
  ['/console/api/create', { path: '/a', data: 'YQ==', isSequential: false }],
  ['/console/api/set-data', { path: '/a', data: 'Yg==', version: -1 }],
  ['/console/api/set-acl', { path: '/a', version: -1, acl: [{ scheme: 'world', id: 'anyone', permissions: 'cdrwa' }] }],
  ['/console/api/delete', { path: '/a', count: 1, version: -1 }],
  ['/commands/shed_connections', { percentage: 0 }],
]
const QUESTION = { ask: 'changes', path: '/a', isRecursive: true, since: { zxid: 1 }, countMax: 2 }

export class FuzzedServer {
  private readonly errors: unknown[] = []
  private running: RunningServer | null = null
  private cookie = ''

  async start(directory: string, memoryLimit: number): Promise<void> {
    const runtime = nodeRuntime()
    const logger = { ...silentLogger, error: (...parts: unknown[]) => void this.errors.push(parts) }
    const settings = {
      dataDir: directory,
      clientPortAddress: HOST,
      clientPort: 2181,
      forceSync: 'no',
      preAllocSize: 64,
      ioThreads: 0,
      memoryLimit,
      'admin.serverAddress': HOST,
      'admin.serverPort': 0,
      'admin.rateLimiterIntervalInMS': 0,
      'console.password': PASSWORD,
      'DigestAuthenticationProvider.superDigest': generateDigest(SUPER),
    }
    const properties = new Map(Object.entries(settings).map(([key, value]) => [key, String(value)]))
    const config = configFromProperties(properties, {
      disk: runtime.disk,
      logger,
      workingDirectory: directory,
      properties: new Map(),
    })
    this.running = await startServer({ ...config, clientPort: 0 }, { runtime, logger })
    void this.running.closed.then((error) => this.errors.push(error))
    const signedIn = await this.send(this.request('/console/api/sign-in', JSON.stringify({ password: PASSWORD })))
    this.cookie = /^set-cookie: ([^;]*)/im.exec(signedIn)?.[1] ?? ''
    const [user, password] = SUPER.split(':')
    assert.match(await this.send(this.request('/console/api/identity', JSON.stringify({ user, password }))), /"editing":"on"/)
  }

  async stop(): Promise<void> {
    await this.running?.stop()
  }

  /** Returns whether the request was served. */
  async fuzzHttp(random: SeededRandom): Promise<boolean> {
    const [path, body] = pick(random, POSTS)
    const bytes = pick(random, [
      () => mutateBytes(random, this.request(pick(random, GETS))),
      () => this.request(encodeURI(mutateBytes(random, pick(random, GETS)).toString())),
      () => mutateBytes(random, this.request(path, JSON.stringify(body))),
      () => this.request(path, mutateJson(random, body)),
      () => this.request(path, mutateBytes(random, JSON.stringify(body))),
      () =>
        this.request(
          `/history?question=${encodeURIComponent(mutateJson(random, random.below(8) === 0 ? QUESTION : { ask: 'tree', at: {} }))}`,
        ),
    ])()
    const answer = await this.send(bytes)
    assert.doesNotMatch(answer, /Internal Server Error/)
    await this.check()
    return answer.startsWith('HTTP/1.1 200')
  }

  /** Returns whether the backup was restored. */
  async fuzzBackup(random: SeededRandom): Promise<boolean> {
    const pack = pick(random, [(bytes: Uint8Array) => bytes, gzipSync, snappy])
    // With a correct checksum, the corrupted data gets past the parser and into the tree.
    const backup =
      random.below(4) === 0 ? mutateBytes(random, pack(sealed(UNSEALED))) : pack(sealed(mutateBytes(random, UNSEALED)))
    const isRestored = (await this.send(this.request('/commands/restore?anew=true', backup))).startsWith('HTTP/1.1 200')
    if (isRestored) assert.match(await this.send(this.request('/commands/snapshot')), /^HTTP\/1.1 200/)
    await this.check()
    return isRestored
  }

  private async check(): Promise<void> {
    const ready = await this.send(this.request('/health/ready'))
    assert.deepEqual(this.errors, [])
    assert.match(ready, /^HTTP\/1.1 200/)
  }

  private request(target: string, body: Uint8Array | string | null = null): Buffer {
    const lines = [
      `${body === null ? 'GET' : 'POST'} ${target} HTTP/1.1`,
      `Host: ${HOST}:${this.running?.adminPort}`,
      `Authorization: digest ${SUPER}`,
      `Cookie: ${this.cookie}`,
      'Content-Type: application/json',
      `Content-Length: ${Buffer.byteLength(body ?? '')}`,
    ]
    return Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`), Buffer.from(body ?? '')])
  }

  /** Sends the bytes, and returns everything received until the connection closes. */
  private async send(bytes: Uint8Array): Promise<string> {
    const socket = connect(this.running?.adminPort ?? 0, HOST)
    let answer = ''
    socket.setEncoding('latin1').on('data', (text: string) => (answer += text))
    socket.end(bytes)
    // The server may reset a connection whose request it cannot read.
    await once(socket, 'close').catch(() => socket.destroy())
    return answer
  }
}

const UNSEALED = unsealedBackup()

function unsealedBackup(): Uint8Array {
  const disk = emptyDisk()
  const source = new ListSource(sampleTree(6, 10), 7, [{ id: 1n, timeoutMs: 30_000 }])
  const path = writeSnapshotNow({ ...writerOptions(disk, source), isDigestWritten: false, isLastZxidWritten: false })
  return disk.readFile(path).subarray(0, -SEAL_BYTES)
}

function sealed(bytes: Uint8Array): Uint8Array {
  const out = new ByteWriter()
  out.writeBytes(bytes)
  out.writeNumber(adler32(bytes, 0, bytes.length, 1))
  out.writeString('/')
  return out.toBytes()
}

function snappy(bytes: Uint8Array): Uint8Array {
  const encoder = new SnappyFrameEncoder()
  return Buffer.concat([encoder.begin(), encoder.encode(bytes, bytes.length)])
}
