// A program that holds an ephemeral node with our client's default options, and the faults on its side of the network.

import {
  type ClientRuntime,
  isZooKeeperError,
  type TransportConnection,
  type TransportHandler,
  type TransportTarget,
  ZooKeeper,
} from '@tskeeper/client'
import type { Ensemble } from '../run/ensemble.ts'
import type { SessionHolderFault, SessionHolderPlan } from '../scenario/scenario.ts'
import { Machine } from '../world/machine.ts'
import { asDirectTransport, machineClientRuntime, VirtualTransport } from '../world/machine-client-runtime.ts'
import { CLIENT_PORT, serverAddress } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'

const NODE_BYTES = 1000
const READ_INTERVAL_MS = 250
const WRITE_INTERVAL_MS = 500

export class SessionHolder {
  readonly machine: Machine
  readonly zk: ZooKeeper
  readonly path: string
  /** The delays injected into this client so far: the total pause time, and the longest lookup and handshake delays. */
  readonly injected = { pauseMs: 0, lookupMs: 0, handshakeMs: 0 }
  /** When the creation of the ephemeral node was acknowledged; null before that. */
  heldSinceMs: number | null = null
  killedMs: number | null = null
  /** When the first write after the last successful one was called; null before that. */
  writingSinceMs: number | null = null
  failedWriteCount = 0
  private readonly delays = { lookupMs: 0, handshakeMs: 0 }
  private readonly network: VirtualNetwork
  private readonly ensemble: Ensemble
  readonly plan: SessionHolderPlan

  constructor(network: VirtualNetwork, ensemble: Ensemble, index: number, plan: SessionHolderPlan) {
    this.network = network
    this.ensemble = ensemble
    this.plan = plan
    this.path = `/holder-${index}`
    const name = `${ensemble.name === 'main' ? '' : "neighbour's "}holder ${index}`
    this.machine = new Machine(network.world, name, `10.0.5.${index + 1}`)
    network.addMachine(this.machine)
    this.machine.boot()
    const hosts = ensemble.nodes.map(({ id }) => `zk${id}:${CLIENT_PORT}`).join()
    const auth = ensemble.authName === null ? [] : [{ scheme: 'ensemble', auth: ensemble.authName }]
    this.zk = new ZooKeeper(hosts, {
      runtime: this.runtime(),
      sessionTimeoutMs: plan.timeoutMs,
      auth,
      retryWrites: plan.writer?.retries ?? false,
    })
  }

  /** The id of the member that the client is connected to. */
  get server(): number | null {
    const digits = /(\d+):/.exec(this.zk.server ?? '')?.[1]
    return digits === undefined ? null : Number(digits)
  }

  start(): void {
    this.hold().catch((error: unknown) => this.failed(error))
  }

  /** Returns a function that ends the fault; null if it has no end. */
  begin(fault: SessionHolderFault, durationMs: number): (() => void) | null {
    const { machine, network } = this
    switch (fault.kind) {
      case 'slow-lookups':
      case 'slow-handshakes': {
        const key = fault.kind === 'slow-lookups' ? 'lookupMs' : 'handshakeMs'
        this.delays[key] = fault.extraMs
        this.injected[key] = Math.max(this.injected[key], fault.extraMs)
        return () => (this.delays[key] = 0)
      }
      case 'narrow-downlink': {
        const narrow = (bytesPerMs: number): void => {
          for (const { id } of this.ensemble.nodes) network.narrow(serverAddress(id), machine.address, bytesPerMs)
        }
        narrow(fault.bytesPerMs)
        return () => narrow(network.weather.bytesPerMs)
      }
      case 'read-burst':
        machine.after(0, () => {
          for (let count = 0; count < fault.count; count++) void this.read()
        })
        return null
      case 'pause-holder':
        this.injected.pauseMs += durationMs
        machine.pause()
        return () => machine.resume()
      case 'unplug-holder':
        network.unplug(machine.address)
        return () => network.plugIn(machine.address)
      case 'kill-holder':
        this.kill()
        return null
    }
  }

  kill(): void {
    this.killedMs ??= this.machine.world.nowMs
    this.machine.kill()
    this.network.crashed(this.machine)
  }

  private async hold(): Promise<void> {
    const { zk, machine } = this
    await zk.connect()
    await zk.create(this.path, 'x'.repeat(NODE_BYTES), { mode: 'ephemeral' })
    this.heldSinceMs = machine.world.nowMs
    const work = (): void => void this.read().then(() => machine.after(READ_INTERVAL_MS, work))
    if (this.plan.isBusy) work()
    if (this.plan.writer !== undefined) void this.write(1)
  }

  private async write(count: number): Promise<void> {
    const { machine, path } = this
    this.writingSinceMs ??= machine.world.nowMs
    try {
      await this.zk.set(path, `#${path}.${count}`)
      this.writingSinceMs = null
    } catch (error) {
      this.failedWriteCount++
      this.failed(error)
    }
    machine.after(WRITE_INTERVAL_MS, () => void this.write(count + 1))
  }

  private read(): Promise<unknown> {
    return this.zk.get(this.path).catch((error: unknown) => this.failed(error))
  }

  private failed(error: unknown): void {
    if (!isZooKeeperError(error)) this.machine.world.fail(error)
  }

  private runtime(): ClientRuntime {
    const { machine, delays } = this
    const runtime = machineClientRuntime(machine, this.network)
    const first = this.plan.writer?.server
    const isHidden = (host: string): boolean => first !== undefined && this.heldSinceMs === null && host !== `zk${first}`
    const nameOf = (host: string): string => this.ensemble.hostOf(Number(host.slice('zk'.length)))
    return {
      ...runtime,
      transport: asDirectTransport({ connect: (target, handler) => this.connect(target, handler) }),
      resolver: {
        resolve: (host, done) =>
          void machine.after(delays.lookupMs, () =>
            isHidden(host) ? done(null, []) : runtime.resolver.resolve(nameOf(host), done),
          ),
      },
    }
  }

  private connect(target: TransportTarget, handler: TransportHandler): TransportConnection {
    const { machine, delays } = this
    let isClosed = false
    const connection = new VirtualTransport(machine, this.network).connect(target, {
      onOpen: () => machine.after(delays.handshakeMs, () => isClosed || handler.onOpen()),
      onData: (bytes, view, length) => handler.onData(bytes, view, length),
      onDrain: () => handler.onDrain(),
      onClose: (error) => {
        isClosed = true
        handler.onClose(error)
      },
    })
    const destroy = (): void => {
      isClosed = true
      connection.destroy()
    }
    return { ...connection, destroy }
  }
}
