// The base of everything that the page can show: a world with servers and clients, whose time the page advances.

import type { Machine, ServerNode, Transcript, VirtualNetwork, World } from '@tskeeper/simulator'
import { ServerInspector } from './server-inspector.ts'
import { TrafficRecorder } from './traffic-recorder.ts'

/** The virtual time limit of a run, so that a run shared by URL always replays quickly. */
export const VIRTUAL_TIME_MAX_MS = 300_000

export abstract class PlaygroundRun {
  readonly world: World
  readonly network: VirtualNetwork
  readonly traffic: TrafficRecorder
  readonly members: readonly ServerInspector[]
  /** The time at which the page first shows the run. */
  readonly beginMs: number = 0
  abstract readonly clientMachines: readonly Machine[]
  abstract readonly isOver: boolean
  protected readonly transcript: Transcript

  constructor(network: VirtualNetwork, nodes: readonly ServerNode[], transcript: Transcript) {
    this.network = network
    this.world = network.world
    this.members = nodes.map((node) => new ServerInspector(node))
    this.traffic = new TrafficRecorder(network, nodes)
    this.transcript = transcript
  }

  /** A fingerprint of the run so far. Equal runs have equal hashes. */
  get hash(): string {
    return `${this.transcript.hash}-${this.world.eventCount}`
  }

  /** Changes with each entry of `recentEvents`, and when an exchange of messages begins or ends. */
  get milestone(): string {
    return `${this.transcript.hash}-${this.isBusy}`
  }

  get nowMs(): number {
    return this.world.nowMs
  }

  /** Lets time pass until `untilMs`, or until `isDone`, which it calls between two events. */
  abstract advance(untilMs: number, isDone?: () => boolean): Promise<void>

  /** The latest events, oldest first. */
  recentEvents(count: number): { readonly atMs: number; readonly who: string; readonly text: string }[] {
    return (this.transcript.lines ?? []).slice(-count).map((line) => {
      const [, time = '0', who = '', text = line] = /^ *([\d.]+) ((?:server|client) \S+|\S+) +(.*)$/s.exec(line) ?? []
      return { atMs: Number(time), who, text }
    })
  }

  /** Whether a message other than a heartbeat is in flight. */
  get isBusy(): boolean {
    const moving = [...this.traffic.underWay].filter((message) => message.family !== 'heartbeat' && !this.traffic.isCut(message))
    return moving.some((message) => this.traffic.progressOf(message, this.nowMs) < 1.5)
  }

  /** The leader of the highest epoch. A deposed leader may not know yet that it has a successor. */
  get leader(): ServerInspector | null {
    return this.members.filter(({ role }) => role === 'leader').sort((one, other) => other.epoch - one.epoch)[0] ?? null
  }
}
