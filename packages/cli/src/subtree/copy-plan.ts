// Plans the copy of a subtree for `cp`, `mv` and `import`. It checks the target first, to avoid starting a write that must fail.

import { type Stat, type ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { type Acl, baseName, childPath, counterAfterName, Perm, PIN_NAME, parentPath, READ_ACL } from '@tskeeper/protocol'
import { TIMED_PAUSE_NODE } from '@tskeeper/protocol/layouts'
import { ShellError } from '../command/shell-error.ts'
import type { ChangePlan, PlanStep } from './change-plan.ts'
import { type AclCopyPolicy, aclForExistingNode } from './copied-acls.ts'
import { dryRun } from './dry-run.ts'
import { inheritedAcl } from './inherited-acl.ts'
import { absolutePathUnder, guessSequenceCounter, mayAskForTtls, type NodeRecord } from './node-record.ts'
import {
  COUNTER_INCREMENTS_MAX,
  type CounterRaiseContext,
  planCounterRaises,
  type RequiredCounter,
  sequenceCounterAfterChild,
  sequenceCounterOf,
} from './sequence-counters.ts'
import { truncatedPathList } from './subtree-diff.ts'
import { forEachConcurrently, ignoreErrorCodes } from './tree-walk.ts'

/** A path and the client for its server. */
export interface NodeRef {
  readonly client: ZooKeeper
  readonly path: string
  /** Whether the path is on the shell's own server. */
  readonly isHere: boolean
  /** The argument as the user typed it. */
  readonly text: string
}

/** The destination of a subtree. */
export interface CopyDestination extends CounterRaiseContext {
  /** The path of the subtree's root at the destination. */
  readonly root: string
  /** Whether existing nodes are overwritten. */
  readonly mayOverwrite: boolean
  readonly acls: AclCopyPolicy
  /** Whether TTL nodes stay TTL nodes. Otherwise their copies are permanent. */
  readonly keepsTtls: boolean
}

/** The nodes to write, and the existing nodes that they collide with. */
export interface SubtreeCopyPlan {
  /** Parents first. */
  readonly steps: readonly PlanStep[]
  /** The paths that already exist, whether or not they may be overwritten. */
  readonly existing: readonly string[]
  /** Whether `/` is left unchanged although the subtree has data or an ACL for it. */
  readonly isTopKept: boolean
  readonly counters: readonly RequiredCounter[]
  /** The existing nodes that keep their own ACL. */
  readonly keptAcls: ReadonlySet<string>
}

/** A name of unknown type is assumed to be sequential if its number exceeds the parent's sequence counter by less than this. */
const NEAR_NUMBERS = 10_000

/**
 * Checks the target and plans the writes. Throws if a node would have no parent. Ephemeral nodes are not written, but the numbers
 * in their names count toward their parents' sequence counters. `source` is null if the records come from a file.
 */
export async function planSubtreeCopy(
  target: CopyDestination,
  records: Iterable<NodeRecord>,
  source: NodeRef | null,
): Promise<SubtreeCopyPlan> {
  const wanted = new Map<string, NodeRecord>()
  const children = new Map<string, string[]>()
  for (const record of records) {
    const path = absolutePathUnder(target.root, record.path)
    if (isTimedPause(record.path)) target.warn(`${path} is left out, because a copy would begin the queue's timed pause again`)
    else if (record.kind === 'persistent') wanted.set(path, target.acls === 'none' ? { ...record, acl: null } : record)
    if (record.path === '/') continue
    children.getOrInsert(parentPath(path), []).push(path)
  }
  // Sorting puts each parent before its children.
  const paths = [...wanted.keys()].sort()
  const parents = new Set(paths.map(parentPath).filter((parent) => !wanted.has(parent)))
  const present = await findPresent(target, [...paths, ...parents])
  for (const parent of parents) {
    if (present.has(parent)) continue
    const child = paths.find((path) => parentPath(path) === parent)
    throw new ShellError(`Node does not exist: ${parent}, the parent of ${child}`, { code: 'NO_NODE', path: parent })
  }
  // `/` always exists. It gets the data and ACL of the subtree's root if that overwrites nothing.
  const top = wanted.get('/')
  const isTopUntouched = top !== undefined && !target.mayOverwrite && (await isReplaceable(target, present.get('/'), top))
  const keptAcls = new Set<string>()
  const existing = paths.filter((path) => present.has(path))
  if (target.acls === 'protective')
    await forEachConcurrently(existing, async (path) => {
      const record = wanted.get(path)
      if (record === undefined || !(target.mayOverwrite || (path === '/' && isTopUntouched))) return
      if ((await aclForExistingNode(target, path, record.acl)) !== null) return
      wanted.set(path, { ...record, acl: null })
      keptAcls.add(path)
    })
  const steps: PlanStep[] = []
  const mayPin = target.mayOverwrite && hooksOf(target.client).addsPins
  const pins = mayPin ? await findPins(target, wanted, present) : new Map<string, PlanStep>()
  for (const path of paths) {
    const record = wanted.get(path)
    const stat = present.get(path)
    const isWritten = path !== '/' || target.mayOverwrite || (isTopUntouched && hasContent(record))
    if (record?.doubtfulField !== undefined && target.mayOverwrite && (stat?.dataLength ?? 0) > 0) {
      const field = JSON.stringify(record.doubtfulField.slice(0, 40))
      const message = `The line for ${record.path} would erase the node's data: it has no data, but the unknown field ${field}. Rename that field to data, or remove it`
      throw new ShellError(message, { code: 'BAD_EXPORT', path })
    }
    if (record === undefined || !isWritten) continue
    const { data, acl, mode } = record
    const pin = pins.get(path)
    if (pin !== undefined) steps.push(pin)
    if (stat !== undefined) steps.push({ type: 'set', path, data, acl, oldLength: stat.dataLength })
    else if (mode === undefined || (mode.mode === 'ttl' && !target.keepsTtls)) steps.push({ type: 'create', path, data, acl })
    else steps.push({ type: 'create', path, data, acl, kind: mode })
  }
  await refuseMissingTtlSupport(target, steps)
  if (target.mayOverwrite && !target.keepsTtls) await refuseExistingTtls(target, steps)
  const isTopKept = top !== undefined && hasContent(top) && !isTopUntouched && !target.mayOverwrite
  // A leaf without a recorded counter has none to raise.
  const counted = [...wanted].filter(([path, { counter }]) => counter !== null || children.has(path))
  const counters = counted.map(([path, { counter, acl }]): RequiredCounter => {
    const stat = present.get(path)
    const below = children.get(path) ?? []
    // Creating each of these children raises the counter by one.
    const created = below.filter((child) => wanted.has(child) && !present.has(child))
    const createdCount = created.length + Number(pins.has(path))
    const isOwn = stat === undefined || (acl !== null && target.mayOverwrite)
    const original = counter ?? guessSequenceCounter(below)
    const numbers = new Set(
      created.map((child) => sequenceCounterAfterChild(baseName(child), original)).filter((after) => after > 0),
    )
    // Without an exported counter, only consecutive numbers distinguish sequential names from ones like acct-0004711000.
    const isSequential = counter !== null || source !== null || [...numbers].some((after) => numbers.has(after + 1))
    const least = isSequential ? [...numbers].reduce((highest, after) => Math.max(highest, after), 0) : 0
    return {
      path,
      from: stat === undefined ? 0 : sequenceCounterOf(stat),
      to: original - createdCount,
      least: least - createdCount,
      isOwn,
      // An export omits no counter above this limit, so a higher one comes from names that may be account numbers.
      isGuess: counter === null && source === null && original > COUNTER_INCREMENTS_MAX,
      mayVanish: path !== '/' && stat?.cversion === 0 && createdCount === 0,
    }
  })
  const parent = present.get(parentPath(target.root))
  if (parent !== undefined && !present.has(target.root) && wanted.has(target.root))
    counters.push(await parentCounter(target, sequenceCounterOf(parent), source))
  return { steps, existing: existing.filter((path) => path !== '/'), isTopKept, counters, keptAcls }
}

/** Whether a relative path is a queue's timed pause, which counts from its node's ctime. */
export function isTimedPause(path: string): boolean {
  return path.includes(TIMED_PAUSE_NODE) && path.split('/').includes(TIMED_PAUSE_NODE)
}

/** Throws if the plan creates a TTL node, and the servers have none. */
async function refuseMissingTtlSupport({ client }: CopyDestination, steps: readonly PlanStep[]): Promise<void> {
  const creations = steps.filter((step) => step.type === 'create')
  const first = creations[0]
  const timed = creations.find(({ kind }) => kind?.mode === 'ttl')
  if (first === undefined || timed === undefined) return
  // Only the parent of the first new node is sure to exist.
  if ((await dryRun(client, [{ type: 'create', path: first.path, ...timed.kind }]))?.code !== 'UNIMPLEMENTED') return
  throw new ShellError(
    `Nothing was changed: ${timed.path} would be a TTL node, and the target's servers have none. ` +
      'Add -nottl to copy such nodes permanently, or set extendedTypesEnabled=true on those servers',
    { code: 'UNIMPLEMENTED', path: timed.path },
  )
}

/** Throws if the plan overwrites a TTL node. A node cannot change its type, so that copy would expire. */
async function refuseExistingTtls({ client, operation }: CopyDestination, steps: readonly PlanStep[]): Promise<void> {
  if (!(await mayAskForTtls(client, operation))) return
  const paths: string[] = []
  await forEachConcurrently(steps, async ({ type, path }) => {
    if (type === 'set' && (await client.getTtlMs(path, operation).catch(ignoreErrorCodes('NO_NODE'))) != null) paths.push(path)
  })
  const [path] = paths.sort()
  if (path === undefined) return
  const others = paths.length === 1 ? '' : `, and likewise ${truncatedPathList(paths.slice(1))}`
  const message = `Nothing was changed: ${path} has a TTL, which -nottl cannot remove from an existing node. Delete it first${others}`
  throw new ShellError(message, { code: 'NODE_EXISTS', path, paths })
}

/**
 * Whether `/` can be overwritten without losing data or an ACL. Versions of 0 do not prove that: a chroot node may be created with either,
 * and `tskeeper init` restricts the root's ACL.
 */
async function isReplaceable({ client, operation }: CopyDestination, stat: Stat | undefined, top: NodeRecord): Promise<boolean> {
  if (stat?.version !== 0 || stat.aversion !== 0 || stat.dataLength > 0) return false
  if (top.acl === null || !hasContent(top) || (client.chroot === '' && !isOpen(top.acl))) return true
  return isOpen((await client.getAcl('/', operation)).acl)
}

/** The sequence counter that the target's parent needs, so that it does not reissue the name of a copied sequential root. */
async function parentCounter(
  { root, operation }: CopyDestination,
  from: number,
  source: NodeRef | null,
): Promise<RequiredCounter> {
  const name = baseName(root)
  const counter = { path: parentPath(root), from, isOwn: false }
  if (source === null || !source.path.endsWith(name.slice(-10)) || !/\d{10}$/.test(name))
    return { ...counter, to: sequenceCounterAfterChild(name, from + NEAR_NUMBERS) - 1, least: 0, isGuess: true }
  const stat = await source.client.exists(parentPath(source.path), operation).catch(ignoreErrorCodes('NO_AUTH'))
  const to = (stat == null ? counterAfterName(name) : sequenceCounterAfterChild(name, sequenceCounterOf(stat))) - 1
  return { ...counter, to, least: to }
}

/** Plans a pin (a child that prevents automatic deletion) for each container that gets new data. Keyed by container path. */
async function findPins(
  { client, operation }: CopyDestination,
  wanted: ReadonlyMap<string, NodeRecord>,
  present: ReadonlyMap<string, Stat>,
): Promise<Map<string, PlanStep>> {
  const pins = new Map<string, PlanStep>()
  await forEachConcurrently(wanted, async ([container, { data, acl }]) => {
    const path = childPath(container, PIN_NAME)
    if (!present.has(container) || !data?.length || wanted.has(path) || !(await client.isContainer(container, operation))) return
    const isAsLong = present.get(container)?.dataLength === data.length
    const now = isAsLong ? await client.get(container, operation) : null
    if (now !== null && Buffer.compare(now.data, data) === 0) return
    if ((await client.children(container, { ...operation, withPin: true })).includes(PIN_NAME)) return
    const refusal = await dryRun(client, [{ type: 'create', path }])
    // Ignore NO_AUTH if the command replaces the ACL, because it then grants itself access.
    if (refusal !== null && (refusal.code !== 'NO_AUTH' || acl === null))
      throw new ShellError(
        `Nothing was changed: ${container} is a container, so its value would be deleted with its last child, and the servers refuse a pin (${refusal.code})`,
        {
          code: refusal.code,
          path: container,
          remedy: 'A pin is a child, so it needs the permission create and room in the quota',
        },
      )
    const own = acl ?? (await inheritedAcl(client, container, operation)).acl ?? READ_ACL
    pins.set(container, { type: 'create', path, data: null, acl: own })
  })
  return pins
}

/** Adds the counter raises, without changing anything. Throws if a counter cannot be raised. */
export async function addSequenceCounterRaises(
  target: CopyDestination,
  { steps, counters }: SubtreeCopyPlan,
  nextStep: string,
): Promise<ChangePlan> {
  const firstNew = steps.find(({ type }) => type === 'create')?.path ?? null
  const raises = await planCounterRaises({ ...target, refusesLowCounters: true }, counters, firstNew, '-counters')
  const report: ChangePlan['report'] = ({ done, isUnknown }) => {
    const paths = steps.map(({ path }) => path).filter((path) => baseName(path) !== PIN_NAME)
    const count = paths.filter((path) => done.has(path)).length
    // Report "up to <path>" only if nodes were written in path order. At a full quota, nodes whose data shrinks are written first.
    const order = paths.slice(0, count).every((path) => done.has(path))
      ? `, in the order of their paths, up to ${paths[count - 1]}`
      : ''
    const next = paths.find((path) => !done.has(path))
    const lines = done.size > 0 ? [`Written before that: ${count} of ${paths.length} nodes${count > 0 ? order : ''}`] : []
    if (count > 0 && counters.some(({ from, to }) => to > from))
      lines.push('Sequence counters may still be too low: cp -f or import -f completes them')
    if (isUnknown && next !== undefined) lines.push(`The answer to a request was lost: nodes from ${next} on may be there, too`)
    return lines
  }
  const login = steps.some((step) => 'acl' in step && step.acl !== null && (target.acls === 'exact' || !isOpen(step.acl)))
    ? '. That needs the permission admin on the written nodes'
    : ''
  return { steps, raises, report, nextStep: nextStep + login, inheritsAcls: target.acls !== 'exact' }
}

/** Whether the record has data or a restrictive ACL, unlike `/` on a new server. */
function hasContent(record: NodeRecord | undefined): boolean {
  return (record?.data?.length ?? 0) > 0 || !isOpen(record?.acl ?? [])
}

function isOpen(acl: readonly Acl[]): boolean {
  return acl.every(({ scheme, id, perms }) => scheme === 'world' && id === 'anyone' && perms === Perm.all)
}

async function findPresent(target: CopyDestination, paths: readonly string[]): Promise<Map<string, Stat>> {
  const { client, root, operation } = target
  const present = new Map<string, Stat>()
  const checkNode = async (path: string): Promise<void> => {
    const stat = await client.exists(path, operation)
    if (stat !== null) present.set(path, stat)
  }
  await checkNode(root)
  // If the root does not exist, neither do its descendants.
  const isBelow = (path: string): boolean => path.startsWith(`${root}/`)
  await forEachConcurrently(present.has(root) ? paths : paths.filter((path) => !isBelow(path)), checkNode)
  return present
}
