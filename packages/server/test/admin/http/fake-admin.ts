// An admin server for tests, with fixed values and without a port.

import { EphemeralChecksums, type Steps } from '@tskeeper/core'
import { Perm } from '@tskeeper/protocol/server'
import { RecordingLogger } from '../../../../../tests/support/recording-logger.ts'
import { PreparerFixture } from '../../../../core/test/txn/preparer-fixture.ts'
import type { BackupControl, OpenSnapshotFile, RestoreTargetInfo } from '../../../src/admin/backup-control.ts'
import type { AdminContext } from '../../../src/admin/http/admin-context.ts'
import { Router, type RouteTable } from '../../../src/admin/http/router.ts'
import { adminRoutes } from '../../../src/admin/http/routes.ts'
import type { LoadMeter } from '../../../src/admin/load-meter.ts'
import type { HttpRequest } from '../../../src/runtime/http.ts'
import { nodeRuntime } from '../../../src/runtime/node/node-runtime.ts'
import type { Runtime } from '../../../src/runtime/runtime.ts'
import { Scheduler } from '../../../src/runtime/scheduler.ts'
import { generateDigest } from '../../../src/security/auth/digest-provider.ts'
import { load } from '../../config/config-fixtures.ts'
import { unlimitedMemory } from '../../fake-memory.ts'
import { accessControlOf } from '../../security/auth/sample-access.ts'
import { SampleTree } from '../console/sample-tree.ts'
import { FakeServerView } from '../fake-server-view.ts'

/** Everybody may read the root, and `root:pw` and one address may do everything. */
const ROOT_ACL = [
  { perms: Perm.read, scheme: 'world', id: 'anyone' },
  { perms: Perm.all, scheme: 'digest', id: generateDigest('root:pw') },
  { perms: Perm.all, scheme: 'ip', id: '10.0.0.7' },
]

export class FakeData implements BackupControl {
  restored: string[] = []
  failure: Error | null = null

  describe(): RestoreTargetInfo {
    return { sessionIds: [1n, -1n], restoredAt: 0x1ffffffff, wasUsed: true, pathsWithoutAcl: [] }
  }

  ephemeralMarks(): Steps<EphemeralChecksums> {
    return EphemeralChecksums.of(new PreparerFixture().database)
  }

  async takeSnapshot(): Promise<OpenSnapshotFile> {
    if (this.failure !== null) throw this.failure
    return {
      zxid: 0x72,
      sizeBytes: 3,
      async *read() {
        yield new TextEncoder().encode('abc')
      },
      close: () => {},
    }
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<number> {
    let text = ''
    for await (const chunk of chunks) text += new TextDecoder().decode(chunk)
    if (this.failure !== null) throw this.failure
    this.restored.push(text)
    return 0x72
  }
}

export interface FakeAdminResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
}

export interface AdminRequestOptions {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | AsyncIterable<string>
}

export class FakeAdmin {
  readonly view: FakeServerView = new FakeServerView()
  readonly data: FakeData = new FakeData()
  readonly tree: SampleTree = new SampleTree()
  readonly context: AdminContext
  readonly table: RouteTable
  readonly #router: Router

  /** `lines` are added to the configuration. */
  constructor(lines = '', runtime: Partial<Runtime> = {}) {
    const { config } = load(
      `dataDir=/var/lib/zk\nclientPort=2181\nDigestAuthenticationProvider.superDigest=${generateDigest('super:pw')}\n${lines}`,
    )
    const { database } = this.tree
    this.tree.setAcl('/', ROOT_ACL)
    this.context = {
      config,
      runtime: { ...nodeRuntime(), ...runtime },
      logger: new RecordingLogger(),
      view: this.view,
      data: this.data,
      moveLeader: null,
      loadMeter: async () => ({ report: async () => null }) as unknown as LoadMeter,
      accessControl: accessControlOf(database, config),
      console: null,
      memory: unlimitedMemory(),
      scheduler: Scheduler.of(nodeRuntime()),
    }
    this.table = adminRoutes(this.context)
    this.#router = new Router(this.table)
  }

  async ask(target: string, { method = 'GET', headers = {}, body = '' }: AdminRequestOptions = {}): Promise<FakeAdminResponse> {
    const { pathname, searchParams } = new URL(target, 'http://here')
    const request: HttpRequest = {
      method,
      path: pathname,
      query: searchParams,
      remoteAddress: '127.0.0.1',
      ended: new AbortController().signal,
      header: (name) => headers[name] ?? null,
      async *body() {
        for await (const chunk of typeof body === 'string' ? [body] : body) yield new TextEncoder().encode(chunk)
      },
    }
    const response = await this.#router.handle(request)
    return { status: response.status, headers: response.headers ?? {}, body: await textOf(response.body) }
  }
}

async function textOf(body: string | Uint8Array | AsyncIterable<string | Uint8Array> = ''): Promise<string> {
  if (typeof body === 'string') return body
  if (body instanceof Uint8Array) return new TextDecoder().decode(body)
  let text = ''
  for await (const chunk of body) text += await textOf(chunk)
  return text
}
