// An ensemble that a visitor controls. A run is a function of its setup, its seed and its actions, so going back in time is a replay.

import { silentLogger } from '@tskeeper/server'
import { type Machine, ServerNode, serverConfigLine, Transcript, VirtualNetwork, World } from '@tskeeper/simulator'
import { Links } from './links.ts'
import { PlaygroundRun, VIRTUAL_TIME_MAX_MS } from './playground-run.ts'
import { type CommandExecution, SandboxClient } from './sandbox-client.ts'
import type { DisplayedServerRole, ServerInspector } from './server-inspector.ts'

/** The mean delay of a message. It is long, so that messages are in flight for most of a write's time. */
const LATENCY_MS = 20
/** A step of a lesson fails if its check does not hold after this time. */
const STEP_LIMIT_MS = 30_000
/** The warm-up time of an ensemble that a lesson shows already running. Its clients start halfway through. */
const READY_MS = 2000

/** An action of the visitor or a script. Servers are named by their numbers, and clients by their letters. */
export type SandboxAction =
  | readonly ['kill' | 'start' | 'pause' | 'resume' | 'isolate' | 'rejoin' | 'lead', who: string]
  | readonly ['cut' | 'mend', one: string, other: string]
  | readonly ['type', client: string, line: string]
  /** Repairs every link. */
  | readonly ['heal']
  /** Begins the lesson's next step. */
  | readonly ['step']

export type TimedSandboxAction = readonly [atMs: number, ...SandboxAction]

export interface SandboxSetup {
  readonly voters: number
  readonly observers: number
  /** For each client, the server that it connects to first. */
  readonly homes: readonly number[]
  /** The run begins before the first election, and its clients are not started. */
  readonly isCold?: boolean
}

export interface LessonStep {
  /** The explanation before the step. Code stands between backticks, and new terms between asterisks. */
  readonly text: string
  readonly button: string
  /** The step's actions. Each runs only if the previous command succeeded. A function blocks the script until it returns true. */
  readonly script?: readonly (SandboxAction | ((run: Sandbox) => boolean))[]
  /** Runs after each event that follows the script. Describes what has happened, as soon as the step has reached its goal. */
  readonly check: (run: Sandbox, progress: LessonProgress) => string | false
}

export interface LessonProgress {
  readonly beganMs: number
  /** The highest epoch at the step's beginning. */
  readonly epoch: number
  /** The script's latest command. A visitor's commands never count for a check. */
  call?: CommandExecution | undefined
  status: 'running' | 'passed' | 'failed'
  finding: string
}

const VERB_TEXTS: Record<string, string> = { isolate: 'cut off', rejoin: 'reconnect', lead: 'promote', cut: 'separate' }
const ROLE_TEXTS: Partial<Record<DisplayedServerRole, string>> = { leader: 'leads', follower: 'follows', observer: 'observes' }

export class Sandbox extends PlaygroundRun {
  readonly steps: readonly LessonStep[]
  override readonly beginMs: number
  readonly clients: readonly SandboxClient[]
  readonly clientMachines: readonly Machine[]
  /** The lines of zoo.cfg, which a server reads when it starts. */
  readonly properties: Map<string, string>
  /** The progress of each lesson step that has begun. */
  readonly progress: LessonProgress[] = []
  readonly links: Links
  /** All actions, including those that are in the future after a rewind. */
  plan: readonly TimedSandboxAction[]
  private performedCount = 0
  private seenEventCount = 0
  private playing: Iterator<void, string | false> | null = null
  private readonly roles = new Map<ServerInspector, DisplayedServerRole>()

  constructor(setup: SandboxSetup, steps: readonly LessonStep[], seed: number, actions: readonly TimedSandboxAction[]) {
    const network = new VirtualNetwork(new World(seed))
    Object.assign(network.weather, { latencyMinMs: LATENCY_MS - 2, latencyMaxMs: LATENCY_MS + 2, splitRate: 0 })
    const ids = Array.from({ length: setup.voters + setup.observers }, (_, index) => index + 1)
    const settings = { tickTime: '500', initLimit: '10', syncLimit: '5', 'admin.enableServer': 'false', preAllocSize: '16' }
    const properties = new Map(Object.entries(settings))
    for (const id of ids) properties.set(`server.${id}`, serverConfigLine(id, id > setup.voters ? 'observer' : 'participant'))
    const common = { properties, systemProperties: new Map(), hasConfigFile: false, hasId: true, logger: silentLogger }
    const nodes = ids.map((id) => new ServerNode(network.world, network, { ...common, id }))
    super(network, nodes, new Transcript(true))
    this.steps = steps
    this.beginMs = setup.isCold ? 0 : READY_MS
    this.properties = properties
    this.plan = actions
    const recordEvent = this.recordEvent.bind(this)
    this.clients = setup.homes.map(
      (homeId, index) => new SandboxClient({ network, index, homeId, serverCount: ids.length, recordEvent }),
    )
    this.clientMachines = this.clients.map(({ machine }) => machine)
    this.links = new Links(
      network,
      nodes.map(({ machine }) => machine),
      this.clientMachines,
    )
    for (const node of nodes) {
      Object.assign(node.disk.pace, { syncMinMs: 3, syncMaxMs: 5 })
      this.world.after(0, () => node.start())
    }
    if (!setup.isCold)
      for (const client of this.clients) this.world.after(READY_MS / 2, () => client.machine.isUp || client.start())
    this.world.afterEvent = () => this.afterEvent()
  }

  get isOver(): boolean {
    return this.nowMs >= VIRTUAL_TIME_MAX_MS
  }

  get isInStep(): boolean {
    return this.progress.at(-1)?.status === 'running'
  }

  get performed(): readonly TimedSandboxAction[] {
    return this.plan.slice(0, this.performedCount)
  }

  member(id: number | string): ServerInspector {
    return this.members[Number(id) - 1] as ServerInspector
  }

  client(letter: string): SandboxClient {
    return this.clients.find((client) => client.letter === letter) as SandboxClient
  }

  recordEvent(who: string, text: string): void {
    this.transcript.recordEvent(this.nowMs, who, text)
  }

  async advance(untilMs: number, isDone: () => boolean = () => false): Promise<void> {
    const limitMs = Math.min(untilMs, VIRTUAL_TIME_MAX_MS)
    // Run each action after all events of its millisecond, regardless of where playback paused, so that a replay has the same order.
    for (let next = this.plan[this.performedCount]; next && next[0] <= limitMs; next = this.plan[this.performedCount]) {
      const [atMs, ...action] = next
      if (await this.world.runUntil(atMs, isDone)) return
      this.performedCount++
      // Each action gets an event of its own, because only one process may act in an event.
      this.world.after(0, () => this.perform(action))
    }
    await this.world.runUntil(limitMs, isDone)
  }

  /** Performs an action at the next full millisecond, and forgets the actions that lay ahead. */
  async act(action: SandboxAction): Promise<void> {
    const atMs = Math.ceil(this.nowMs)
    this.plan = [...this.performed, [atMs, ...action]]
    await this.advance(atMs)
  }

  private perform(action: SandboxAction): void {
    if (action[0] === 'step') return this.beginStep()
    if (action[0] === 'type') return this.client(action[1]).type(action[2])
    if (action[0] === 'heal') {
      this.recordEvent('you', 'repair all links')
      return this.links.heal()
    }
    const [verb, who, other] = action
    const process = this.member(who)?.node ?? this.client(who)
    const { machine } = process
    const peer = other === undefined ? null : (this.member(other) ?? this.client(other)).machine
    this.recordEvent('you', `${VERB_TEXTS[verb] ?? verb} ${machine.name}${peer ? ` and ${peer.name}` : ''}`)
    if (verb === 'pause' || verb === 'resume') machine[verb]()
    else if (verb === 'start' && !machine.isUp) process.start()
    else if (verb === 'kill') process.killProcess()
    else if (verb === 'lead' && process instanceof ServerNode) {
      process.moveLeader(process.id, (outcome) => outcome instanceof Error && this.recordEvent(machine.name, outcome.message))
    } else if (verb === 'isolate' || verb === 'rejoin') this.links[verb](machine)
    else if ((verb === 'cut' || verb === 'mend') && peer !== null) this.links[verb]({ from: machine, to: peer })
  }

  private beginStep(): void {
    const step = this.steps[this.progress.length]
    if (step === undefined || (this.progress.at(-1)?.status ?? 'passed') !== 'passed') return
    const epoch = Math.max(...this.members.map((member) => member.epoch))
    const progress: LessonProgress = { beganMs: this.nowMs, epoch, status: 'running', finding: '' }
    this.progress.push(progress)
    this.playing = this.play(step, progress)
  }

  /** Runs a step's script, yielding to wait for events. Returns the text from `check`, or false if a scripted action cannot run. */
  private *play({ script = [], check }: LessonStep, progress: LessonProgress): Iterator<void, string | false> {
    for (const item of script) {
      while (progress.call?.endedMs === null || (typeof item === 'function' && !item(this))) yield
      if (typeof item === 'function') continue
      const { machine } = this.member(item[1] ?? '') ?? this.client(item[1] ?? '')
      if (progress.call?.error || (!machine.isUp && item[0] !== 'start')) return false
      let isPerformed = false
      this.world.after(0, () => this.perform(item))
      this.world.after(0, () => (isPerformed = true))
      while (!isPerformed) yield
      if (item[0] === 'type') progress.call = this.client(item[1]).calls.at(-1)
    }
    for (; ; yield) {
      const finding = check(this, progress)
      if (finding !== false) return finding
    }
  }

  private afterEvent(): void {
    // Ignore calls without a new event. They occur whenever playback stops and resumes, which must not affect a lesson's check.
    if (this.seenEventCount === this.world.eventCount) return
    this.seenEventCount = this.world.eventCount
    for (const member of this.members) {
      member.update()
      const { role, machine } = member
      const previous = this.roles.get(member)
      if (role === previous) continue
      this.roles.set(member, role)
      if (role === 'looking') this.recordEvent(machine.name, 'looks for a leader')
      else if (role !== 'down') this.recordEvent(machine.name, `${ROLE_TEXTS[role] ?? role} in epoch ${member.epoch}`)
    }
    const progress = this.progress.at(-1)
    if (progress?.status !== 'running') return
    const { done, value } = this.playing?.next() ?? {}
    if (value) Object.assign(progress, { status: 'passed', finding: value })
    else if (done || this.nowMs > progress.beganMs + STEP_LIMIT_MS) progress.status = 'failed'
  }
}
