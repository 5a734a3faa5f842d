import { type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import {
  CLEANUP_METHOD_SIGNATURE,
  checkRecipeArguments,
  type Rule,
  rules,
  WAIT_METHOD_SIGNATURE,
  WAIT_OPTIONS_RULE,
} from '../argument-rules.ts'
import { ChildrenMirror } from '../cache/children-mirror.ts'
import { CACHE_ITERATOR_SIGNATURE, type FollowOptions } from '../cache/watched-cache.ts'
import { validateRecipePath } from '../nodes/directory.ts'
import { Cancellation, type CleanupOptions, type WaitOptions } from '../session/cancellation.ts'
import { InstanceList } from './instance-list.ts'
import { balancerRule, balancers, type LoadBalancer } from './load-balancing.ts'
import type { ServiceInstance } from './service-instance.ts'

/** How long `markDown` skips an instance by default. */
const DOWN_MS = 30_000

export const PROVIDER_OPTIONS_RULE: Rule = rules.options(
  {
    payload: rules.required(
      rules.rule('a function that checks a payload, such as (payload) => payload', (value) => typeof value === 'function'),
    ),
    balancer: balancerRule,
  },
  { example: '{ payload: (payload) => payload }' },
)
const INSTANCE = rules.rule('an instance, as choose() gives it', (value) => typeof Reflect.get(Object(value), 'id') === 'string')
const MARK_DOWN = rules.options({
  durationMs: rules.numeric(rules.duration(rules.number('a number of milliseconds, 0 or more', 0))),
})

/** Tracks the instances of one service and chooses one for each call. See `ServiceRegistry` for the guarantees. */
export class ServiceProvider<P> implements AsyncDisposable {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #mirror: ChildrenMirror
  readonly #balancer: LoadBalancer
  readonly #list: InstanceList<P>
  readonly #calls = new Map<string, number>()
  /** When instances that are marked as down may be called again, by the monotonic clock. */
  readonly #downUntilMs = new Map<string, number>()
  /** The instances among which the balancer chooses. They are valid for the list `all`, until the first mark expires. */
  #candidates: {
    readonly all: readonly ServiceInstance<P>[]
    readonly instances: readonly ServiceInstance<P>[]
    readonly untilMs: number
  } | null = null

  static {
    checks.checkMethods(
      ServiceProvider.prototype,
      'ServiceProvider.',
      {
        markDown: { throws: { instance: INSTANCE, options: MARK_DOWN } },
        choose: { throws: {} },
        instance: WAIT_METHOD_SIGNATURE,
        use: { rejects: { call: rules.callback, options: WAIT_OPTIONS_RULE } },
        changes: CACHE_ITERATOR_SIGNATURE,
        close: CLEANUP_METHOD_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  constructor(
    zk: ZooKeeper,
    path: string,
    options: { readonly balancer?: LoadBalancer; readonly payload: (payload: unknown) => P },
  ) {
    ;[options] = checkRecipeArguments('ServiceProvider', { options: PROVIDER_OPTIONS_RULE }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#balancer = options.balancer ?? balancers.roundRobin()
    this.#list = new InstanceList(options.payload)
    this.#mirror = new ChildrenMirror(zk, path)
  }

  /** All enabled instances that are known now, sorted by id. */
  get instances(): readonly ServiceInstance<P>[] {
    return this.#list.at(this.#mirror.snapshot)
  }

  /** The error that keeps this view from following the servers, or null. The view then keeps its last value. */
  get failure(): unknown {
    return this.#mirror.cache.failure
  }

  /**
   * Skips an instance for a while, half a minute by default, for example because it did not answer. This affects only this
   * client, and only while there are others: if all instances are marked, it uses them anyway.
   */
  markDown(instance: ServiceInstance<P>, options: { readonly durationMs?: number } = {}): void {
    const { durationMs = DOWN_MS } = options
    const nowMs = this.#zk.runtime.clock.monotonicMs()
    // Drop expired marks, so that the map does not grow as instances come and go.
    for (const [id, untilMs] of this.#downUntilMs) if (untilMs <= nowMs) this.#downUntilMs.delete(id)
    this.#downUntilMs.set(instance.id, nowMs + durationMs)
    this.#candidates = null
  }

  /** The instance to call now; null if none is known. */
  choose(): ServiceInstance<P> | null {
    const instances = this.#currentCandidates()
    const view = { random: this.#zk.runtime.random, callsOf: (instance: ServiceInstance) => this.#calls.get(instance.id) ?? 0 }
    // A custom balancer may sort or shorten its list.
    return instances.length === 0 ? null : (this.#balancer.choose(instances.slice(), view) ?? null)
  }

  /** Chooses an instance, waiting until there is one. */
  instance(options?: WaitOptions): Promise<ServiceInstance<P>> {
    return this.#untilChosen(0, options)
  }

  /** Waits for an instance and adds `load` to its call count at once, so that concurrent calls see each other's load. */
  async #untilChosen(load: number, options: WaitOptions | undefined): Promise<ServiceInstance<P>> {
    using cancellation = new Cancellation(this.#zk, `waiting for an instance at ${this.path}`, options)
    const { signal } = cancellation
    for await (const _ of this.#mirror.cache.states(signal)) {
      const chosen = this.choose()
      if (chosen === null) continue
      this.#count(chosen.id, load)
      return chosen
    }
    signal.throwIfAborted()
    throw new ZooKeeperError('CLOSED', `the provider of ${this.path} was closed`, { path: this.path })
  }

  /** Chooses an instance and passes it to `call`. Until `call` settles, it counts toward the instance's load. */
  async use<R>(call: (instance: ServiceInstance<P>) => Promise<R> | R, options?: WaitOptions): Promise<R> {
    const instance = await this.#untilChosen(1, options)
    try {
      return await call(instance)
    } finally {
      this.#count(instance.id, -1)
    }
  }

  /** Yields the current instances, and again after each change. */
  async *changes(options?: AbortSignal | FollowOptions): AsyncGenerator<readonly ServiceInstance<P>[], void, undefined> {
    for await (const _ of this.#mirror.cache.states(options)) yield this.instances
  }

  close(options?: CleanupOptions): Promise<void> {
    return this.#mirror.cache.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #currentCandidates(): readonly ServiceInstance<P>[] {
    const all = this.instances
    const nowMs = this.#zk.runtime.clock.monotonicMs()
    if (this.#candidates?.all === all && nowMs < this.#candidates.untilMs) return this.#candidates.instances
    const down = new Map([...this.#downUntilMs].filter(([, untilMs]) => untilMs > nowMs))
    const up = down.size === 0 ? all : all.filter(({ id }) => !down.has(id))
    const untilMs = [...down.values()].reduce((first, other) => Math.min(first, other), Number.POSITIVE_INFINITY)
    this.#candidates = { all, instances: up.length === 0 ? all : up, untilMs }
    return this.#candidates.instances
  }

  #count(id: string, difference: number): void {
    const calls = (this.#calls.get(id) ?? 0) + difference
    if (calls === 0) this.#calls.delete(id)
    else this.#calls.set(id, calls)
  }
}
