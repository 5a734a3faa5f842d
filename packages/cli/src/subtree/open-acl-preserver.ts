// Below a path of the servers' `acl.inherit`, a node that is created with the open ACL gets its parent's. A command that must keep
// a node open therefore asks for `DELIBERATELY_OPEN_ACL`, and then checks whether the servers have granted it. Other commands only
// report the nodes that have inherited.

import { isZooKeeperError, type OperationOptions, type ZooKeeper } from '@tskeeper/client'
import {
  type Acl,
  DELIBERATELY_OPEN_ACL,
  isOpenAcl,
  OPEN_ACL,
  Perm,
  parentPath,
  READ_ACL,
  TEMPORARY_ENTRY,
} from '@tskeeper/protocol'
import { BATCH_BYTES_MAX, type ChangePlan, type PlanStep } from './change-plan.ts'
import { dryRun, dryRunSetAcl } from './dry-run.ts'
import { WITHOUT_PIN } from './pin-options.ts'
import { truncatedPathList } from './subtree-diff.ts'
import type { TemporaryAclGrants } from './temporary-acl-grants.ts'
import { forEachConcurrently, ignoreErrorCodes } from './tree-walk.ts'

export class OpenAclPreserver {
  private readonly client: ZooKeeper
  private readonly access: TemporaryAclGrants
  /** Maps each new open-ACL node to its group: the connected open-ACL nodes, listed from the topmost one down. */
  private readonly groups = new Map<string, string[]>()
  /** For each node that could get the open ACL only through the temporary ACL entry on its new parent: the parent ACL to use instead. */
  private readonly inherited = new Map<string, readonly Acl[]>()
  /** The nodes that get children, including children that are created only to raise the parent's counter. */
  private readonly parents = new Set<string>()
  private inheritsAcls = false

  constructor(client: ZooKeeper, access: TemporaryAclGrants) {
    this.client = client
    this.access = access
  }

  async prepare({ steps, raises, inheritsAcls = false }: ChangePlan): Promise<void> {
    this.inheritsAcls = inheritsAcls
    const nodes = new Map(steps.flatMap((step) => (step.type === 'create' ? [[step.path, step.acl]] : [])))
    const verdicts = new Map<string, boolean>()
    for (const path of raises?.keys() ?? []) this.parents.add(path)
    for (const [path, acl] of nodes) {
      this.parents.add(parentPath(path))
      if (acl === null || !isOpenAcl(acl)) continue
      const group = this.groups.get(parentPath(path)) ?? []
      group.push(path)
      this.groups.set(path, group)
      const above = this.inherited.get(parentPath(path)) ?? nodes.get(parentPath(path))
      if (above == null || isOpenAcl(above)) continue
      let top = path
      while (nodes.has(parentPath(top))) top = parentPath(top)
      if (!verdicts.has(top)) verdicts.set(top, await mustInherit(this.client, top, inheritsAcls))
      if (verdicts.get(top)) this.inherited.set(path, above)
    }
  }

  /** Returns the `acl` option for a create step. */
  aclOption({ path, acl: wanted, data }: Extract<PlanStep, { readonly type: 'create' }>): { readonly acl?: readonly Acl[] } {
    if (wanted === null) return {}
    const acl = this.inherited.get(path) ?? wanted
    if (!isOpenAcl(acl)) return { acl: this.parents.has(path) ? this.access.listForNew(path, acl) : acl }
    if (this.inheritsAcls) return { acl }
    // `DELIBERATELY_OPEN_ACL` could push a large node over the request size limit, so `end` sets the ACL of such a node instead.
    return { acl: this.groups.get(path)?.[0] === path && (data?.length ?? 0) <= BATCH_BYTES_MAX ? DELIBERATELY_OPEN_ACL : acl }
  }

  /** Opens the nodes that have inherited an ACL, if that is wanted and permitted. Warns of the others, and returns their paths. */
  async end(
    created: ReadonlyMap<string, bigint>,
    operation: OperationOptions,
    warn: (line: string) => void,
  ): Promise<Set<string>> {
    const { client } = this
    const closed: string[] = []
    const open = async (paths: readonly string[]): Promise<void> => {
      for (const path of paths) {
        const { acl, stat } = await client.getAcl(path, operation)
        if (isOpenAcl(acl) && path === paths[0]) return
        if (this.inheritsAcls) {
          for (const each of paths) closed.push(each)
          return
        }
        // Skip nodes that another client has recreated or given an ACL. Removing our temporary entry accounts for one ACL version.
        const version = Number(this.inherited.has(path) && this.parents.has(path))
        if (stat.czxid <= (created.get(path) ?? 0n) && stat.aversion <= version)
          await client
            .setAcl(path, OPEN_ACL, { ...operation, ...WITHOUT_PIN, version: stat.aversion })
            .catch(ignoreErrorCodes('BAD_VERSION'))
      }
    }
    await forEachConcurrently(new Set(this.groups.values()), async (group) => {
      const paths = group.filter((path) => created.has(path))
      await open(paths).catch((error: unknown) => {
        if (!isZooKeeperError(error, 'NO_AUTH')) return ignoreErrorCodes('NO_NODE')(error)
        for (const path of paths) closed.push(path)
      })
    })
    if (closed.length > 0) warn(warningOf(closed.sort(), this.inheritsAcls))
    return new Set(closed)
  }
}

/** Whether `acl.inherit` applies below the absent node `top`, and is either wanted or unavoidable without admin on its parent. */
async function mustInherit(client: ZooKeeper, top: string, isWanted: boolean): Promise<boolean> {
  // Detect inheritance with a dry run: creating `top/a/b` is refused only if `top/a` inherits the read-only ACL of `top`.
  const acl = [...READ_ACL, { scheme: 'world', id: 'anyone', perms: Perm.create | TEMPORARY_ENTRY }]
  const below = [`${top}/a`, `${top}/a/b`].map((path) => ({ type: 'create', path, acl: OPEN_ACL }) as const)
  const refusal = await dryRun(client, [{ type: 'create', path: top, acl }, ...below])
  if (refusal?.failedIndex !== 2 || refusal.code !== 'NO_AUTH') return false
  return isWanted || (await dryRunSetAcl(client, parentPath(top), READ_ACL))?.code === 'NO_AUTH'
}

function warningOf(paths: readonly string[], isWanted: boolean): string {
  const option = isWanted ? ', or copy with -a' : ''
  return (
    `These nodes were open, but stay closed: ${truncatedPathList(paths)}. ` +
    `They have inherited their parent's ACL (acl.inherit), and opening them takes the permission admin: setAcl PATH world:anyone:cdrwa${option}`
  )
}
