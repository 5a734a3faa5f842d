// Addresses that pass from one machine to another, as those of pods do, and host names that may lag behind.
//
// Each ensemble has a `VirtualNetwork` of its own, in which faults and checks know a machine by its permanent `address`. The pool
// connects these networks: a host name resolves to a leased address, and a connection to it reaches whichever machine has it now.

import type { SeededRandom } from '@tskeeper/core'
import type { Machine } from './machine.ts'

export interface Relocation {
  /** The machine's next address: the one that the other ensemble has released last, any free one, or one that was never used. */
  readonly address: 'foreign' | 'any' | 'unused'
  /** Whether DNS answers that the name does not exist, instead of giving the old address. */
  readonly isNameGone: boolean
}

interface Host<Network> {
  readonly network: Network
  readonly machine: Machine
  readonly name: string
  /** Null from a relocation until the next start. */
  lease: string | null
  /** The address that DNS gives; null if the name is gone. */
  record: string | null
  /** The latest relocation. */
  relocation: Relocation | null
  /** The number of relocations that keep `record` from following `lease`. */
  staleCount: number
}

export class AddressPool<Network> {
  /** Whether packets to a free address vanish. Otherwise a router reports it as unreachable. */
  areFreeAddressesSilent = false
  onLease: (host: Host<Network>, previous: Host<Network> | null) => void = () => {}
  /** Called for each connection from a host to a leased address. */
  onConnection: (from: Host<Network>, to: Host<Network>, port: number) => void = () => {}
  private readonly random: SeededRandom
  private readonly hosts: Host<Network>[] = []
  /** The free addresses with their last holders, in the order of their release. */
  private readonly free = new Map<string, Host<Network>>()
  private readonly addresses = new Set<string>()

  constructor(random: SeededRandom) {
    this.random = random
  }

  add(network: Network, machine: Machine, name: string): void {
    const lease = this.unusedAddress()
    this.hosts.push({ network, machine, name, lease, record: lease, relocation: null, staleCount: 0 })
  }

  has(address: string): boolean {
    return this.addresses.has(address)
  }

  /** The host with this permanent address. */
  hostAt(network: Network, address: string): Host<Network> | undefined {
    return this.hosts.find((host) => host.network === network && host.machine.address === address)
  }

  /** A name that both networks have means the host in the asking one, as a short name does in a namespace. */
  named(network: Network, name: string): Host<Network> | undefined {
    const hosts = this.hosts.filter((host) => host.name === name)
    return hosts.find((host) => host.network === network) ?? hosts[0]
  }

  holderOf(address: string): Host<Network> | undefined {
    return this.hosts.find(({ lease }) => lease === address)
  }

  /** Frees the address of a machine that is down. Returns a function that lets its name follow its next address. */
  release(machine: Machine, relocation: Relocation): () => void {
    const host = this.hosts.find((each) => each.machine === machine)
    if (host === undefined) throw new RangeError(`${machine.name} has no host name`)
    if (host.lease !== null) this.free.set(host.lease, host)
    host.lease = null
    host.relocation = relocation
    host.staleCount++
    if (relocation.isNameGone) host.record = null
    return () => {
      host.staleCount--
      publish(host)
    }
  }

  /** Gives a starting machine an address, if it has released its own. */
  acquire(machine: Machine): void {
    const host = this.hosts.find((each) => each.machine === machine)
    if (host?.lease !== null) return
    host.lease = this.freeAddressFor(host) ?? this.unusedAddress()
    this.onLease(host, this.free.get(host.lease) ?? null)
    this.free.delete(host.lease)
    publish(host)
  }

  private freeAddressFor({ network, relocation }: Host<Network>): string | undefined {
    const free = [...this.free.keys()]
    if (relocation?.address === 'foreign') return free.findLast((address) => this.free.get(address)?.network !== network)
    return relocation?.address === 'any' ? free[this.random.below(Math.max(1, free.length))] : undefined
  }

  private unusedAddress(): string {
    const address = `10.1.0.${this.addresses.size + 1}`
    this.addresses.add(address)
    return address
  }
}

function publish(host: Host<unknown>): void {
  if (host.staleCount === 0 && host.lease !== null) host.record = host.lease
}
