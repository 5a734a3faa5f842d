// One instance of a mail service. The leader plans mails, every instance sends some of them and archives some, and each inbox
// has one reader. This file has the coordination, and main.ts has the process and the work.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { type ClientOptions, type Logger, ZooKeeper } from 'tskeeper/client'
import {
  Configuration,
  type ConfigurationSubscription,
  FifoQueue,
  GiveBackError,
  type JobContext,
  LeaderSelector,
  Partitioner,
  type Registration,
  ServiceRegistry,
  type ShardWork,
  schemaCodec,
} from 'tskeeper/recipes'
import { z } from 'zod'

const Settings = z.object({ sender: z.string(), planEveryMs: z.number().min(10).max(3_600_000) })
const Mail = z.object({ id: z.string(), to: z.string() })
const SentMail = Mail.extend({ sender: z.string() })
export type Settings = z.infer<typeof Settings>
export type Mail = z.infer<typeof Mail>
export type SentMail = z.infer<typeof SentMail>

const FIRST_SETTINGS: Settings = { sender: 'shop@example.com', planEveryMs: 1_000 }
/** What the mail provider accepts from all instances together. `tskeeper queue /mailer/mails --rate` changes it. */
const FIRST_RATE = { count: 100, windowMs: 1_000 }
/** How long each of the two cleanups of a shutdown waits for the servers. */
const CLEANUP_MS = 1_000
/** How long a call such as `put` waits during an outage. */
const CALL_MS = 5_000

export interface Work {
  /** Returns the mails that are due. Only the leader calls it. */
  readonly plan: (signal: AbortSignal) => Promise<readonly Mail[]>
  /**
   * May run twice for one mail. If the provider asks to try later, throw `new GiveBackError({ delayMs })`. That costs no attempt, and
   * all instances stop sending for so long.
   */
  readonly send: (mail: Mail, settings: Settings, context: JobContext) => Promise<void>
  /** The second stage, with one job for each sent mail. Its failures do not send the mail again. */
  readonly archive: (mail: SentMail, context: JobContext) => Promise<void>
  readonly readInbox: ShardWork
}

export interface Options {
  readonly servers: string
  readonly security?: Pick<ClientOptions, 'tls' | 'sasl'>
  /** Identifies the instance in `tskeeper locks` and the console. */
  readonly name: string
  /** How long a dead instance keeps its jobs, its inboxes and the leadership. */
  readonly sessionTimeoutMs: number
  /** How long a shutdown waits for running work. */
  readonly drainMs: number
  readonly inboxes: readonly string[]
  readonly logger: Logger
}

export class Service {
  readonly #options: Options
  readonly #work: Work
  readonly #zk: ZooKeeper
  readonly #configuration: Configuration<Settings>
  readonly #subscription: ConfigurationSubscription<Settings>
  readonly #mails: FifoQueue<Mail>
  readonly #sent: FifoQueue<SentMail>
  #registration: Registration<null> | null = null

  constructor(options: Options, work: Work) {
    const { servers, security, name, sessionTimeoutMs, logger } = options
    this.#options = options
    this.#work = work
    this.#zk = new ZooKeeper(servers, {
      ...security,
      name,
      sessionTimeoutMs,
      recipeTimeoutMs: CALL_MS,
      logger,
      renewSession: true,
    })
    this.#configuration = new Configuration(this.#zk, '/mailer/settings', schemaCodec(Settings))
    this.#subscription = this.#configuration.subscribe()
    this.#mails = new FifoQueue(this.#zk, '/mailer/mails', { codec: schemaCodec(Mail), attemptsMax: 5 })
    this.#sent = new FifoQueue(this.#zk, '/mailer/sent', { codec: schemaCodec(SentMail), attemptsMax: 5 })
  }

  /** The health check: empty if all is well. It sends no request, so it also answers during an outage. */
  problems(): string[] {
    const { failure, state } = this.#subscription
    return [
      this.#zk.state !== 'connected' && `the client is ${this.#zk.state}`,
      this.#registration?.node.state.type !== 'present' && 'the instance is not registered',
      failure instanceof Error && `the settings are outdated: ${failure.message}`,
      state.problem instanceof Error && `the settings are invalid: ${state.problem.message}`,
    ].filter((problem) => problem !== false)
  }

  /** Works until `shutdown` is aborted. If one part fails, shuts down the others, and rejects. */
  async run(address: string, port: number, shutdown: AbortSignal): Promise<void> {
    const failed = new AbortController()
    const signal = AbortSignal.any([shutdown, failed.signal])
    let parts: Promise<void>[] = []
    try {
      // An instance that starts during an outage waits for the servers, instead of crashing in a loop.
      const patiently = { signal, deadlineMs: Number.POSITIVE_INFINITY }
      await this.#configuration.publishIfAbsent(FIRST_SETTINGS, patiently)
      // A restart must not undo the operator's rate.
      if ((await this.#mails.limits(patiently)).rate === null) await this.#mails.setLimits({ rate: FIRST_RATE }, patiently)
      await this.#subscription.ready({ signal })
      const registry = new ServiceRegistry(this.#zk, '/services')
      this.#registration = await registry.register('mailer', { address, port, payload: null }, { signal })
      parts = this.#startParts(signal).map((part) => part.catch((error: unknown) => failed.abort(error)))
      if (!signal.aborted) await once(signal, 'abort')
      failed.signal.throwIfAborted()
    } catch (error) {
      if (!shutdown.aborted) throw error
    } finally {
      await this.#shutDown(parts)
    }
  }

  get #settings(): Settings {
    return this.#subscription.value ?? FIRST_SETTINGS
  }

  #startParts(signal: AbortSignal): Promise<void>[] {
    const zk = this.#zk
    const mails = this.#mails
    const { plan, archive, readInbox } = this.#work
    const { inboxes, logger } = this.#options
    const lead = async (term: AbortSignal): Promise<void> => {
      while (!term.aborted) {
        try {
          // The group makes each recipient get the mails in their order, even if one of them has to be retried.
          for (const mail of await plan(term)) await mails.put(mail, { group: mail.to, deduplicationKey: mail.id, signal: term })
        } catch (error) {
          // An error that escaped would end this leader, and probably each successor.
          if (!term.aborted) logger.error('planning failed', { error })
        }
        await sleep(this.#settings.planEveryMs, undefined, { signal: term })
      }
    }
    const logSettings = async (): Promise<void> => {
      for await (const { good } of this.#subscription.states({ signal, waitForPermission: true }))
        logger.info('settings', good?.value)
    }
    return [
      new LeaderSelector(zk, '/mailer/leader').leadUntilStopped(lead, { signal }),
      new Partitioner(zk, '/mailer/inboxes', inboxes, { onError: 'restart' }).run(readInbox, { signal }),
      mails.process((mail, context) => this.#send(mail, context), { concurrency: 4, timeoutMs: 30_000, signal }),
      this.#sent.process(archive, { concurrency: 4, timeoutMs: 30_000, signal }),
      logSettings(),
    ]
  }

  async #send(mail: Mail, context: JobContext): Promise<void> {
    const settings = this.#settings
    try {
      await this.#work.send(mail, settings, context)
    } catch (error) {
      // A full quota may refuse the pause, which must not cost the mail an attempt.
      if (error instanceof GiveBackError && error.delayMs !== null)
        await this.#mails
          .pause({ durationMs: error.delayMs, signal: context.signal })
          .catch((refusal: unknown) => this.#options.logger.warn('the queue is not paused', { error: refusal }))
      throw error
    }
    // This commits with the mail's acknowledgement. After a crash in between, a plain `put` would archive the mail twice.
    context.attachPut(this.#sent, { ...mail, sender: settings.sender })
  }

  /** Every wait has a limit. What a step leaves behind disappears with the session. */
  async #shutDown(parts: readonly Promise<void>[]): Promise<void> {
    const { drainMs, logger } = this.#options
    await this.#registration
      ?.unregister({ deadlineMs: CLEANUP_MS })
      .catch((error: unknown) => logger.warn('still registered', { error }))
    const outcome = await Promise.race([Promise.all(parts), sleep(drainMs, 'late', { ref: false })])
    if (outcome === 'late') logger.warn('the shutdown abandons unfinished work')
    await this.#zk.close({ deadlineMs: CLEANUP_MS })
  }
}
