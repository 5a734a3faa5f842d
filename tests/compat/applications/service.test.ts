// Takes three instances of examples/service on three server processes through a kill, a freeze and a rolling deploy. The waits
// come from the instances' logs. The test puts the measured jobs itself, so that they keep coming while there is no leader.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { connect } from '@tskeeper/client'
import { FifoQueue } from '@tskeeper/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { until } from '../../support/waiting.ts'
import { connectStringOf } from './troubled-ensemble.ts'

const MAIN = fileURLToPath(new URL('../../../examples/service/main.ts', import.meta.url))
const SESSION_MS = 10_000
const TICK_MS = 2_000
const PUT_EVERY_MS = 125
const FREE_WAIT_MS_MAX = 2_000
const HELD_WAIT_MS_MAX = SESSION_MS + TICK_MS + FREE_WAIT_MS_MAX
const OLD_INBOXES = 'a,b,c,d,e,f'
const NEW_INBOXES = 'a,b,c,d,e,f,g,h'

/** A line of an instance's log. The test adds `struck` for its victim. */
interface Entry {
  readonly instance: Instance
  readonly time: number
  readonly msg: string
  readonly id?: string
  readonly attempt?: number
  readonly inbox?: string
}

type Instance = ReturnType<typeof spawn>

class Drill {
  readonly log: Entry[] = []
  readonly instances = new Set<Instance>()
  isProducing = true
  private readonly servers: string

  constructor(servers: string) {
    this.servers = servers
  }

  async start(inboxes: string): Promise<void> {
    const settings = { SERVERS: this.servers, ADDRESS: '127.0.0.1', PORT: '0', SESSION_MS: `${SESSION_MS}`, INBOXES: inboxes }
    const env = { ...process.env, ...settings }
    const instance = spawn(process.execPath, [MAIN], { env, stdio: ['ignore', 'pipe', 'inherit'] })
    onTestFinished(() => void instance.kill('SIGKILL'))
    createInterface(instance.stdout).on('line', (line) => this.log.push({ ...JSON.parse(line), instance }))
    this.instances.add(instance)
    await this.next('settings', instance)
  }

  async next(msg: string, instance?: Instance): Promise<Instance> {
    const from = this.log.length
    const find = () => this.log.slice(from).find((entry) => entry.msg === msg && entry.instance === (instance ?? entry.instance))
    await until(() => find() !== undefined, `an instance logs "${msg}"`, 60_000)
    return find()?.instance ?? assert.fail()
  }

  /** Strikes the instance that has just begun a job. */
  async strike(signal: NodeJS.Signals): Promise<Instance> {
    const instance = await this.next('sending')
    this.signal(instance, signal)
    return instance
  }

  signal(instance: Instance, signal: NodeJS.Signals): void {
    instance.kill(signal)
    this.log.push({ instance, time: Date.now(), msg: 'struck' })
  }

  /** From each `put` to the start of the job's last attempt. Only a job that the victim held needs a second one. */
  jobWaits(putMs: ReadonlyMap<string, number>): Wait[] {
    return [...putMs].map(([id, fromMs]) => {
      const starts = this.log.filter((entry) => entry.msg === 'sending' && entry.id === id)
      const { time, attempt } = starts.sort((left, right) => Number(right.attempt) - Number(left.attempt))[0] ?? assert.fail()
      return { ms: time - fromMs, isHeld: attempt !== 1 }
    })
  }

  /** The times without a reader. The wait of an inbox that still has none is infinite. */
  shardWaits(inbox: string): Wait[] {
    const waits: Wait[] = []
    let reader: Instance | null = null
    let end: Entry | null = null
    const entries = this.log.filter((entry) => entry.inbox === inbox || entry.msg === 'struck')
    for (const entry of entries.sort((left, right) => left.time - right.time)) {
      if (entry.msg === 'reading') {
        if (end !== null) waits.push({ ms: entry.time - end.time, isHeld: end.msg === 'struck' })
        ;[reader, end] = [entry.instance, null]
      } else if (entry.instance === reader) [reader, end] = [null, entry]
    }
    return reader === null ? [...waits, { ms: Number.POSITIVE_INFINITY, isHeld: false }] : waits
  }
}

interface Wait {
  readonly ms: number
  readonly isHeld: boolean
}

const EVENTS: readonly [name: string, hasVictim: boolean, event: (drill: Drill) => Promise<void>][] = [
  [
    'a kill and a restart',
    true,
    async (drill) => {
      await drill.strike('SIGKILL')
      await Promise.all([drill.start(OLD_INBOXES), sleep(HELD_WAIT_MS_MAX)])
    },
  ],
  [
    'a kill of two idle instances',
    true,
    async (drill) => {
      // In a quiet time the workers are in the wait queue, and the one that has just had a job is the last.
      drill.isProducing = false
      await sleep(FREE_WAIT_MS_MAX)
      const survivor = await drill.next('sent')
      for (const instance of drill.instances) if (instance !== survivor) drill.signal(instance, 'SIGKILL')
      drill.isProducing = true
      await sleep(HELD_WAIT_MS_MAX)
    },
  ],
  [
    'a freeze',
    true,
    async (drill) => {
      const victim = await drill.strike('SIGSTOP')
      await sleep(HELD_WAIT_MS_MAX)
      victim.kill('SIGCONT')
      await drill.next('reading', victim)
    },
  ],
  [
    'a rolling deploy that adds shards',
    false,
    async (drill) => {
      for (const old of [...drill.instances]) {
        old.kill('SIGTERM')
        expect(await once(old, 'exit')).toEqual([0, null])
        await drill.start(NEW_INBOXES)
        await sleep(1.5 * FREE_WAIT_MS_MAX)
      }
    },
  ],
]

test.each(EVENTS)('the example service keeps working through %s', async (name, hasVictim, event) => {
  const member = { target: 'ours' } as const
  await using ensemble = await ProcessEnsemble.start([member, member, member], { config: { tickTime: TICK_MS } })
  await using zk = await connect(connectStringOf(ensemble))
  const drill = new Drill(connectStringOf(ensemble))
  await Promise.all([1, 2, 3].map(() => drill.start(OLD_INBOXES)))
  await sleep(FREE_WAIT_MS_MAX)

  const mails = new FifoQueue(zk, '/mailer/mails')
  const putMs = new Map<string, number>()
  let isOver = false
  const produce = async (): Promise<void> => {
    while (!isOver) {
      await until(() => drill.isProducing || isOver, 'the quiet time is over', 60_000)
      const id = `job ${putMs.size}`
      putMs.set(id, Date.now())
      await Promise.all([mails.put(JSON.stringify({ id, to: 'customer@example.com' })), sleep(PUT_EVERY_MS)])
    }
  }
  const play = async (): Promise<void> => {
    await sleep(FREE_WAIT_MS_MAX)
    await event(drill)
    await Promise.all([drill.next('planned'), sleep(FREE_WAIT_MS_MAX)])
  }
  await Promise.all([produce(), play().finally(() => (isOver = true))])
  const isSent = (id: string): boolean => drill.log.some((entry) => entry.msg === 'sent' && entry.id === id)
  await until(() => [...putMs.keys()].every(isSent), 'all jobs are done')

  const jobs = drill.jobWaits(putMs)
  const shards = (hasVictim ? OLD_INBOXES : NEW_INBOXES).split(',').flatMap((inbox) => drill.shardWaits(inbox))
  const longest = (waits: Wait[], isHeld: boolean): number =>
    Math.max(0, ...waits.filter((wait) => wait.isHeld === isHeld).map(({ ms }) => ms))
  const figures = (waits: Wait[]): string =>
    `${longest(waits, true)} ms if the victim held it, otherwise ${longest(waits, false)} ms`
  console.log(`${name}, ${jobs.length} jobs\n  longest wait of a job: ${figures(jobs)}\n  of a shard: ${figures(shards)}`)
  expect(longest(jobs, false)).toBeLessThanOrEqual(FREE_WAIT_MS_MAX)
  expect(longest(jobs, true)).toBeLessThanOrEqual(hasVictim ? HELD_WAIT_MS_MAX : 0)
  expect(longest(shards, true)).toBeLessThanOrEqual(HELD_WAIT_MS_MAX)
  // A dead member counts until its session expires, so a restart or another expiry can assign it a survivor's shard.
  expect(longest(shards, false)).toBeLessThanOrEqual(name.includes('kill') ? HELD_WAIT_MS_MAX : FREE_WAIT_MS_MAX)
})
