// Controls the playback of a run, and keeps the permalink up to date.

import { asError } from '@tskeeper/protocol/basics'
import { type Scenario, scenarioOfSeed } from '@tskeeper/simulator'
import {
  DEFAULT_PERMALINK,
  fitsPermalink,
  formatPermalink,
  lessonOfPermalink,
  PERMALINK_ACTIONS_MAX,
  PERMALINK_LENGTH_MAX,
  type Permalink,
  parsePermalink,
  type Selection,
} from '../permalink.ts'
import { type PlaygroundRun, VIRTUAL_TIME_MAX_MS } from '../run/playground-run.ts'
import { Sandbox, type SandboxAction } from '../run/sandbox.ts'
import { SimulatorRun } from '../run/simulator-run.ts'
import type { RecordedMessage } from '../run/traffic-recorder.ts'

/** At the automatic speed, the real time for which a message is shown in flight. It shrinks during a long exchange. */
const FLIGHT_MS_MAX = 700
const FLIGHT_MS_MIN = 150
/** A step forward waits this long for a message. */
const STEP_MS_MAX = 5000
/** At automatic speed, playback stops after this long without a message, so that an idle page does not reach the run's time limit. */
const QUIET_MS = 10_000
/**
 * Browsers limit how often a page may change its address, Safari to 100 times in 30 s. So playback earns one update per interval,
 * and saves up a few for the moments when something happens.
 */
const LINK_INTERVAL_MS = 400
const LINK_CREDIT_MAX = 10
const SCENARIO_BYTES_MAX = 2_000_000

export class PlaybackController {
  link: Permalink = DEFAULT_PERMALINK
  run: PlaygroundRun | null = null
  /** The scenario from a file. A link cannot hold it. */
  file: { readonly name: string; readonly scenario: Scenario } | null = null
  isPlaying = false
  /** The ratio of virtual time to real time. 0 selects automatic speed, which slows down while messages are in flight. */
  speed = 0
  /** The latest time that this run has reached. */
  furthestMs = 0
  problem = ''
  /** The number of operations that have not ended. */
  pendingCount = 0
  onChange: () => void = () => {}
  onLink: (text: string) => void = () => {}
  private playedMs = 0
  private playsSinceMs = 0
  private isInFrame = false
  private seekMs = 0
  private linkCredit = LINK_CREDIT_MAX
  /** The run's `milestone` at the last update of the link. */
  private linkedMilestone = ''
  private queue: Promise<void> = Promise.resolve()

  get sandbox(): Sandbox | null {
    return this.run instanceof Sandbox ? this.run : null
  }

  /** Undefined also if the visitor has gone back to a time before the message. */
  get selectedMessage(): RecordedMessage | undefined {
    const { run, link } = this
    if (run === null || link.messageId === null) return undefined
    return [...run.traffic.underWay, ...run.traffic.history].find(({ id }) => id === link.messageId)
  }

  open(text: string): Promise<void> {
    return this.begin(DEFAULT_PERMALINK, 'This link cannot be played.', async () => parsePermalink(text))
  }

  openFile(file: File): Promise<void> {
    const link = { ...DEFAULT_PERMALINK, view: 'simulator' }
    return this.begin(link, `${file.name} is not a scenario from "npm run sim -- --output":`, async () => {
      if (file.size > SCENARIO_BYTES_MAX) throw new Error(`it has ${file.size} bytes, and the limit is ${SCENARIO_BYTES_MAX}`)
      this.file = { name: file.name, scenario: checkScenario(JSON.parse(await file.text())) }
      return { ...link, seed: this.file.scenario.seed }
    })
  }

  private begin(fallback: Permalink, complaint: string, read: () => Promise<Permalink>): Promise<void> {
    return this.operate(async () => {
      Object.assign(this, { file: null, furthestMs: 0 })
      try {
        await this.load(await read())
      } catch (error) {
        Object.assign(this, { file: null, problem: `${complaint} ${asError(error).message}` })
        await this.load(fallback)
      }
    })
  }

  act(action: SandboxAction): Promise<void> {
    return this.operate(async () => {
      const { sandbox } = this
      if (sandbox === null || sandbox.isOver) return
      const actions = [...sandbox.performed, [Math.ceil(sandbox.nowMs), ...action] as const]
      if (!fitsPermalink({ ...this.link, actions })) {
        this.problem = `This run is full: it may have ${PERMALINK_ACTIONS_MAX} actions, and a link of ${PERMALINK_LENGTH_MAX} characters. Go back in time, or start again.`
        return
      }
      // The action changes the future, so another message will get the id of one that is not sent yet.
      if (this.selectedMessage === undefined) this.link = { ...this.link, messageId: null }
      await sandbox.act(action)
      this.furthestMs = 0
      this.play()
    })
  }

  /** Changes the selection, without pausing. */
  async select(changes: Partial<Selection>): Promise<void> {
    await this.enqueue(async () => this.updateLink(changes))
    this.onChange()
  }

  toggle(): Promise<void> {
    return this.isPlaying ? this.pause() : this.operate(async () => this.play())
  }

  pause(): Promise<void> {
    return this.operate(async () => {})
  }

  /** Goes on until the next message has arrived. */
  forward(): Promise<void> {
    return this.operate(async (run) => {
      const count = run?.traffic.arrivalsMs.length
      await run?.advance(Math.min(run.nowMs + STEP_MS_MAX, VIRTUAL_TIME_MAX_MS), () => run.traffic.arrivalsMs.length !== count)
    })
  }

  /** Goes back to the arrival of the previous message. */
  back(): Promise<void> {
    return this.operate(async (run) => this.goTo(run?.traffic.arrivalsMs.findLast((atMs) => atMs < run.nowMs) ?? 0))
  }

  seek(atMs: number): Promise<void> {
    this.seekMs = atMs
    // Dragging the slider causes many seeks. Only the last one is worth a replay.
    return this.operate(() => this.goTo(this.seekMs))
  }

  /** Skips to the end of a lesson's step, or of a scenario. */
  finish(): Promise<void> {
    return this.operate(async (run) => run?.advance(VIRTUAL_TIME_MAX_MS, () => this.sandbox?.isInStep === false))
  }

  /** Advances virtual time for an animation frame that took `realMs`. */
  async frame(realMs: number): Promise<void> {
    const { run } = this
    if (!this.isPlaying || this.isInFrame || this.pendingCount > 0 || run === null) return
    this.isInFrame = true
    await this.enqueue(async () => {
      const { latencyMinMs, latencyMaxMs } = run.network.weather
      const isWaiting = this.speed === 0 && !run.isBusy
      this.playedMs = isWaiting ? Math.max(0, this.playedMs - 5 * realMs) : this.playedMs + realMs
      const slow = (latencyMinMs + latencyMaxMs) / 2 / Math.max(FLIGHT_MS_MIN, FLIGHT_MS_MAX - this.playedMs / 14)
      const wasInStep = this.sandbox?.isInStep === true
      const hasStepEnded = (): boolean => wasInStep && !this.sandbox?.isInStep
      const untilMs = Math.min(run.nowMs + realMs * (isWaiting ? 1 : this.speed || slow), VIRTUAL_TIME_MAX_MS)
      await run.advance(untilMs, () => hasStepEnded() || (isWaiting && run.isBusy))
      const isQuiet =
        isWaiting && !wasInStep && run.nowMs > Math.max(run.traffic.arrivalsMs.at(-1) ?? 0, this.playsSinceMs) + QUIET_MS
      if (hasStepEnded() || isQuiet || run.isOver) void this.pause()
      this.linkCredit = Math.min(this.linkCredit + realMs / LINK_INTERVAL_MS, LINK_CREDIT_MAX)
      if (this.linkCredit >= (run.milestone === this.linkedMilestone ? LINK_CREDIT_MAX : 1)) {
        this.linkCredit--
        this.updateLink()
      }
    })
    this.isInFrame = false
    this.onChange()
  }

  private play(): void {
    this.isPlaying = this.run?.isOver === false
    this.playedMs = 0
    this.playsSinceMs = this.run?.nowMs ?? 0
  }

  private async goTo(atMs: number): Promise<void> {
    await (this.run !== null && atMs >= this.run.nowMs ? this.run.advance(atMs) : this.load({ ...this.link, atMs }))
  }

  private async load(link: Permalink): Promise<void> {
    if (this.run instanceof SimulatorRun) await this.run.close()
    const { setup, steps } = lessonOfPermalink(link)
    const scenario = link.view === 'simulator' ? (structuredClone(this.file?.scenario) ?? scenarioOfSeed(link.seed)) : null
    const run = scenario ? await SimulatorRun.open(scenario) : new Sandbox(setup, steps, link.seed, link.actions)
    await run.advance(Math.max(link.atMs, run.beginMs))
    Object.assign(this, { link, run })
  }

  /** Pauses playback, runs an operation, and updates the permalink. */
  private async operate(operation: (run: PlaygroundRun | null) => Promise<void>): Promise<void> {
    this.pendingCount++
    this.onChange()
    await this.enqueue(async () => {
      this.isPlaying = false
      this.problem = ''
      await operation(this.run)
      const { run } = this
      if (run === null) return
      // Run all remaining events of this instant, because a permalink stores only a time and cannot point between them.
      await run.advance(run.nowMs)
      if (this.sandbox?.isOver)
        this.problem = `This run has reached its limit of ${VIRTUAL_TIME_MAX_MS / 1000} s. Go back, or start again.`
      this.updateLink()
    })
    this.pendingCount--
    this.onChange()
  }

  private updateLink(changes: Partial<Selection> = {}): void {
    this.link = { ...this.link, ...changes, actions: this.sandbox?.plan ?? [], atMs: this.run?.nowMs ?? 0 }
    this.linkedMilestone = this.run?.milestone ?? ''
    this.onLink(this.file === null ? formatPermalink(this.link) : '#view=simulator')
  }

  private enqueue(work: () => Promise<void>): Promise<void> {
    this.queue = this.queue.then(work).catch((error: unknown) => {
      Object.assign(this, { isPlaying: false, problem: `The run has stopped: ${asError(error).message}` })
    })
    return this.queue.then(() => {
      this.furthestMs = Math.max(this.furthestMs, this.run?.nowMs ?? 0, this.link.actions.at(-1)?.[0] ?? 0)
    })
  }
}

function checkScenario(value: unknown): Scenario {
  const { seed, voterCount, observerCount, traits, faults, clients } = (value ?? {}) as Partial<Scenario>
  const isUpTo = (count: unknown, max: number): boolean => Number.isInteger(count) && Number(count) >= 0 && Number(count) <= max
  if (!Number.isSafeInteger(seed) || !traits || !Array.isArray(faults) || !Array.isArray(clients))
    throw new Error('it needs a seed, traits, faults and clients')
  if (!isUpTo(voterCount, 9) || voterCount === 0 || !isUpTo(observerCount, 9) || clients.length > 40)
    throw new Error('it may have 1 to 9 voters, 9 observers and 40 clients')
  return value as Scenario
}
