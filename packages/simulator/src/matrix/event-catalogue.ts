// The events that the fault matrix combines: ordinary failures, operator commands, and workloads that exceed a limit. A failure is lasting
// (see `isLasting`) unless its name says otherwise.

import { addNeighbour, inheritAddress, loseAddress } from '../scenario/neighbour-features.ts'
import { LASTING_FAULT_TIMING, SESSION_HOLDER_PLANS } from '../scenario/outage-features.ts'
import type { Fault, FaultTrigger, Operation } from '../scenario/scenario.ts'
import type { ScenarioDraft } from '../scenario/scenario-draft.ts'

/** The members' roles before the first event. `other` is the second follower. */
export type FaultTargetRole = 'leader' | 'follower' | 'other'

export interface MatrixEventContext {
  readonly atMs: number
  /** The affected server; the leader if the event has no `roles`. */
  readonly server: number
  /** The other members, followers first. */
  readonly peers: readonly number[]
}

export interface MatrixEvent {
  /** The roles that the event can affect; absent if it concerns all members or the clients. */
  readonly roles?: readonly FaultTargetRole[]
  readonly fitsStandalone?: true
  /** The event is an operator's command, whose reply can trigger the next event. */
  readonly isCommand?: true
  /** The affected member stays down, so later events on it have no effect. */
  readonly isFatal?: true
  /** The events that have no effect if they follow this one on the same member. */
  readonly masks?: readonly string[]
  /** The event has an effect even if its member is down. */
  readonly concernsPeers?: true
  /** The event counts as effective only if a later line of the transcript matches this pattern. */
  readonly evidence?: RegExp
  /** Returns the event's faults. May also add settings and client operations to the draft. */
  readonly plan: (at: MatrixEventContext, d: ScenarioDraft) => Fault | readonly Fault[]
}

export const COMMAND_REPLY_FAULT_TRIGGER: FaultTrigger = { event: 'reply', withinMs: 8000, delayMs: 0 }
/** The time for setup faults: after the first leader has been chosen, and before the first event. */
const PREPARATION_MS = 1800
/** The size of a large write, which exceeds a log's preallocated space. */
const LARGE_BYTES = 20_000
const REQUEST_BYTES_MAX = 24_000
const ANY: readonly FaultTargetRole[] = ['leader', 'follower', 'other']
const FOLLOWERS: readonly FaultTargetRole[] = ['follower', 'other']

const PROCESSES: Record<string, MatrixEvent> = {
  kill: { roles: ANY, isFatal: true, plan: (at) => ({ ...lasting(at), kind: 'kill', staysDown: true }) },
  'power-off': { roles: ANY, isFatal: true, plan: (at) => ({ ...lasting(at), kind: 'power-off', staysDown: true }) },
  restart: {
    roles: ANY,
    fitsStandalone: true,
    plan: ({ atMs, server }, d) => ({ kind: d.pick(['stop', 'kill', 'power-off']), atMs, server, durationMs: 3000 }),
  },
  pause: {
    roles: ANY,
    masks: ['throttle', 'hung-disk', 'slow-disk', 'full-disk', 'slow-links'],
    plan: (at) => ({ ...lasting(at), kind: 'pause' }),
  },
  'brief-pause': {
    roles: ['leader'],
    fitsStandalone: true,
    plan: ({ atMs, server }, d) => ({ kind: 'pause', atMs, server, durationMs: d.pick([1000, 3000, 12_000]) }),
  },
  throttle: {
    roles: ANY,
    fitsStandalone: true,
    plan: (at, d) => ({ ...lasting(at), kind: 'throttle', runMs: 5, stallMs: d.pick([95, 395]) }),
  },
  'brief-blackout': { plan: ({ atMs }) => ({ kind: 'blackout', atMs, durationMs: 1000 }) },
}

const DISKS: Record<string, MatrixEvent> = {
  'hung-disk': {
    masks: ['slow-disk'],
    roles: ANY,
    fitsStandalone: true,
    plan: (at, d) => ({ ...lasting(at), kind: 'hung-disk', calls: d.pick(['syncs', 'all']) }),
  },
  'slow-disk': {
    roles: ANY,
    fitsStandalone: true,
    plan: (at, d) => ({ ...lasting(at), kind: 'slow-disk', syncMs: d.pick([400, 700, 1200]), callMs: 10, isSteady: true }),
  },
  'full-disk': {
    roles: ANY,
    fitsStandalone: true,
    plan: (at, d) => {
      writeLarge(d, at.atMs + 1, 2)
      return { ...lasting(at), kind: 'full-disk', spareBytes: 0 }
    },
  },
  // The member has enough disk space to start, but can never finish synchronising.
  'outgrown-disk': {
    roles: FOLLOWERS,
    evidence: /create-large (?!failed)/,
    plan: (at, d) => {
      writeLarge(d, at.atMs + 500, 8)
      return [
        { kind: 'kill', atMs: at.atMs, server: at.server, durationMs: 1200 },
        { ...lasting(at), kind: 'full-disk', spareBytes: 4 * LARGE_BYTES },
      ]
    },
  },
  'empty-disk': {
    roles: ANY,
    evidence: /has another disk/,
    plan: ({ atMs, server }, d) => ({ kind: 'empty-disk', atMs, server, durationMs: d.pick([500, 1480, 4000]) }),
  },
  'corrupt-log': {
    roles: ANY,
    evidence: /has a damaged file/,
    plan: ({ atMs, server }, d) => ({
      kind: 'damage',
      atMs,
      server,
      durationMs: 500,
      state: d.pick(['running', 'kill']),
      harms: [{ files: 'logs', areAll: true, way: d.pick(['deleted', 'cut', 'flipped']), choice: d.below(2 ** 30) }],
    }),
  },
}

const LINKS: Record<string, MatrixEvent> = {
  partition: {
    masks: ['cannot-send', 'cannot-receive', 'slow-links', 'blocked-port'],
    roles: ANY,
    plan: ({ atMs, server }) => ({ ...LASTING_FAULT_TIMING, atMs, kind: 'partition', servers: [server], isOneWay: false }),
  },
  'cannot-send': {
    roles: ANY,
    plan: ({ atMs, server }) => ({ ...LASTING_FAULT_TIMING, atMs, kind: 'partition', servers: [server], isOneWay: true }),
  },
  'cannot-receive': {
    roles: ANY,
    plan: ({ atMs, peers }) => ({ ...LASTING_FAULT_TIMING, atMs, kind: 'partition', servers: peers, isOneWay: true }),
  },
  'brief-partition': {
    roles: ['leader'],
    plan: ({ atMs, server }, d) => ({ kind: 'unplug', atMs, server, durationMs: d.pick([2000, 12_000]) }),
  },
  // Cuts the link between the two other members. This member still reaches both.
  'cut-peers': {
    concernsPeers: true,
    roles: ANY,
    plan: ({ atMs, peers: [from = 0, to = 0] }) => ({ ...LASTING_FAULT_TIMING, atMs, kind: 'cut', from, to, isOneWay: false }),
  },
  'slow-links': { roles: ANY, plan: (at, d) => ({ ...lasting(at), kind: 'lag', extraMs: d.pick([100, 400]) }) },
  'blocked-port': {
    roles: ANY,
    plan: (at, d) => ({ ...lasting(at), kind: 'blocked-port', way: d.pick(['refused', 'dropped', 'mute']) }),
  },
  'reset-links': {
    plan: ({ atMs, server, peers }) => peers.map((to) => ({ kind: 'reset', atMs, durationMs: 0, from: server, to })),
  },
  'forgotten-links': { plan: ({ atMs }) => ({ kind: 'forgotten-links', atMs, durationMs: 0 }) },
  'no-dns': { plan: ({ atMs }, d) => ({ ...LASTING_FAULT_TIMING, atMs, kind: 'no-name-server', isHanging: d.chance(0.5) }) },
}

const ADDRESSES: Record<string, MatrixEvent> = {
  // The member stays down, and a neighbour takes its address.
  'reused-address': {
    roles: ANY,
    isFatal: true,
    evidence: /neighbour \d +gets the address \S+ of server/,
    plan: (at, d) => loseAddress(d, { ...lasting(at), neighbour: movingNeighbour(at, d) }),
  },
  // The member restarts at an address that the neighbour still uses for one of its own.
  'inherited-address': {
    roles: ANY,
    evidence: /server \d +gets the address \S+ of neighbour/,
    plan: (at, d) => inheritAddress(d, { ...lasting(at), neighbour: movingNeighbour(at, d) }),
  },
}

const COMMANDS: Record<string, MatrixEvent> = {
  'move-leader': {
    roles: FOLLOWERS,
    isCommand: true,
    concernsPeers: true,
    plan: ({ atMs, server }, d) => ({ kind: 'move-leader', atMs, durationMs: 0, server: d.server(), to: d.pick([0, server]) }),
  },
  remove: {
    roles: ANY,
    isCommand: true,
    concernsPeers: true,
    evidence: /asks for {"leaving":\[\d\]/,
    plan: ({ atMs, server }) => ({ ...LASTING_FAULT_TIMING, atMs, kind: 'shrink', servers: [server] }),
  },
  'shrink-to': {
    roles: ANY,
    isCommand: true,
    concernsPeers: true,
    evidence: /asks for {"leaving":\[\d,/,
    plan: ({ atMs, peers }, d) => [
      { ...LASTING_FAULT_TIMING, atMs, kind: 'shrink', servers: peers },
      // The operator may switch the removed members off at once.
      ...d.pick([[], peers, peers]).map(
        (server): Fault => ({
          ...LASTING_FAULT_TIMING,
          atMs,
          kind: 'kill',
          server,
          staysDown: true,
          aim: COMMAND_REPLY_FAULT_TRIGGER,
        }),
      ),
    ],
  },
  // Adds the member `other`, which is not in the ensemble before this event.
  grow: {
    isCommand: true,
    evidence: /asks for {"joining"/,
    plan: ({ atMs, peers }) => ({
      kind: 'shrink',
      atMs: PREPARATION_MS,
      durationMs: atMs - PREPARATION_MS,
      servers: peers.slice(1),
    }),
  },
  'rolling-restart': { plan: ({ atMs }) => ({ kind: 'rolling-restart', atMs, durationMs: 12_000 }) },
  backup: { fitsStandalone: true, plan: ({ atMs, server }) => ({ kind: 'backup', atMs, durationMs: 0, server }) },
}

const LOADS: Record<string, MatrixEvent> = {
  // A burst that takes several times `leader.silenceLimitMs` to cross the members' links.
  'write-burst': {
    evidence: /create-large (?!failed)/,
    plan: ({ atMs }, d) => {
      d.settings.linkBytesPerMs = 80
      writeLarge(d, atMs, 12)
      return []
    },
  },
  // A session with more ephemeral paths than one transaction can list ends during a snapshot. The limit is scaled down to save time.
  'large-session': {
    fitsStandalone: true,
    evidence: /large-session ends/,
    plan: ({ atMs }, d) => {
      d.traits.requestBytesMax = d.servers.map(() => REQUEST_BYTES_MAX)
      d.scenario.snapCount = 100
      d.settings.snapshotPauseMs = 50
      d.clients.push([{ waitMs: atMs, kind: 'large-session', nodeCount: 5, pathBytes: REQUEST_BYTES_MAX / 2, writeCount: 30 }])
      return []
    },
  },
  'slow-reader': {
    fitsStandalone: true,
    plan: ({ atMs }, d) => {
      const holder = d.below(2)
      return [
        { ...LASTING_FAULT_TIMING, kind: 'narrow-downlink', atMs, holder, bytesPerMs: 20 },
        { kind: 'read-burst', atMs, durationMs: 0, holder, count: 800 },
      ]
    },
  },
  'slow-lookups': { fitsStandalone: true, plan: ({ atMs }) => slowReconnects('slow-lookups', atMs) },
  'slow-handshakes': { fitsStandalone: true, plan: ({ atMs }) => slowReconnects('slow-handshakes', atMs) },
  // One client dies, and the others pause briefly.
  'failing-clients': {
    fitsStandalone: true,
    plan: ({ atMs }, d) => {
      const killed = d.below(SESSION_HOLDER_PLANS.length)
      return SESSION_HOLDER_PLANS.map(({ timeoutMs }, holder) => ({
        atMs,
        holder,
        durationMs: timeoutMs / 5,
        kind: holder === killed ? 'kill-holder' : 'pause-holder',
      }))
    },
  },
}

export const MATRIX_EVENTS: Readonly<Record<string, MatrixEvent>> = {
  ...PROCESSES,
  ...DISKS,
  ...LINKS,
  ...ADDRESSES,
  ...COMMANDS,
  ...LOADS,
}

function lasting({ atMs, server }: MatrixEventContext): typeof LASTING_FAULT_TIMING & Omit<MatrixEventContext, 'peers'> {
  return { ...LASTING_FAULT_TIMING, atMs, server }
}

/** Adds the neighbour, and picks its member that moves. Both events of a pair move the same one, because two would be a quorum. */
function movingNeighbour({ server }: MatrixEventContext, d: ScenarioDraft): number {
  const earlier = d.faults.find((fault) => fault.kind === 'relocate-neighbour')
  if (earlier !== undefined) return earlier.neighbour
  addNeighbour(d)
  return d.pick([server, d.server()])
}

function writeLarge(d: ScenarioDraft, waitMs: number, count: number): void {
  d.clients.push(Array.from({ length: count }, (): Operation => ({ kind: 'create-large', waitMs, bytes: LARGE_BYTES })))
}

/** Delays each client's reconnects by slightly less than the longest delay that its session must survive. */
function slowReconnects(kind: 'slow-lookups' | 'slow-handshakes', atMs: number): Fault[] {
  return SESSION_HOLDER_PLANS.map(({ timeoutMs }, holder) => ({
    ...LASTING_FAULT_TIMING,
    kind,
    atMs,
    holder,
    extraMs: 0.3 * timeoutMs,
  }))
}
