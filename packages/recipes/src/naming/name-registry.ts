import { decodeText, type ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import {
  ACL_OPTIONS_RULE,
  checkRecipeArguments,
  stringLikeRule,
  WAIT_METHOD_SIGNATURE,
  WAIT_OPTIONS_RULE,
} from '../argument-rules.ts'
import { MaintainedNode, untilNodeCreated } from '../group/maintained-node.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { childPath, listDirectory, readNode, validateRecipePath } from '../nodes/directory.ts'
import { type WaitOptions, withRecipeTimeout } from '../session/cancellation.ts'

/**
 * Maps names to short texts, such as an address or a provider.
 *
 * **Guarantees.** A name has one owner at a time, and is free again when the owner gives it back or its session ends. `resolve` gives
 * what the client's server knows at that moment.
 *
 * **Failure modes**: those of `MaintainedNode`. The text may be outdated when you use it: if an address is stale, resolve the
 * name again.
 *
 * **Layout**: `<path>/<name>`, ephemeral, with the text as data.
 *
 * ```ts
 * const names = new NameRegistry(zk, '/names')
 * await using binding = await names.bind('billing', '10.0.0.7:8080')
 * await names.resolve('billing')
 * ```
 */
export class NameRegistry {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #access: AccessOptions

  static {
    checks.checkMethods(
      NameRegistry.prototype,
      'NameRegistry.',
      {
        bind: { rejects: { name: stringLikeRule, target: checks.data, options: WAIT_OPTIONS_RULE } },
        resolve: { rejects: { name: stringLikeRule, options: WAIT_OPTIONS_RULE } },
        names: WAIT_METHOD_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: AccessOptions = {}) {
    ;[options = {}] = checkRecipeArguments('NameRegistry', { options: ACL_OPTIONS_RULE }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#access = { acl: aclFromOptions(options) }
  }

  /** Binds a name, waiting while another session holds it. Close the returned node to release the name. */
  async bind(name: string, target: string, options?: WaitOptions): Promise<MaintainedNode> {
    return untilNodeCreated(new MaintainedNode(this.#zk, childPath(this.path, name), target, this.#access), options)
  }

  /** Returns the text bound to a name, or null if the name is not bound. */
  async resolve(name: string, options?: WaitOptions): Promise<string | null> {
    const value = await withRecipeTimeout(this.#zk, `looking ${name} up in ${this.path}`, options, (signal) =>
      readNode(this.#zk, childPath(this.path, name), signal),
    )
    return value === null ? null : decodeText(value.data)
  }

  /** Returns all bound names. */
  names(options?: WaitOptions): Promise<string[]> {
    return withRecipeTimeout(this.#zk, `reading ${this.path}`, options, (signal) => listDirectory(this.#zk, this.path, signal))
  }
}
