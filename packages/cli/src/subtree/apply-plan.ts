// The one place where commands write subtrees. It applies a plan while other clients keep working, in this order:
//
//   1. Restrict access to each node that gets both data and an ACL, because no transaction can change an ACL.
//   2. Commit the transactions. A small plan is one transaction.
//   3. Replace the temporary ACL entries, and set the other ACLs.
//
// After a failure or an interruption it sends no further change, removes the temporary entries, and says how far it has come.

import {
  isZooKeeperError,
  type OperationOptions,
  type Stat,
  TransactionError,
  type TransactionOperation,
  type TransactionResult,
  type ZooKeeper,
  type ZooKeeperError,
} from '@tskeeper/client'
import { baseName, type ExpectedStat, PIN_NAME, parentPath } from '@tskeeper/protocol'
import { ShellError } from '../command/shell-error.ts'
import { toShellError } from '../text/error-text.ts'
import { type BatchItem, batchesOf, batchItemsOf, type ChangePlan, type PlanStep } from './change-plan.ts'
import { mayFitQuotaAfterFreeing } from './dry-run.ts'
import { nodeIdentityCheck, supportsNodeIdentityChecks } from './node-identity-check.ts'
import { OpenAclPreserver } from './open-acl-preserver.ts'
import { WITHOUT_PIN, withPin } from './pin-options.ts'
import { counterRaiseOps, verifyCountersRaised } from './sequence-counters.ts'
import { interruptedError, type SubtreeChangeContext } from './signal-interruption.ts'
import { ACL_RESTORE_TIMEOUT_MS, TemporaryAclGrants } from './temporary-acl-grants.ts'
import { forEachConcurrently, ignoreErrorCodes } from './tree-walk.ts'

export interface PlanOutcome {
  readonly doneCount: number
  /** The nodes that were skipped because another client has changed, created or deleted them. */
  readonly changed: readonly string[]
  /** Recreated nodes that were overwritten at `zxid`, because the servers could check only their version. */
  readonly overwritten: readonly { readonly path: string; readonly zxid: bigint }[]
  /** The open-ACL nodes that keep a restrictive ACL under `acl.inherit`. */
  readonly closed: ReadonlySet<string>
}

/** The error codes that mean that another client has changed a node. */
export const CONFLICT_CODES: ReadonlySet<string> = new Set([
  'BAD_VERSION',
  'NO_NODE',
  'NODE_EXISTS',
  'NOT_EMPTY',
  'NO_CHILDREN_FOR_EPHEMERALS',
])

/** If a plan's `batchSize` is below `batchSizeMax`, up to `width` of its transactions are in flight at once. */
const PIPELINE = { width: 10, batchSizeMax: 100 }

/** Throws a `ShellError` with the plan's report unless the plan is complete. */
export function applyPlan(client: ZooKeeper, plan: ChangePlan, context: SubtreeChangeContext): Promise<PlanOutcome> {
  return new PlanExecution(client, plan, context).run()
}

/** A refused transaction. */
interface Refusal {
  readonly error: ZooKeeperError
  readonly units: readonly BatchItem[]
  readonly unit: BatchItem
  /** The type of the item's guard, the check sent before its operation. Null unless the guard failed or its transaction was too long. */
  readonly guard: TransactionOperation['type'] | null
}

class PlanExecution {
  private readonly client: ZooKeeper
  private readonly plan: ChangePlan
  private readonly context: SubtreeChangeContext
  /** Aborts pending requests after a grace period once the command is interrupted, so that their replies can still be counted. */
  private readonly timeoutController = new AbortController()
  private readonly operation: OperationOptions = { signal: this.timeoutController.signal }
  private readonly access: TemporaryAclGrants
  private readonly openNodes: OpenAclPreserver
  /** Maps each node that this command changed to a zxid at or after that change, but before any later change by another client. */
  private readonly done = new Map<string, bigint>()
  /** The items that need no further attempt. */
  private readonly finished = new WeakSet<BatchItem>()
  /** The nodes of transactions whose outcome is unknown: they are in flight, or their reply was lost. */
  private readonly doubtful = new Set<string>()
  private readonly changed = new Set<string>()
  /** Skipped creations, and the parents of skipped deletions. */
  private readonly blocking = { create: new Set<string>(), delete: new Set<string>() }
  private readonly overwritten: { path: string; zxid: bigint }[] = []
  /** The items that are sent with only a version check, because the servers refused their additional guard operation. */
  private readonly unguarded = new Set<BatchItem>()
  private hasChecks = false
  private hasConflict = false
  /** A deferred error, thrown once the remaining steps of the current stage have been tried. */
  private refusal: Error | null = null
  private hasFreedSpace = false
  private hasOpenedParents = false

  constructor(client: ZooKeeper, plan: ChangePlan, context: SubtreeChangeContext) {
    this.client = client
    this.plan = plan
    this.context = context
    this.access = new TemporaryAclGrants(client, this.operation)
    this.openNodes = new OpenAclPreserver(client, this.access)
  }

  async run(): Promise<PlanOutcome> {
    const { operation, environment } = this.context
    const giveUp = (): void => void setTimeout(() => this.timeoutController.abort(), ACL_RESTORE_TIMEOUT_MS).unref()
    operation.signal?.addEventListener('abort', giveUp)
    try {
      const closed = await this.apply()
      return { doneCount: this.done.size, changed: [...this.changed].sort(), overwritten: this.overwritten, closed }
    } catch (error) {
      throw await this.unfinished(error)
    } finally {
      operation.signal?.removeEventListener('abort', giveUp)
      environment.progress?.('')
    }
  }

  private async apply(): Promise<ReadonlySet<string>> {
    const { client, operation, plan, access } = this
    const { steps, batchSize = Number.POSITIVE_INFINITY, raises = new Map() } = plan
    if (steps.some((step) => 'data' in step && step.acl !== null)) await access.findEntry()
    await this.openNodes.prepare(plan)
    await forEachConcurrently(steps, async (step) => {
      if (step.type !== 'set' || step.acl === null) return
      this.stopIfInterrupted()
      if (!(await access.openExisting(step.path, step.acl, step.seen))) this.onConflict(step, changedError(step.path))
    })
    const batches = (): Iterable<BatchItem[]> => batchesOf(batchItemsOf(plan), plan.batchSize)
    // Pipeline small batches first. The sequential loop below then resends only the refused ones.
    if (batchSize < PIPELINE.batchSizeMax) await forEachConcurrently(batches(), (batch) => this.attempt(batch), PIPELINE.width)
    for (const batch of batches()) await this.commit(batch)
    this.stopIfRefused()
    await access.end((path, stat) => this.hasOwnData(path, stat))
    const closed = await this.openNodes.end(this.done, operation, this.context.warn)
    // Set the first ACL before the others, so that a version mismatch on that node leaves all of them unchanged.
    const lists = steps.filter((step) => step.type === 'set-acl')
    for (const some of [lists.slice(0, 1), lists.slice(1)]) {
      await forEachConcurrently(some, (step) => this.setAcl(step))
      this.stopIfRefused()
    }
    await verifyCountersRaised(
      client,
      [...raises.values()].filter(({ path }) => !this.blocking.create.has(path)),
      operation,
    )
    return closed
  }

  private stopIfInterrupted(): void {
    if (this.context.operation.signal?.aborted === true) throw interruptedError()
  }

  private stopIfRefused(): void {
    if (this.refusal !== null) throw this.refusal
  }

  private async commit(batch: readonly BatchItem[]): Promise<void> {
    // Ask again for each batch, because an election may bring a leader that supports node identity checks.
    if (!this.hasChecks && batch.some((unit) => this.expected(unit) !== null))
      this.hasChecks = await supportsNodeIdentityChecks(this.client, this.operation)
    for (let refusal = await this.attempt(batch); refusal !== null; refusal = await this.attempt(batch))
      await this.recover(refusal)
  }

  /** Sends the items that are still wanted as one transaction. */
  private async attempt(batch: readonly BatchItem[]): Promise<Refusal | null> {
    const units = batch.filter((unit) => this.isWanted(unit))
    const ops = units.flatMap((unit) => this.operationsOf(unit).map((operation) => ({ unit, operation })))
    if (ops.length === 0) return null
    this.stopIfInterrupted()
    if (this.done.size > 0) this.showProgress()
    // Mark the nodes as possibly written before sending, so that cleanup after a failure does not restore their old ACLs.
    for (const { path } of units) this.doubtful.add(path)
    try {
      const results = await this.send(ops.map(({ operation }) => operation))
      for (const [index, { unit }] of ops.entries()) this.record(unit, results[index])
      for (const { path } of units) this.doubtful.delete(path)
      return null
    } catch (error) {
      if (!isZooKeeperError(error)) throw error
      if (!error.mayHaveBeenApplied) for (const { path } of units) this.doubtful.delete(path)
      const failed = ops[error instanceof TransactionError && !isTooLong(error) ? error.failedIndex : 0]
      if (failed === undefined || error.mayHaveBeenApplied || !(error.category === 'server' || isTooLong(error))) throw error
      const { unit, operation } = failed
      // Blame the guard operation only if it failed or the transaction was too long, and not for errors such as throttling.
      const isGuard =
        unit.type !== 'raise' && unit.type !== operation.type && (error instanceof TransactionError || isTooLong(error))
      return { error, units, unit, guard: isGuard ? operation.type : null }
    }
  }

  private isWanted(unit: BatchItem): boolean {
    const { type, path } = unit
    if (type === 'raise') return !this.finished.has(unit) && !this.blocking.create.has(path)
    if (type !== 'set' && this.blocking[type].has(type === 'create' ? parentPath(path) : path)) this.skip(unit)
    return !this.finished.has(unit) && !this.changed.has(path)
  }

  private operationsOf(unit: BatchItem): TransactionOperation[] {
    const { type, path } = unit
    if (type === 'raise') return counterRaiseOps(path, unit.to)
    if (type === 'create') return [{ type, path, data: unit.data, ...unit.kind, ...this.openNodes.aclOption(unit) }]
    const version = unit.seen?.version ?? -1
    const own: TransactionOperation = type === 'set' ? { type, path, data: unit.data, version } : { type, path, version }
    const expected = this.unguarded.has(unit) ? null : this.expected(unit)
    if (expected !== null && this.hasChecks) return [nodeIdentityCheck(path, expected), own]
    if (expected === null || type === 'set' || this.plan.skipsChanged !== true) return [own]
    // A delete returns no Stat, so precede it with a set, whose Stat reveals afterwards whether the node had been recreated.
    return [
      { type: 'set', path, data: null, version },
      { type, path, version: version + 1 },
    ]
  }

  /** The Stat fields that the node must still have. They include the ACL version, because a new ACL may allow other readers. */
  private expected(unit: BatchItem): ExpectedStat | null {
    const stat = unit.type === 'set' || unit.type === 'delete' ? (this.access.statOf(unit.path) ?? unit.seen) : undefined
    if (stat === undefined) return null
    return { czxid: stat.czxid, aversion: stat.aversion, cversion: (unit.type === 'delete' ? unit.cversion : undefined) ?? -1 }
  }

  /** Sends a single write without a multi, whose overhead could push a large node over the request size limit. */
  private async send(operations: readonly TransactionOperation[]): Promise<readonly TransactionResult[]> {
    const { client, operation } = this
    const [only] = operations.length === 1 ? operations : []
    if (only?.type === 'set')
      return [{ type: 'set', stat: await client.set(only.path, only.data, { ...operation, version: only.version ?? -1 }) }]
    if (only?.type !== 'create') return client.multi(operations, operation)
    const { type, path, data = null, ...options } = only
    return [{ type, path: await client.create(path, data, { ...operation, ...options }), stat: null }]
  }

  private record(unit: BatchItem, result: TransactionResult | undefined): void {
    const { type, path, seen } = unit
    this.finished.add(unit)
    if (type === 'raise') return
    const stat = result?.type === 'set' ? result.stat : null
    if (stat !== null && seen !== undefined && stat.czxid !== seen.czxid) this.overwritten.push({ path, zxid: stat.mzxid })
    if (type === 'delete') this.access.forget(path)
    this.done.set(path, stat?.mzxid ?? this.client.lastZxid)
  }

  private showProgress(): void {
    this.context.environment.progress?.(`${this.done.size} of ${this.plan.steps.length} nodes`)
  }

  /** Prepares another attempt after a refusal, or throws. */
  private async recover({ error, units, unit, guard }: Refusal): Promise<void> {
    const { client, operation, plan } = this
    const { code } = error
    if (code === 'MARSHALLING_ERROR' && this.hasChecks) {
      this.hasChecks = await supportsNodeIdentityChecks(client, operation)
      if (!this.hasChecks) return
    }
    // Split an oversized transaction in half. Inherited ACLs can make it longer than estimated.
    if (isTooLong(error) && units.length > 1) {
      for (const half of batchesOf(units, units.length >> 1)) await this.commit(half)
      return
    }
    // A check needs the read permission. The session has it, unless it has restricted the node's ACL itself.
    const isUnreadable = code === 'NO_AUTH' && guard === 'check'
    const isGuardInTheWay = isUnreadable ? unit.type === 'set' && unit.acl !== null : guard !== null && !CONFLICT_CODES.has(code)
    if (isGuardInTheWay) await this.dropGuards(unit, isUnreadable ? units : [])
    else if (code === 'QUOTA_EXCEEDED' && !this.hasFreedSpace) await this.freeQuota(units, error)
    else if (code === 'NO_AUTH' && !isUnreadable && plan.mayOpenParents === true && !this.hasOpenedParents)
      await this.openParents()
    else if (code === 'NO_NODE' && this.mayBeGone(unit)) await this.dropGone(unit, units)
    else if (code === 'NODE_EXISTS' && baseName(unit.path) === PIN_NAME && unit.type === 'create') this.record(unit, undefined)
    else if (plan.refusal !== undefined) {
      this.refusal = plan.refusal
      for (const each of units) this.finished.add(each)
    } else if (CONFLICT_CODES.has(code) || isUnreadable) this.onConflict(unit, error)
    else throw error
  }

  /** Drops the guard checks of all nodes that our own ACL changes made unreadable, so that the transaction does not fail once per node. */
  private async dropGuards(failed: BatchItem, others: readonly BatchItem[]): Promise<void> {
    this.unguarded.add(failed)
    await forEachConcurrently(others, async (unit) => {
      if (unit.type !== 'set' || unit.acl === null || this.unguarded.has(unit)) return
      this.stopIfInterrupted()
      if ((await this.client.exists(unit.path, this.operation).catch(ignoreErrorCodes('NO_AUTH'))) === undefined)
        this.unguarded.add(unit)
    })
  }

  /**
   * Frees quota by committing the plan's deletions and shrinking writes first. They need separate transactions, because servers check a
   * quota against the usage before a transaction. Throws `error` and changes nothing if they cannot free enough for the refused items.
   */
  private async freeQuota(refused: readonly BatchItem[], error: ZooKeeperError): Promise<void> {
    this.hasFreedSpace = true
    const deletions = this.plan.steps.filter((step) => step.type === 'delete')
    const shorter = this.plan.steps
      .filter((step) => step.type === 'set')
      .filter((step) => (step.data?.length ?? 0) < step.oldLength)
    const freeing = [...deletions, ...shorter].filter((step) => !this.finished.has(step))
    if (!(await mayFitQuotaAfterFreeing(this.client, freeing, refused, (unit) => this.operationsOf(unit)))) throw error
    for (const batch of [...batchesOf(deletions), ...batchesOf(shorter)]) await this.commit(batch)
  }

  private async openParents(): Promise<void> {
    this.hasOpenedParents = true
    await this.access.findEntry()
    const rest = this.plan.steps.filter(({ path }) => !this.done.has(path))
    const parents = new Set(rest.map(({ path }) => parentPath(path)))
    await forEachConcurrently(rest, async ({ path, seen }) => {
      this.stopIfInterrupted()
      // Ignore a refused ACL change: the old ACL may allow the deletions, and otherwise they report their own error.
      if (parents.has(path)) await this.access.openExisting(path, null, seen).catch(ignoreErrorCodes('NO_AUTH', 'NO_NODE'))
    })
  }

  /** Whether a deletion may ignore NO_NODE. `mv` ignores it only for parents, which may be containers that the servers reaped. */
  private mayBeGone({ type, seen }: BatchItem): boolean {
    return type === 'delete' && (seen === undefined || seen.numChildren > 0 || this.plan.skipsChanged === true)
  }

  /** Drops all deletions whose nodes are already gone, so that the transaction does not fail once for each. */
  private async dropGone(failed: BatchItem, units: readonly BatchItem[]): Promise<void> {
    await forEachConcurrently(units, async (unit) => {
      const stat = this.mayBeGone(unit)
        ? await this.client.exists(unit.path, this.operation).catch(ignoreErrorCodes('NO_AUTH'))
        : undefined
      if (unit === failed || stat === null) this.finished.add(unit)
    })
  }

  private onConflict(step: PlanStep | BatchItem, error: Error): void {
    this.hasConflict = true
    if (this.plan.skipsChanged !== true) throw error
    this.skip(step)
  }

  private skip({ type, path }: PlanStep | BatchItem): void {
    this.changed.add(path)
    if (type === 'delete') this.blocking.delete.add(parentPath(path))
    if (type === 'create' || type === 'raise') this.blocking.create.add(path)
  }

  /** Whether a node that has our temporary ACL entry holds the data that the plan wrote; null if that is unknown. */
  private hasOwnData(path: string, { mzxid }: Stat): boolean | null {
    const zxid = this.done.get(path)
    if (zxid === undefined) return this.doubtful.has(path) ? null : false
    if (this.plan.skipsChanged !== true || this.access.statOf(path) === undefined || mzxid <= zxid) return true
    this.changed.add(path)
    return false
  }

  private async setAcl(step: Extract<PlanStep, { readonly type: 'set-acl' }>): Promise<void> {
    const { client, operation } = this
    const { path, acl, seen } = step
    if (this.changed.has(path)) return
    // Compare the mzxid first: the ACL version would not reveal that another client has written new, possibly secret, data.
    const stat = seen && (await client.exists(path, operation).catch(ignoreErrorCodes('NO_AUTH')))
    if (seen !== undefined && stat?.mzxid !== (this.done.get(path) ?? seen.mzxid))
      return this.onConflict(step, changedError(path))
    this.stopIfInterrupted()
    try {
      const pinning = step.isNamed === true ? withPin(this.context) : WITHOUT_PIN
      await client.setAcl(path, acl, { ...operation, ...pinning, version: seen?.aversion ?? step.version ?? -1 })
      this.done.set(path, client.lastZxid)
      if (this.done.size % 1000 === 0) this.showProgress()
    } catch (error) {
      // A read-only pin needs no protection.
      if (isZooKeeperError(error, 'NO_AUTH') && baseName(path) === PIN_NAME) return
      // Defer NO_AUTH errors, so that one forbidden node, such as /zookeeper/config, does not leave the remaining ones unprotected.
      if (isZooKeeperError(error, 'NO_AUTH')) this.refusal ??= error
      else if (!isZooKeeperError(error) || !CONFLICT_CODES.has(error.code)) throw error
      else if (error.code !== 'NO_NODE' || seen !== undefined || step === this.plan.steps[0]) this.onConflict(step, error)
    }
  }

  private async unfinished(error: unknown): Promise<ShellError> {
    const open = await this.access.restoreAcls((path, stat) => this.hasOwnData(path, stat))
    const { message, code, path } = toShellError(error, null)
    const isUnknown = this.doubtful.size > 0 || (isZooKeeperError(error) && error.mayHaveBeenApplied)
    const lines = this.plan.report({ done: new Set(this.done.keys()), isUnknown, hasConflict: this.hasConflict })
    if (open.length > 0) lines.push(`These nodes still have a temporary ACL entry for this session: ${open.join(', ')}`)
    const hasCause = code === 'NO_AUTH' || code === 'QUOTA_EXCEEDED' || code === 'REQUEST_TOO_LARGE'
    const { nextStep } = this.plan
    if (lines.length > 0 && nextStep !== undefined) lines.push(`To finish, ${hasCause ? 'remove the cause and ' : ''}${nextStep}`)
    if (lines.length === 0 && code === 'ABORTED') lines.push('No node was changed')
    return new ShellError([message, ...lines].join('\n'), { code, path, cause: error })
  }
}

function isTooLong({ code }: ZooKeeperError): boolean {
  return code === 'MARSHALLING_ERROR' || code === 'REQUEST_TOO_LARGE'
}

function changedError(path: string): ShellError {
  return new ShellError(`Another client has changed ${path} meanwhile`, { code: 'BAD_VERSION', path })
}
