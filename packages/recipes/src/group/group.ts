import type { DataInput, ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { withJson } from '@tskeeper/client/internal/to-json'
import {
  ACL_OPTIONS_RULE,
  checkRecipeArguments,
  childNameRule,
  rules,
  WAIT_METHOD_SIGNATURE,
  WAIT_OPTIONS_RULE,
} from '../argument-rules.ts'
import { ChildrenMirror, ChildrenSnapshot, printingGetters } from '../cache/children-mirror.ts'
import { CACHE_ITERATOR_SIGNATURE, type FollowOptions } from '../cache/watched-cache.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { childPath, listDirectory, validateRecipePath } from '../nodes/directory.ts'
import { type WaitOptions, withRecipeTimeout } from '../session/cancellation.ts'
import { MaintainedNode, untilNodeCreated } from './maintained-node.ts'

/** The members of a group, and the changes since the previous view. */
export interface GroupView {
  /** Each member's data, by id. The map is built when it is first read. */
  readonly members: ReadonlyMap<string, Uint8Array>
  readonly joined: readonly string[]
  readonly left: readonly string[]
  /** Whether members may have joined and left unnoticed since the previous view. */
  readonly gap: boolean
}

/**
 * A group of living members: each has an ephemeral node, and observers learn when a member joins or leaves.
 *
 * **Guarantees.** A member is visible while its node exists. The node disappears when the member leaves or its session expires,
 * so at the latest a session timeout and a tick after its death. A membership survives lost connections, and continues in the
 * member's next session. Every lasting change of the group reaches every observer; a member that rejoined with a new node since
 * the last view is in both `left` and `joined`.
 *
 * **Failure modes.** A disconnected member stays visible until its session expires, and cannot tell when that happens. The state
 * of its `MaintainedNode` shows what it last knew. If another session uses the id, `join` warns and waits until it is free.
 * Disconnected observers keep their last view. `changes` throws if the client has no more sessions or, without
 * `waitForPermission`, may not read the group.
 *
 * **Layout**: `<path>/<id>`, ephemeral, with the member's data, like Curator's GroupMember.
 *
 * ```ts
 * const group = new Group(zk, '/workers')
 * await using me = await group.join('host-7', 'idle')
 * for await (const { joined, left } of group.changes()) console.log(joined, left)
 * ```
 */
export class Group {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #access: AccessOptions

  static {
    checks.checkMethods(
      Group.prototype,
      'Group.',
      {
        join: { rejects: { id: childNameRule, data: rules.optional(checks.data), options: WAIT_OPTIONS_RULE } },
        members: WAIT_METHOD_SIGNATURE,
        changes: CACHE_ITERATOR_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: AccessOptions = {}) {
    ;[options = {}] = checkRecipeArguments('Group', { options: ACL_OPTIONS_RULE }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#access = { acl: aclFromOptions(options) }
  }

  /** Joins the group. Resolves when other clients can see the member. To leave, close the returned node. */
  async join(id: string, data: DataInput = '', options?: WaitOptions): Promise<MaintainedNode> {
    return untilNodeCreated(new MaintainedNode(this.#zk, childPath(this.path, id), data, this.#access), options)
  }

  /** The ids of the members now. */
  members(options?: WaitOptions): Promise<string[]> {
    return withRecipeTimeout(this.#zk, `reading ${this.path}`, options, (signal) => listDirectory(this.#zk, this.path, signal))
  }

  /** Yields the current group, with all members in `joined`, and again after each change. Ends when the signal is aborted. */
  async *changes(options: FollowOptions = {}): AsyncGenerator<GroupView, void, undefined> {
    const { cache } = new ChildrenMirror(this.#zk, this.path)
    try {
      let before = ChildrenSnapshot.EMPTY
      for await (const { snapshot, gap } of cache.states(options)) {
        yield compare(before, snapshot, gap)
        before = snapshot
      }
    } finally {
      await cache.close()
    }
  }
}

function compare(earlier: ChildrenSnapshot, now: ChildrenSnapshot, gap: boolean): GroupView {
  const replaced = now.changesSince(earlier).filter(({ before, after }) => before?.stat.czxid !== after?.stat.czxid)
  let members: GroupView['members'] | undefined
  return printingGetters({
    get members() {
      return (members ??= withJson(new Map([...now.children].map(([id, value]) => [id, value.data]))))
    },
    joined: replaced.filter(({ after }) => after !== undefined).map(({ name }) => name),
    left: replaced.filter(({ before }) => before !== undefined).map(({ name }) => name),
    gap,
  })
}
