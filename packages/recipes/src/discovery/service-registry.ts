import { makeUuid, type ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import {
  ACL_OPTIONS_RULE,
  CLEANUP_METHOD_SIGNATURE,
  checkRecipeArguments,
  childNameRule,
  type Rule,
  rules,
  stringLikeRule,
  WAIT_METHOD_SIGNATURE,
  WAIT_OPTIONS_RULE,
} from '../argument-rules.ts'
import { latestMaintainedNodeData, MaintainedNode, untilNodeCreated } from '../group/maintained-node.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { childPath, listDirectory, validateRecipePath } from '../nodes/directory.ts'
import { type CleanupOptions, type WaitOptions, withRecipeTimeout } from '../session/cancellation.ts'
import type { LoadBalancer } from './load-balancing.ts'
import { encodeInstance, INSTANCE_FIELD_RULES, type ServiceInstance } from './service-instance.ts'
import { PROVIDER_OPTIONS_RULE, ServiceProvider } from './service-provider.ts'

/** The description of an instance that a provider registers. */
export interface InstanceDescription<P> {
  readonly address: string
  readonly port: number
  /** Additional information for clients. Must be serializable as JSON. */
  readonly payload: P
  /** The instance's id, a UUID by default. While another session has this id, as after a crash, `register` warns and waits. */
  readonly id?: string
}

/** A registered instance. */
export interface Registration<P> extends AsyncDisposable {
  readonly instance: ServiceInstance<P>
  /** The node of the instance, for watching its state. */
  readonly node: MaintainedNode
  /** Changes the description of the instance. If the servers refuse the change, the instance keeps its earlier description. */
  update(change: { readonly payload?: P; readonly isEnabled?: boolean }, options?: WaitOptions): Promise<void>
  /** Removes the instance. */
  unregister(options?: CleanupOptions): Promise<void>
}

/** Options of a service provider. */
export interface ProviderOptions<P> {
  /** `balancers.roundRobin()` by default. */
  readonly balancer?: LoadBalancer
  /** Validates an instance's payload and returns it as a `P`. If it throws, the provider ignores the instance. */
  readonly payload: (payload: unknown) => P
}

const DESCRIPTION = rules.options<InstanceDescription<unknown>>(
  {
    ...INSTANCE_FIELD_RULES,
    address: rules.required(INSTANCE_FIELD_RULES.address),
    port: rules.required(INSTANCE_FIELD_RULES.port),
    id: childNameRule,
  },
  {
    example: "{ address: '10.0.0.7', port: 8080, payload: null }",
    hints: { 'isEnabled enabled': 'a new instance is enabled: call update({ isEnabled: false })' },
  },
)
const CHANGE_FORM = '{ payload, isEnabled }'
const CHANGE_FIELDS = rules.options({ ...INSTANCE_FIELD_RULES, isEnabled: rules.flag }, { example: CHANGE_FORM })
/** `update(false)` is meant to disable the instance, so it must not count as missing options. */
const CHANGE: Rule = {
  check(value, warn) {
    if (!rules.isOptionsObject(value)) throw rules.mustBe(`an object such as ${CHANGE_FORM}`, value)
    return CHANGE_FIELDS.check(value, warn)
  },
}

/**
 * Registers the instances of services with their addresses, and finds them.
 *
 * **Guarantees.** An instance is listed while its session lives, and again in the client's next session. It disappears at most
 * one session timeout and one tick after its process dies. Each `ServiceProvider` learns of every lasting change and needs no
 * request to choose an instance.
 *
 * **Failure modes.** A listed instance may be dead or unreachable, so callers should be ready to try another. While disconnected,
 * a provider keeps the last known instances. It also keeps them if the client has no more sessions or may not read the service:
 * then `failure` and the log have the error. It ignores invalid descriptions.
 *
 * **Layout**, that of Curator's discovery: `<path>/<service>/<id>`, ephemeral, with JSON (see `encodeInstance`).
 *
 * ```ts
 * const registry = new ServiceRegistry(zk, '/services')
 * await using me = await registry.register('billing', { address: '10.0.0.7', port: 8080, payload: null })
 * await using provider = registry.provider('billing', { payload: () => null })
 * await provider.use(async ({ address, port }) => call(address, port))
 * ```
 */
export class ServiceRegistry {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #access: AccessOptions

  static {
    checks.checkMethods(
      ServiceRegistry.prototype,
      'ServiceRegistry.',
      {
        register: { rejects: { name: stringLikeRule, description: DESCRIPTION, options: WAIT_OPTIONS_RULE } },
        provider: { throws: { name: stringLikeRule, options: PROVIDER_OPTIONS_RULE } },
        services: WAIT_METHOD_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: AccessOptions = {}) {
    ;[options = {}] = checkRecipeArguments('ServiceRegistry', { options: ACL_OPTIONS_RULE }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#access = { acl: aclFromOptions(options) }
  }

  /** Registers an instance. Resolves when other clients can find it. */
  async register<P>(name: string, description: InstanceDescription<P>, options?: WaitOptions): Promise<Registration<P>> {
    const { address, port, payload, id = makeUuid(this.#zk.runtime.random) } = description
    const registeredMs = this.#zk.runtime.clock.nowMs()
    const instance: ServiceInstance<P> = { name, id, address, port, payload, registeredMs, isEnabled: true }
    const node = new MaintainedNode(this.#zk, childPath(`${this.path}/${name}`, id), encodeInstance(instance), this.#access)
    return new NodeRegistration(this.#zk, await untilNodeCreated(node, options), instance)
  }

  /** Creates a provider that finds the instances of a service. Close it when done. */
  provider<P>(name: string, options: ProviderOptions<P>): ServiceProvider<P> {
    return new ServiceProvider(this.#zk, `${this.path}/${name}`, options)
  }

  /** Returns the names of all services that have, or recently had, an instance. */
  services(options?: WaitOptions): Promise<string[]> {
    return withRecipeTimeout(this.#zk, `reading ${this.path}`, options, (signal) => listDirectory(this.#zk, this.path, signal))
  }
}

class NodeRegistration<P> implements Registration<P> {
  readonly node: MaintainedNode
  readonly #zk: ZooKeeper
  /** Maps encoded node data to its instance description. The node's data selects the current one, as servers may refuse an update. */
  readonly #updates = new WeakMap<object, ServiceInstance<P>>()
  readonly #first: ServiceInstance<P>

  static {
    checks.checkMethods(
      NodeRegistration.prototype,
      'Registration.',
      { update: { rejects: { change: CHANGE, options: WAIT_OPTIONS_RULE } }, unregister: CLEANUP_METHOD_SIGNATURE },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, node: MaintainedNode, instance: ServiceInstance<P>) {
    this.#zk = zk
    this.node = node
    this.#first = instance
  }

  get instance(): ServiceInstance<P> {
    return this.#updates.get(Object(latestMaintainedNodeData(this.node))) ?? this.#first
  }

  async update(change: { readonly payload?: P; readonly isEnabled?: boolean }, options?: WaitOptions): Promise<void> {
    const instance = { ...this.instance, ...change }
    const data = encodeInstance(instance)
    this.#updates.set(data, instance)
    await this.node.update(data, options)
  }

  unregister(options?: CleanupOptions): Promise<void> {
    return this.node.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.unregister()
  }
}
