// A cluster with one release of the chart, `zk`, and a client that writes to it continuously.

import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, vi } from 'vitest'
import { ContainerNetwork, ip } from '../release/container-network.ts'
import type { Pod } from './container.ts'
import { API_ADDRESS, CORE, ControlPlane } from './control-plane.ts'
import { Kubelet, type PodWorker } from './kubelet.ts'
import { DNS_ADDRESS, endpointsOf, NameServer } from './name-server.ts'

export const SET = 'zk-tskeeper'
const DEVICE = 'cluster'
const PATIENCE_MS = 300_000
const WRITE_PAUSE_MS = 200

interface StatefulSet {
  readonly metadata: { readonly generation: number }
  readonly status: { readonly observedGeneration: number; readonly updateRevision: string }
}

export class Cluster implements AsyncDisposable {
  readonly folder: string = mkdtempSync(join(tmpdir(), 'cluster-'))
  readonly plane: ControlPlane = new ControlPlane(this.folder)
  readonly names: NameServer
  readonly kubelet: Kubelet
  readonly #network = new ContainerNetwork(this.folder)
  /** The nodes whose creation the ensemble has confirmed. */
  readonly #written: string[] = []
  #writing: Promise<void> | null = null
  #lastWriteMs = 0
  #longestPauseMs = 0
  #isOver = false

  constructor() {
    chmodSync(this.folder, 0o755)
    this.#network.plugIn(DEVICE)
    for (const address of [DNS_ADDRESS, API_ADDRESS]) ip('address', 'add', `${address}/24`, 'dev', DEVICE)
    this.names = new NameServer(this.plane)
    this.kubelet = new Kubelet({ plane: this.plane, network: this.#network, folder: this.folder })
  }

  async start(machineCount: number): Promise<void> {
    await this.plane.start()
    this.kubelet.log.length = 0
    for (let i = 0; i < machineCount; i++) await this.kubelet.addMachine(`machine-${i}`)
  }

  helm(...words: string[]): Promise<string> {
    this.kubelet.note('test', `helm ${words.join(' ')}`)
    return this.plane.run('helm', words)
  }

  kubectl(...words: string[]): Promise<string> {
    this.kubelet.note('test', `kubectl ${words.join(' ')}`)
    return this.plane.run('kubectl', words)
  }

  /** The newest pod with this ordinal. */
  pod(ordinal: number): PodWorker {
    const found = [...this.kubelet.pods.values()].findLast(({ pod }) => pod.metadata.name === `${SET}-${ordinal}`)
    if (found === undefined) throw new Error(`pod ${ordinal} was never scheduled`)
    return found
  }

  /** Like `kubectl exec`. */
  async exec(ordinal: number, ...command: string[]): Promise<string> {
    return (await this.pod(ordinal).sandbox?.exec(command)) ?? ''
  }

  /** Powers off a pod's machine, and waits until Kubernetes notices. */
  async loseMachineOf(ordinal: number): Promise<void> {
    this.kubelet.down.add(this.pod(ordinal).pod.spec.nodeName ?? '')
    await this.kubectl('wait', `pod/${SET}-${ordinal}`, '--for=condition=Ready=false', '--timeout=2m')
  }

  /** Drops the pods' packets to the API server while `during` runs. */
  async withoutApi(during: () => Promise<void>): Promise<void> {
    ip('address', 'delete', `${API_ADDRESS}/24`, 'dev', DEVICE)
    await during()
    ip('address', 'add', `${API_ADDRESS}/24`, 'dev', DEVICE)
  }

  /** Waits until `check` no longer throws, and rejects with its last error otherwise. */
  async until(check: () => unknown): Promise<void> {
    await vi.waitFor(check, { timeout: PATIENCE_MS, interval: 1000 })
  }

  /** Waits until exactly `count` pods exist, and all are ready and up to date. */
  untilRolledOut(count: number): Promise<void> {
    return this.until(async () => {
      const set = await this.plane.call<StatefulSet>('GET', `/apis/apps/v1/namespaces/default/statefulsets/${SET}`)
      expect(set?.status.observedGeneration).toBe(set?.metadata.generation)
      const pods = (await this.plane.list<Pod>(`${CORE}/pods`)).map(({ metadata }) => ({
        name: metadata.name,
        revision: metadata.labels['controller-revision-hash'],
        isReady: this.kubelet.pods.get(metadata.uid)?.isReady === true && metadata.deletionGracePeriodSeconds === undefined,
      }))
      expect(pods).toEqual(
        range(count).map((i) => ({ name: `${SET}-${i}`, revision: set?.status.updateRevision, isReady: true })),
      )
    })
  }

  /** Waits until `count` pods are the voters of one writable ensemble, and each has every acknowledged write. */
  async untilConverged(count: number): Promise<void> {
    await this.untilRolledOut(count)
    if (this.#writing === null) this.#lastWriteMs = Date.now()
    this.#writing ??= this.#write()
    await this.untilWritten()
    await this.until(async () => {
      const written = [...this.#written]
      for (const ordinal of range(count)) {
        await using client = await this.connect(ordinal)
        await client.sync()
        const voters = [...(await client.getConfig()).text().matchAll(/^server\.(\d+)=.*:participant/gm)].map(([, id]) =>
          Number(id),
        )
        const present = new Set(await client.children('/'))
        const lost = written.filter((name) => !present.has(name))
        expect({ ordinal, voters: voters.sort(), lost }).toEqual({ ordinal, voters: range(count).map((i) => i + 1), lost: [] })
      }
    })
  }

  /** Pauses the client's writes until the next `untilConverged`. */
  async stopWriting(): Promise<void> {
    this.#isOver = true
    await this.#writing
    this.#writing = null
    this.#isOver = false
  }

  /** Waits for writes that begin after this call. */
  untilWritten(): Promise<void> {
    const count = this.#written.length
    return this.until(() => expect(this.#written.length, 'confirmed writes').toBeGreaterThan(count + 5))
  }

  /** The longest time in which the client could not write. */
  get longestPauseMs(): number {
    return this.#writing === null ? 0 : Math.max(this.#longestPauseMs, Date.now() - this.#lastWriteMs)
  }

  connect(ordinal: number): Promise<ZooKeeper> {
    return connectTo(this.pod(ordinal).sandbox?.address)
  }

  /** Writes over short connections to each endpoint of the service in turn, so that a second ensemble would get writes, too. */
  async #write(): Promise<void> {
    for (let turn = 0; !this.#isOver; turn++) {
      try {
        const endpoints = await endpointsOf(this.plane, SET)
        await using client = await connectTo(endpoints[turn % endpoints.length]?.addresses[0])
        for (const i of range(5)) {
          await client.create(`/${turn}-${i}`)
          this.#written.push(`${turn}-${i}`)
          this.#longestPauseMs = this.longestPauseMs
          this.#lastWriteMs = Date.now()
          await sleep(WRITE_PAUSE_MS)
        }
      } catch {
        // The outcome of this write is unknown. The failure shows up in `longestPauseMs`.
        await sleep(WRITE_PAUSE_MS)
      }
    }
  }

  get summary(): string {
    return `${this.#written.length} confirmed writes, longest pause ${(this.longestPauseMs / 1000).toFixed(1)} s`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true
    await this.#writing
    await this.kubelet[Symbol.asyncDispose]()
    this.names[Symbol.dispose]()
    await this.plane[Symbol.asyncDispose]()
    ip('link', 'delete', DEVICE)
    await this.#network[Symbol.asyncDispose]()
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
  }
}

async function connectTo(address: string | undefined): Promise<ZooKeeper> {
  if (address === undefined) throw new Error('no pod has an address to connect to')
  return connect(`${address}:2181`, { logger: silentLogger, deadlineMs: 3000, requestTimeoutMs: 3000 })
}

function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i)
}
