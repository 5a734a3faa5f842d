// The links that a visitor cuts and repairs: between two servers, and between a client and a server.

import type { Machine, VirtualNetwork } from '@tskeeper/simulator'

export type Link = Readonly<Record<'from' | 'to', Machine>>

export class Links {
  readonly all: readonly Link[]
  private readonly network: VirtualNetwork
  private readonly servers: readonly Machine[]
  /** The machines that were cut off as a whole. Reconnecting another machine leaves their links cut. */
  private readonly isolated = new Set<Machine>()

  constructor(network: VirtualNetwork, servers: readonly Machine[], clients: readonly Machine[]) {
    this.network = network
    this.servers = servers
    this.all = [...servers, ...clients].flatMap((from) => servers.slice(servers.indexOf(from) + 1).map((to) => ({ from, to })))
  }

  isCut({ from, to }: Link): boolean {
    return this.network.isCut(from.address, to.address)
  }

  /** Whether the machine was cut off, or has no link to a server and `rejoin` would give it one. */
  canRejoin(machine: Machine): boolean {
    const links = this.of(machine)
    return this.isolated.has(machine) || (links.every((link) => this.isCut(link)) && links.some((link) => !this.isHeldCut(link)))
  }

  cut(link: Link): void {
    this.change('cut', link)
  }

  /** A machine that gets back one of its links to the servers is no longer cut off. */
  mend(link: Link): void {
    this.change('mend', link)
    if (this.servers.includes(link.to)) this.isolated.delete(link.from)
    if (this.servers.includes(link.from)) this.isolated.delete(link.to)
  }

  isolate(machine: Machine): void {
    this.isolated.add(machine)
    for (const link of this.of(machine)) this.cut(link)
  }

  rejoin(machine: Machine): void {
    this.isolated.delete(machine)
    for (const link of this.of(machine)) if (!this.isHeldCut(link)) this.mend(link)
  }

  heal(): void {
    for (const link of this.all) if (this.isCut(link)) this.mend(link)
  }

  /** A machine's links to the servers. A server that is cut off keeps its clients. */
  private of(machine: Machine): Link[] {
    return this.servers.filter((to) => to !== machine).map((to) => ({ from: machine, to }))
  }

  private isHeldCut({ from, to }: Link): boolean {
    return this.servers.includes(from) && this.isolated.has(to)
  }

  private change(change: 'cut' | 'mend', { from, to }: Link): void {
    this.network[change](from.address, to.address)
    this.network[change](to.address, from.address)
  }
}
