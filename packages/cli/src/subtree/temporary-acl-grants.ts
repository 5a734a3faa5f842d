// A node's ACL may forbid even its creator to write to it, or to create or delete children. While a subtree is being written or
// deleted, such nodes get an extra ACL entry for this session, which is removed at the end. The entry is marked, so
// that no node inherits it under `acl.inherit`, whichever client creates the node.

import { isZooKeeperError, type OperationOptions, type Stat, type ZooKeeper } from '@tskeeper/client'
import { grantsRead, hasNewReaders } from '@tskeeper/history/acl-comparison'
import { type Acl, Perm, TEMPORARY_ENTRY, withoutTemporaryEntries } from '@tskeeper/protocol'
import { dryRunSetAcl } from './dry-run.ts'
import { WITHOUT_PIN } from './pin-options.ts'
import { forEachConcurrently, ignoreErrorCodes } from './tree-walk.ts'

const NEEDED = Perm.create | Perm.delete | Perm.write | Perm.admin
/** The timeout for restoring an ACL after a failure, when the server may be unreachable. */
export const ACL_RESTORE_TIMEOUT_MS = 5_000

/** A node whose ACL has the temporary entry for this session. */
interface OpenedNode {
  readonly wanted: readonly Acl[]
  /** For an existing node: its ACL before the temporary entry was added, and its Stat afterwards. */
  readonly before?: readonly Acl[]
  readonly stat?: Stat
}

/** Whether a node already holds the new data that its new ACL is meant to protect; null if unknown. */
type IsWritten = (path: string, stat: Stat) => boolean | null

export class TemporaryAclGrants {
  private readonly client: ZooKeeper
  private readonly operation: OperationOptions
  /** The temporary ACL entry for this session. Empty until `findEntry` has run. */
  private entries: readonly Acl[] = []
  private readonly open = new Map<string, OpenedNode>()

  constructor(client: ZooKeeper, operation: OperationOptions) {
    this.client = client
    this.operation = operation
  }

  static prepare(client: ZooKeeper, operation: OperationOptions): Promise<TemporaryAclGrants> {
    return new TemporaryAclGrants(client, operation).findEntry()
  }

  async findEntry(): Promise<this> {
    const entry = await ownEntry(this.client, this.operation)
    this.entries = [{ ...entry, perms: entry.perms | TEMPORARY_ENTRY }]
    return this
  }

  /** Returns the ACL for creating a node that will get children, with the temporary entry if it is needed. */
  listForNew(path: string, wanted: readonly Acl[]): readonly Acl[] {
    if (wanted.some(({ scheme, id, perms }) => scheme === 'world' && id === 'anyone' && (perms & NEEDED) === NEEDED))
      return wanted
    this.open.set(path, { wanted })
    return [...wanted, ...this.entries]
  }

  /**
   * Adds the temporary entry to an existing node, which requires the admin permission. Until `end`, a reader needs permission in both the
   * old ACL and `newAcl`. Returns false if the node differs from `seen`, or changes during the call.
   */
  async openExisting(path: string, newAcl: readonly Acl[] | null, seen?: Stat): Promise<boolean> {
    const { client, operation } = this
    const found = await client
      .getAcl(path, operation)
      .catch(seen === undefined ? ignoreErrorCodes() : ignoreErrorCodes('NO_NODE', 'NO_AUTH'))
    if (found === undefined) return false
    const { acl: before, stat } = found
    if (seen !== undefined && (stat.mzxid !== seen.mzxid || stat.aversion !== seen.aversion)) return false
    const wanted = newAcl ?? before
    this.open.set(path, { wanted, before, stat: { ...stat, aversion: stat.aversion + 1 } })
    const acl = [...(hasNewReaders(before, wanted) ? withoutNewReaders(before, wanted) : wanted), ...this.entries]
    const after = await client
      .setAcl(path, acl, { ...operation, ...WITHOUT_PIN, version: stat.aversion })
      .catch((error: unknown) => {
        if (isZooKeeperError(error) && !error.mayHaveBeenApplied) this.forget(path)
        return ignoreErrorCodes('BAD_VERSION', 'NO_NODE')(error)
      })
    return after?.czxid === stat.czxid
  }

  /** The Stat of an existing node just after the temporary ACL entry was added. */
  statOf(path: string): Stat | undefined {
    return this.open.get(path)?.stat
  }

  /** Removes the temporary ACL entries. Written nodes get the new ACL, others the old one. If neither ACL is safe, the entry stays. */
  async end(isWritten: IsWritten = () => true, operation: OperationOptions = this.operation): Promise<void> {
    const remove = async (path: string, { wanted, before, stat: opened }: OpenedNode): Promise<void> => {
      const { acl, stat } = await this.client.getAcl(path, operation)
      const isNew = isWritten(path, stat)
      // Another client may have replaced the node or its ACL, and may have kept the temporary entry in the new ACL.
      const isOwn = stat.aversion === (opened?.aversion ?? 0)
      const last = isOwn ? (isNew === false ? before : wanted) : withoutTemporaryEntries(acl)
      if (acl.some(({ perms }) => (perms & TEMPORARY_ENTRY) !== 0) && last !== undefined) {
        if (isNew === null && before !== undefined && hasNewReaders(before, wanted)) return
        await this.client.setAcl(path, last, { ...operation, ...WITHOUT_PIN, version: stat.aversion })
      }
      this.forget(path)
    }
    await forEachConcurrently([...this.open], ([path, node]) =>
      // NO_AUTH means that the entry is gone, because it would have permitted both requests.
      remove(path, node).catch(
        (error: unknown) => ignoreErrorCodes('NO_NODE', 'NO_AUTH', 'BAD_VERSION')(error) ?? this.forget(path),
      ),
    )
  }

  /** Like `end`, after a failure, when the servers may be unreachable. Returns the paths that may still have the entry. */
  async restoreAcls(isWritten: IsWritten): Promise<readonly string[]> {
    const operation = { deadlineMs: ACL_RESTORE_TIMEOUT_MS }
    try {
      // Sync first, because a write whose reply was lost may still be in flight.
      if (this.open.size > 0) await this.client.sync('/', operation)
      await this.end(isWritten, operation)
    } catch (error) {
      if (!isZooKeeperError(error)) throw error
    }
    return [...this.open.keys()].sort()
  }

  /** Stops tracking a node that does not have the temporary ACL entry. */
  forget(path: string): void {
    this.open.delete(path)
  }
}

/**
 * Strips `read` and `admin` from identities that the old ACL did not allow to read. Their entries stay in the ACL, so that the servers
 * reject an invalid entry before any data is written.
 */
function withoutNewReaders(before: readonly Acl[], wanted: readonly Acl[]): Acl[] {
  return [
    ...wanted.map((entry) => (grantsRead(before, entry) ? entry : { ...entry, perms: entry.perms & ~(Perm.read | Perm.admin) })),
    ...before.filter((entry) => (entry.perms & Perm.read) !== 0 && grantsRead(wanted, entry)),
  ]
}

/** The ACL entry for this session: its logins, or else its IP address, or else everyone. */
async function ownEntry(client: ZooKeeper, operation: OperationOptions): Promise<Acl> {
  const identities = await client.whoAmI(operation).catch(async (error: unknown) => {
    if (!isZooKeeperError(error, 'UNIMPLEMENTED')) throw error
    // Servers before 3.7 lack whoAmI and close the connection. Send a read now, so that the connection loss fails this read and
    // not a later write.
    await client.getAcl('/', operation).catch(ignoreErrorCodes('CONNECTION_LOSS', 'NO_AUTH'))
    return []
  })
  const logins = { perms: NEEDED, scheme: 'auth', id: '' }
  if (identities.some(({ scheme }) => scheme !== 'ip')) return logins
  const [address] = identities
  const entry = address === undefined ? logins : { perms: NEEDED, scheme: 'ip', id: address.id }
  if (/^[\d.]+$/.test(entry.id)) return entry
  // Fall back to `world` if the entry is invalid: the session may be unauthenticated, and most Apache releases reject IPv6 ACLs.
  return (await dryRunSetAcl(client, '/', [entry]))?.code === 'INVALID_ACL'
    ? { perms: NEEDED, scheme: 'world', id: 'anyone' }
    : entry
}
