// Runs the pods' decisions in a model of a StatefulSet and its ensemble. The pods interleave request by request, while operators
// scale and delete, machines fail, and the API server and DNS give bad answers.
//
// TSKEEPER_HISTORIES sets the number of random runs.

import { SeededRandom } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import * as decisions from '../../src/pod/membership-decisions.ts'

type Rules = typeof decisions

interface Config {
  readonly version: number
  readonly voters: readonly number[]
}

interface Pod {
  readonly id: number
  /** The membership on the pod's volume. Its version is 0 until the server has had a leader. */
  disk: (Config & { readonly awaitsLeader?: boolean }) | null
  process: { intent: decisions.ShutdownIntent; readonly rounds: Generator<void> } | null
  isMachineDown: boolean
  /** The pod's claim is bound. */
  hasVolume: boolean
}

const IDS = [1, 2, 3, 4, 5, 6, 7]

class Model {
  readonly pods: readonly Pod[] = IDS.map((id) => ({ id, disk: null, process: null, isMachineDown: false, hasVolume: false }))
  replicas: number
  config: Config | null = null
  /** The share of requests that fail. */
  trouble = 0
  /** Counts the events that no pod can foresee. */
  private surprises = 0
  private readonly random: SeededRandom
  private readonly rules: Rules

  constructor(seed: number, rules: Rules) {
    this.random = new SeededRandom(seed)
    this.rules = rules
    this.replicas = this.random.pick([1, 3, 5])
  }

  injectFailure(): void {
    const { random } = this
    const pod = this.pod(random.pick([1, 1, ...IDS]))
    random.pick([
      () => (this.replicas = random.pick([1, 3, 5, 7])),
      () => (this.trouble = random.pick([0, 0.2, 0.8])),
      () => this.end(pod),
      () => this.pods.map((each) => this.end(each)),
      () => (pod.isMachineDown = false),
      () => {
        Object.assign(pod, { process: null, isMachineDown: true })
        this.surprises++
      },
      () => {
        // An ensemble survives the loss of a disk if the others are a quorum.
        const { voters = [] } = this.config ?? {}
        const others = voters.filter((id) => id !== pod.id && this.pod(id).disk?.version === this.config?.version)
        if (this.isQuorum(others)) Object.assign(pod, { process: null, disk: null })
        if (random.isLikely(0.5)) this.replicas = random.pick([1, 7])
        this.surprises++
      },
      () => {
        // Simulate a power cut: some machines return late, and the others return with empty disks. At least one member keeps its
        // data.
        const keeper = random.pick(this.pods)
        if (keeper.disk === null || keeper.disk !== this.config || !this.config.voters.includes(keeper.id)) return
        for (const each of this.pods) {
          const isWiped = each !== keeper && random.isLikely(0.7)
          Object.assign(each, { process: null, isMachineDown: !isWiped, disk: isWiped ? null : each.disk })
        }
        this.surprises++
      },
    ])()
  }

  step(): void {
    const pod = this.random.pick(this.pods)
    if (pod.id > this.replicas) this.end(pod)
    else if (pod.process === null && !pod.isMachineDown && this.random.isLikely(0.1))
      Object.assign(pod, { hasVolume: true, process: { intent: 'stay', rounds: this.life(pod) } })
    if (pod.process?.rounds.next().done) pod.process = null
    this.elect()
  }

  private end({ process }: Pod): void {
    if (process?.intent === 'stay') process.intent = 'wait'
  }

  private pod(id: number): Pod {
    const pod = this.pods.find((each) => each.id === id)
    if (pod === undefined) throw new Error(`no pod ${id}`)
    return pod
  }

  private isQuorum(ids: readonly number[], voters = this.config?.voters ?? []): boolean {
    return voters.filter((id) => ids.includes(id)).length * 2 > voters.length
  }

  private get running(): number[] {
    return this.pods.filter(({ process, disk }) => process !== null && disk !== null).map(({ id }) => id)
  }

  private get hasLeader(): boolean {
    return this.isQuorum(this.running) && this.running.some((id) => this.pod(id).disk === this.config)
  }

  /**
   * Servers with new disks elect a leader among themselves if they are a quorum of their membership. This is the worst case, in
   * which they cannot reach any server with data.
   */
  private elect(): void {
    const fresh = this.running.filter((id) => this.pod(id).disk?.version === 0 && !this.pod(id).disk?.awaitsLeader)
    for (const id of fresh) {
      const { voters = [] } = this.pod(id).disk ?? {}
      const supporters = fresh.filter((other) => this.pod(other).disk?.voters.includes(id))
      if (!this.isQuorum(supporters, voters)) continue
      if (this.config !== null) throw new Error('a second ensemble')
      this.config = { version: 1, voters }
      for (const supporter of supporters) this.pod(supporter).disk = this.config
      break
    }
    if (this.hasLeader) for (const id of this.running) this.pod(id).disk = this.config
  }

  /** The loop of `PodReconciler`. Other pods act at each `yield`. */
  private *life(pod: Pod): Generator<void> {
    const { rules, random } = this
    const { id } = pod
    for (;;) {
      yield
      const process = pod.process as NonNullable<Pod['process']>
      const { intent } = process
      const size = random.isLikely(this.trouble) ? 'unknown' : this.replicas
      const { surprises } = this
      const reports: decisions.PodReport[] = []
      for (const other of this.pods) {
        if (random.isLikely(0.3)) yield
        if (other.process === null || (other !== pod && random.isLikely(this.trouble))) continue
        const { version, voters } = other.disk ?? { version: 0, voters: [] }
        const isServing = version > 0 && this.hasLeader
        reports.push({
          id: other.id,
          isServing,
          intent: other.process.intent,
          tree: null,
          version,
          voters,
          podVoters: voters,
          lines: [],
        })
      }
      yield
      const view = { id, size, reports } as const
      if (pod.disk === null) {
        if (intent !== 'stay') return
        const volumeIds = IDS.filter((other) => this.pod(other).hasVolume)
        const start = rules.decideBootstrap(view, volumeIds)
        if (start.kind === 'found') pod.disk = { version: 0, voters: IDS.slice(0, start.count) }
        if (start.kind === 'copy')
          pod.disk = { version: 0, voters: [...new Set([...start.source.voters, id])], awaitsLeader: start.hasData }
        continue
      }
      if (intent !== 'stay') {
        const next = rules.nextShutdownIntent(intent, rules.reasonToDelayShutdown(view, pod.disk.version > 0) === null)
        const isNeeded = this.hasLeader && !this.isQuorum(this.running.filter((other) => other !== id))
        if (next === 'stop' && isNeeded && surprises === this.surprises && this.config?.voters.length !== 1)
          throw new Error('a lost quorum')
        if (next === 'stop') return
        process.intent = next
      }
      const change = rules.nextReconfig(view, process.intent)
      if (change !== null && !random.isLikely(this.trouble)) this.reconfigure(change)
    }
  }

  private reconfigure({ joining, leaving, fromVersion }: decisions.PodReconfig): void {
    if (this.config?.version !== fromVersion) return
    const voters = [...this.config.voters.filter((id) => !leaving.includes(id)), ...joining].sort()
    if (!this.hasLeader || !this.isQuorum(this.running, voters)) return
    this.config = { version: fromVersion + 1, voters }
    for (const id of this.running) this.pod(id).disk = this.config
    this.surprises++
  }
}

/** Returns the first failure in `count` random runs. */
function failureOf(rules: Rules, count: number): string | null {
  for (let seed = 1; seed <= count; seed++) {
    const model = new Model(seed, rules)
    const run = (steps: number) => Array.from({ length: steps }, () => model.step())
    try {
      for (let mishap = 0; mishap < 20; mishap++) {
        run(mishap % 3 === 0 ? 300 : 30)
        model.injectFailure()
      }
      // Machines come back. Pods that were lost during a scale-down may be needed for a quorum, so they come back, too.
      for (const pod of model.pods) pod.isMachineDown = false
      model.trouble = 0
      for (const replicas of [7, 3]) {
        model.replicas = replicas
        const wanted = IDS.slice(0, replicas).join()
        const staying = () =>
          model.pods.flatMap(({ id, process, disk }) =>
            process === null ? [] : [process.intent === 'stay' && disk === model.config && id],
          )
        for (let round = 0; model.config?.voters.join() !== wanted || staying().join() !== wanted; round++) {
          if (round === 500) throw new Error('no convergence')
          run(100)
        }
      }
    } catch (error) {
      return `${(error as Error).message} with seed ${seed}`
    }
  }
  return null
}

test('pods keep the quorum, found only one ensemble, and all become its members', () => {
  expect(failureOf(decisions, Number(process.env['TSKEEPER_HISTORIES'] ?? 100))).toBeNull()
})

test.each<[string, string, Partial<Rules>]>([
  ['stop without announcing it', 'a lost quorum', { nextShutdownIntent: (_, mayStop) => (mayStop ? 'stop' : 'wait') }],
  [
    'stop when the API server is silent',
    'a lost quorum',
    {
      reasonToDelayShutdown: (view, hasServed) =>
        view.size === 'unknown' ? null : decisions.reasonToDelayShutdown(view, hasServed),
    },
  ],
  ['overlook the volumes of others', 'a second ensemble', { decideBootstrap: (view) => decisions.decideBootstrap(view, []) }],
  [
    'list the pods with volumes, but do not wait for their word',
    'a second ensemble',
    {
      decideBootstrap: (view, volumeIds) => {
        const start = decisions.decideBootstrap(view, [])
        return start.kind === 'found' ? { ...start, count: Math.max(start.count, ...volumeIds) } : start
      },
    },
  ],
  [
    'do not tell their server that another one has data',
    'a second ensemble',
    { decideBootstrap: (view, volumeIds) => ({ ...decisions.decideBootstrap(view, volumeIds), hasData: false }) },
  ],
  ['never join', 'no convergence', { nextReconfig: (view) => decisions.nextReconfig(view, 'wait') }],
])('the model finds pods that %s', (_, failure, bug) => {
  expect(failureOf({ ...decisions, ...bug }, 300)).toContain(failure)
})
