import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { ProcessGroup } from '@tskeeper/harness/logged-process'
import { freePort } from '@tskeeper/harness/ports'
import { LOOPBACK_HOST, sleep } from '../compare/server-probes.ts'
import { LoadGeneratorMeter } from '../load/generator-usage.ts'
import { LatencyHistogram, type LatencySummary } from '../load/histogram.ts'
import { GrpcConnection } from './grpc-connection.ts'

/** A closed loop of reads: each connection keeps `window` of them in flight. */
export interface ReadLoadOptions {
  readonly connections: number
  readonly window: number
  readonly warmupS: number
  readonly durationS: number
}

/** The measurements of one read load test. */
export interface ReadLoadResult {
  readonly perS: number
  readonly latencyUs: LatencySummary
  readonly generatorCores: number
}

/** The number of keys, the same as in the workloads for tskeeper. */
const KEY_COUNT = 1000
export const VALUE_BYTES = 1024
const START_ATTEMPTS = 100
const START_INTERVAL_MS = 200
export const ETCD_PUT_METHOD = '/etcdserverpb.KV/Put'

/** The version that `program --version` reports; null if the program is not etcd's server. */
export function etcdVersion(program: string): string | null {
  return /^etcd Version: (\S+)/.exec(spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1] ?? null
}

/** An etcd cluster on the loopback, with default settings and a thousand keys. */
export class EtcdCluster {
  readonly groups: ProcessGroup[] = []
  readonly ports: number[] = []
  private readonly launchers: (() => ProcessGroup)[] = []
  private readonly entries = Array.from({ length: KEY_COUNT }, (_, index) => ({
    /** A `RangeRequest` that has only a key is a linearizable read of that key. */
    key: encodeProtobufBytesField(1, Buffer.from(`/load/k${index}`)),
    value: randomBytes(VALUE_BYTES),
  }))

  async start(program: string, directory: string, size: number): Promise<void> {
    const peers: string[] = []
    for (let index = 0; index < size; index++) {
      this.ports.push(await freePort())
      peers.push(`http://${LOOPBACK_HOST}:${await freePort()}`)
    }
    const cluster = peers.map((peer, index) => `etcd-${index}=${peer}`).join(',')
    for (const [index, peer] of peers.entries()) {
      const name = `etcd-${index}`
      const client = `http://${LOOPBACK_HOST}:${this.ports[index]}`
      const args = [
        ...[`--name=${name}`, `--data-dir=${join(directory, name)}`, `--initial-cluster=${cluster}`],
        ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
        ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
      ]
      this.launchers.push(
        () => new ProcessGroup({ command: [program, ...args], directory, logPath: join(directory, `${name}.log`) }),
      )
      this.launch(index)
    }
    for (let attempt = 1; !(await this.putAll()); attempt++) {
      if (attempt === START_ATTEMPTS) throw new Error(`etcd does not serve; its log ends with:\n${this.groups[0]?.logTail()}`)
      await sleep(START_INTERVAL_MS)
    }
  }

  /** Starts the process of a member, with the data that it has. */
  launch(index: number): void {
    this.groups[index] = (this.launchers[index] as () => ProcessGroup)()
  }

  async stop(): Promise<void> {
    await Promise.all(this.groups.map((group) => group.kill()))
  }

  /** Reads random keys through all members. Rejects if a reply lacks the key's value. */
  async read({ connections, window, warmupS, durationS }: ReadLoadOptions): Promise<ReadLoadResult> {
    const links: GrpcConnection[] = []
    for (let index = 0; index < connections; index++) {
      links.push(await GrpcConnection.open(this.ports[index % this.ports.length] as number, '/etcdserverpb.KV/Range'))
    }
    let histogram = new LatencyHistogram()
    let isRunning = true
    let wrongReplies = 0
    const readNext = (link: GrpcConnection): void => {
      const { key, value } = this.entries[Math.floor(Math.random() * KEY_COUNT)] as (typeof this.entries)[number]
      const sentMs = performance.now()
      link.call(key, (reply) => {
        if (!isRunning) return
        // The value is followed by the field `count`, which takes two bytes.
        if (reply?.subarray(-VALUE_BYTES - 2, -2).equals(value) !== true) wrongReplies++
        histogram.record((performance.now() - sentMs) * 1000)
        readNext(link)
      })
    }
    for (const link of links) for (let slot = 0; slot < window; slot++) readNext(link)
    await sleep(warmupS * 1000)
    histogram = new LatencyHistogram()
    const meter = new LoadGeneratorMeter()
    await sleep(durationS * 1000)
    const { usage, interval } = meter.end()
    isRunning = false
    for (const link of links) link.close()
    if (wrongReplies > 0) throw new Error(`${wrongReplies} of etcd's replies did not have the key's value`)
    const perS = (histogram.count * 1000) / (interval.endMs - interval.beginMs)
    return { perS, latencyUs: histogram.summary(), generatorCores: usage.utilisation }
  }

  /** Writes all keys. Returns false if the cluster is not ready yet. */
  private async putAll(): Promise<boolean> {
    const link = await GrpcConnection.open(this.ports[0] as number, ETCD_PUT_METHOD).catch(() => null)
    if (link === null) return false
    try {
      for (const { key, value } of this.entries) {
        const request = Buffer.concat([key, encodeProtobufBytesField(2, value)])
        if (!(await new Promise((resolve) => link.call(request, (reply) => resolve(reply !== null))))) return false
      }
      return true
    } finally {
      link.close()
    }
  }
}

/** A Protocol Buffers field with fewer than 16,384 bytes. */
export function encodeProtobufBytesField(number: number, bytes: Buffer): Buffer {
  const length = bytes.length < 128 ? [bytes.length] : [(bytes.length & 127) | 128, bytes.length >> 7]
  return Buffer.concat([Buffer.from([(number << 3) | 2, ...length]), bytes])
}
