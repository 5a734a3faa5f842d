// Below a path of the servers' `acl.inherit`, a node that is created with the open ACL gets its parent's. A command that copies or
// recreates an open node therefore asks for `DELIBERATELY_OPEN_ACL`, and then checks whether the servers have granted it.

import { isZooKeeperError, type OperationOptions, type ZooKeeper } from '@tskeeper/client'
import { type Acl, DELIBERATELY_OPEN_ACL, isOpenAcl, OPEN_ACL, parentPath } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import { BATCH_BYTES_MAX } from '../transaction-batches.ts'
import { forEachWide } from '../tree-walk.ts'

const SHOWN_MAX = 10

export class OpenNodes {
  /** The new open nodes. Those that inherit from each other share a list, which begins with the highest one. */
  private readonly groups = new Map<string, string[]>()

  /** Returns the ACL for creating a node that must get `acl`. Call it for parents first. */
  listForNew(path: string, acl: readonly Acl[], data: Uint8Array | null): readonly Acl[] {
    if (!isOpenAcl(acl)) return acl
    const group = this.groups.get(parentPath(path)) ?? []
    group.push(path)
    this.groups.set(path, group)
    // The longer ACL could push a large node over the request size limit, so `end` opens such a node.
    return group.length > 1 || (data?.length ?? 0) > BATCH_BYTES_MAX ? acl : DELIBERATELY_OPEN_ACL
  }

  /** Warns about the nodes that have inherited an ACL and cannot be opened, and returns their paths. */
  async end(
    client: ZooKeeper,
    operation: OperationOptions,
    warn: (line: string) => void,
    isCreated: (path: string) => boolean = () => true,
  ): Promise<ReadonlySet<string>> {
    const closed: string[] = []
    await forEachWide(new Set(this.groups.values()), async (group) => {
      const [top, ...below] = group.filter(isCreated)
      if (top === undefined) return
      try {
        if (isOpenAcl((await client.getAcl(top, operation)).acl)) return
        // The version keeps an ACL that another client has set meanwhile.
        for (const path of [top, ...below]) await client.setAcl(path, OPEN_ACL, { ...operation, version: 0 })
      } catch (error) {
        if (isZooKeeperError(error, 'NO_AUTH')) for (const path of [top, ...below]) closed.push(path)
        else if (!isZooKeeperError(error, 'NO_NODE') && !isZooKeeperError(error, 'BAD_VERSION')) throw error
      }
    })
    if (closed.length > 0) warn(warningOf(closed.sort()))
    return new Set(closed)
  }
}

function warningOf(paths: readonly string[]): string {
  const more = paths.length > SHOWN_MAX ? ` and ${paths.length - SHOWN_MAX} more` : ''
  return (
    `These nodes were open, but stay closed: ${paths.slice(0, SHOWN_MAX).map(shownText).join(', ')}${more}. ` +
    "They have inherited their parent's ACL (acl.inherit), and opening them takes the permission admin: setAcl PATH world:anyone:cdrwa"
  )
}
