import type { ProcessGroup } from '@tskeeper/harness/logged-process'
import { LOOPBACK_HOST, sleep } from '../compare/server-probes.ts'
import { ETCD_PUT_METHOD, EtcdCluster, encodeProtobufBytesField } from '../etcd/etcd-cluster.ts'
import { GrpcConnection } from '../etcd/grpc-connection.ts'
import { FAILOVER_MEMBER_COUNT, type FailoverCluster, PAYLOAD_BYTES, type WriteClient } from './cluster.ts'

const TIMEOUT_MS = 60000
const POLL_INTERVAL_MS = 20

export interface EtcdOptions {
  readonly name: string
  readonly program: string
  readonly directory: string
  /** A client gives up on a write after this time. */
  readonly deadlineMs: number
}

interface Status {
  readonly header: { readonly member_id: string }
  readonly leader?: string
}

/** An etcd cluster, controlled through its JSON gateway. */
export class EtcdFailoverCluster implements FailoverCluster {
  readonly name: string
  private readonly options: EtcdOptions
  private readonly cluster = new EtcdCluster()

  constructor(options: EtcdOptions) {
    this.name = options.name
    this.options = options
  }

  start(): Promise<void> {
    return this.cluster.start(this.options.program, this.options.directory, FAILOVER_MEMBER_COUNT)
  }

  async leader(): Promise<number> {
    const statuses = await Promise.all(this.cluster.ports.map((_, member) => this.status(member)))
    const leader = statuses.findIndex((status) => status.leader === status.header.member_id)
    if (leader < 0) throw new Error('etcd has no leader')
    return leader
  }

  async moveLeader(from: number, to: number): Promise<void> {
    await this.post(from, 'maintenance/transfer-leadership', { targetID: (await this.status(to)).header.member_id })
  }

  process(member: number): ProcessGroup {
    return this.cluster.groups[member] as ProcessGroup
  }

  async revive(member: number): Promise<void> {
    this.cluster.launch(member)
    const deadlineMs = performance.now() + TIMEOUT_MS
    // A linearizable read succeeds when the member has caught up.
    while ((await this.post(member, 'kv/range', { key: btoa('/k0') }).catch(() => null)) === null) {
      if (performance.now() > deadlineMs)
        throw new Error(`etcd does not serve; its log ends with:\n${this.process(member).logTail()}`)
      await sleep(POLL_INTERVAL_MS)
    }
  }

  kill(): Promise<void> {
    return this.cluster.stop()
  }

  client(index: number): WriteClient {
    const request = Buffer.concat([
      encodeProtobufBytesField(1, Buffer.from(`/k${index}`)),
      encodeProtobufBytesField(2, Buffer.alloc(PAYLOAD_BYTES)),
    ])
    let link: GrpcConnection | null = null
    return {
      get isConnected(): boolean {
        return link?.isOpen === true
      },
      connect: async (member) => {
        link = await GrpcConnection.open(this.cluster.ports[member] as number, ETCD_PUT_METHOD).catch(() => null)
      },
      write: () =>
        new Promise((resolve) => {
          const timer = setTimeout(() => resolve(false), this.options.deadlineMs)
          link?.call(request, (reply) => {
            clearTimeout(timer)
            resolve(reply !== null)
          })
        }),
      close: async () => link?.close(),
    }
  }

  private async status(member: number): Promise<Status> {
    return JSON.parse(await this.post(member, 'maintenance/status', {})) as Status
  }

  private async post(member: number, path: string, body: object): Promise<string> {
    const url = `http://${LOOPBACK_HOST}:${this.cluster.ports[member]}/v3/${path}`
    const response = await fetch(url, { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(TIMEOUT_MS) })
    const text = await response.text()
    if (!response.ok) throw new Error(`etcd's ${path} failed: ${text}`)
    return text
  }
}
