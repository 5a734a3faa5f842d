import { decodeText, type ZooKeeper } from '@tskeeper/client'
import { ACL_OPTIONS, checkRecipeArguments, checks, printableRule, SERVER_CALL_SIGNATURE, WAIT_OPTIONS } from '../arguments.ts'
import { MaintainedNode, untilNodeCreated } from '../group/maintained-node.ts'
import { type AccessOptions, aclOf } from '../nodes/acl-options.ts'
import { checkDirectory, childPath, listDirectory, readNode } from '../nodes/directory.ts'
import { type WaitOptions, withServerDeadline } from '../session/cancellation.ts'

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
        bind: { rejects: { name: printableRule, target: checks.data, options: WAIT_OPTIONS } },
        resolve: { rejects: { name: printableRule, options: WAIT_OPTIONS } },
        names: SERVER_CALL_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: AccessOptions = {}) {
    ;[options = {}] = checkRecipeArguments('NameRegistry', { options: ACL_OPTIONS }, [zk, path, options])
    this.path = checkDirectory(path)
    this.#zk = zk
    this.#access = { acl: aclOf(options) }
  }

  /** Binds a name, waiting while another session holds it. Close the returned node to release the name. */
  async bind(name: string, target: string, options?: WaitOptions): Promise<MaintainedNode> {
    return untilNodeCreated(new MaintainedNode(this.#zk, childPath(this.path, name), target, this.#access), options)
  }

  /** Returns the text bound to a name, or null if the name is not bound. */
  async resolve(name: string, options?: WaitOptions): Promise<string | null> {
    const value = await withServerDeadline(this.#zk, `looking ${name} up in ${this.path}`, options, (signal) =>
      readNode(this.#zk, childPath(this.path, name), signal),
    )
    return value === null ? null : decodeText(value.data)
  }

  /** Returns all bound names. */
  names(options?: WaitOptions): Promise<string[]> {
    return withServerDeadline(this.#zk, `reading ${this.path}`, options, (signal) => listDirectory(this.#zk, this.path, signal))
  }
}
