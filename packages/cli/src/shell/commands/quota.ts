// setquota, listquota and delquota. A quota is stored in two special nodes: see text/quota-text.ts.

import { decodeText, isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { type Acl, childPath, hasMaskedPasswordHash, OPEN_ACL, parentPath } from '@tskeeper/protocol'
import { parseJavaInteger } from '@tskeeper/protocol/basics'
import { type OptionSpec, parserError } from '../../command/option-parser.ts'
import { ShellError } from '../../command/shell-error.ts'
import { withoutChroot } from '../../connect/options.ts'
import type { NodeRef } from '../../subtree/copy-plan.ts'
import { dryRun } from '../../subtree/dry-run.ts'
import { absolutePathUnder } from '../../subtree/node-record.ts'
import { walkTree } from '../../subtree/tree-walk.ts'
import type { JsonValue } from '../../text/json-values.ts'
import {
  formatQuotaLimits,
  formatQuotaUsage,
  NO_QUOTA_LIMITS,
  parseQuotaLimits,
  parseQuotaUsage,
  type QuotaLimits,
  type QuotaUsage,
} from '../../text/quota-text.ts'
import type { CommandContext, CommandInvocation, CommandResult, ShellCommand } from '../command.ts'
import { type RecordChangesFn, withPartialChangeReport } from '../partial-change-report.ts'

const QUOTA_ROOT = '/zookeeper/quota'
const LIMITS_NAME = 'zookeeper_limits'
const STATS_NAME = 'zookeeper_stats'

interface LimitOption {
  readonly name: string
  readonly field: keyof QuotaLimits
  /** The option's description. It also appears in an error message that must match Apache's. */
  readonly help: string
}

const limitOptions: readonly LimitOption[] = [
  { name: 'n', field: 'count', help: 'num soft quota' },
  { name: 'b', field: 'bytes', help: 'bytes soft quota' },
  { name: 'N', field: 'countHardLimit', help: 'num hard quota' },
  { name: 'B', field: 'byteHardLimit', help: 'bytes hard quota' },
]

export const setQuotaCommand: ShellCommand = {
  name: 'setquota',
  synopsis: '-n|-b|-N|-B val path',
  purpose:
    'Limits the nodes or bytes in a subtree. The server logs writes over a soft limit, and refuses writes over a hard limit.',
  options: limitOptions.map(({ name, help }): OptionSpec => ({ name, value: 'val', help, group: 'limit' })),
  wordsMin: 0,
  run: setQuota,
}

export const listQuotaCommand: ShellCommand = {
  name: 'listquota',
  synopsis: 'path',
  purpose: 'Prints the quota of a path and its current usage.',
  options: [],
  wordsMin: 1,
  run: listQuota,
}

export const deleteQuotaCommand: ShellCommand = {
  name: 'delquota',
  synopsis: '[-n|-b|-N|-B] path',
  purpose: 'Removes one limit of a path, or its whole quota.',
  options: limitOptions.map(({ name, help }): OptionSpec => ({ name, help, group: 'limit' })),
  wordsMin: 1,
  run: deleteQuota,
}

async function setQuota(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const { option, text } = givenLimit(call)
  if (call.words.length === 0) throw call.usage()
  const value = limitValue(option, text)
  const path = call.rawPath
  const { client } = context
  await checkQuotaPath(client, path, context)
  const existing = await readQuota(client, path, context)
  const limits: QuotaLimits = { ...(existing?.limits ?? NO_QUOTA_LIMITS), [option.field]: value }
  const usage = await withPartialChangeReport(path, async (recordChanges) => {
    if (existing === null) await createQuota(client, path, limits, context, recordChanges)
    else await client.set(limitsPath(path), formatQuotaLimits(limits), context.operation)
    recordChanges('set the quota')
    return (await readQuota(client, path, context))?.usage ?? { count: 0, bytes: 0 }
  })
  return { out: warnings(limits, usage), json: quotaJson(path, limits, usage) }
}

function givenLimit(call: CommandInvocation): { readonly option: LimitOption; readonly text: string } {
  for (const option of limitOptions) {
    const text = call.value(option.name)
    if (text !== null) return { option, text }
  }
  const wanted = limitOptions.map(({ name, help }) => `-${name} ${help}`).join(', ')
  throw parserError('MissingOptionException', `Missing required option: [${wanted}]`)
}

function limitValue(option: LimitOption, text: string): number {
  const value = parseJavaInteger(text, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)
  if (value === null) throw new ShellError('NumberFormatException happens when parsing the option value')
  const isCount = option.field === 'count' || option.field === 'countHardLimit'
  if (isCount && value <= 0) throw new ShellError('the num quota must be greater than zero')
  if (!isCount && value < 0) throw new ShellError('the bytes quota must be greater than or equal to zero')
  return value
}

/** Throws unless the path can have a quota. Quotas cannot be nested, or set within /zookeeper/quota. */
async function checkQuotaPath(client: ZooKeeper, path: string, context: CommandContext): Promise<void> {
  if (path === '/') throw new ShellError('Path must not end with / character', { code: 'BAD_ARGUMENTS', path })
  if (path === QUOTA_ROOT || path.startsWith(`${QUOTA_ROOT}/`))
    throw new ShellError(`cannot set a quota under the path: ${path}`, { code: 'BAD_ARGUMENTS', path })
  if ((await client.exists(path, context.operation)) === null)
    throw new ShellError(`${path} does not exist.`, { code: 'NO_NODE', path })
  const above = await quotaAbove(client, path, context)
  if (above !== null) throw new ShellError(`${path} has a parent ${above} which has a quota`, { code: 'BAD_ARGUMENTS', path })
  const below = (await quotaPathsIn(client, path, context)).find((each) => each !== path)
  if (below !== undefined) throw new ShellError(`${path} has a child ${below} which has a quota`, { code: 'BAD_ARGUMENTS', path })
}

async function quotaAbove(client: ZooKeeper, path: string, context: CommandContext): Promise<string | null> {
  for (let above = parentPath(path); above !== '/'; above = parentPath(above))
    if ((await client.exists(limitsPath(above), context.operation)) !== null) return above
  return null
}

/** The paths at or below `path` that have a quota. */
async function quotaPathsIn(client: ZooKeeper, path: string, context: CommandContext): Promise<string[]> {
  const paths: string[] = []
  try {
    for await (const node of walkTree(client, QUOTA_ROOT + path, context.operation))
      if (node.path.endsWith(`/${LIMITS_NAME}`)) paths.push(parentPath(node.path).slice(QUOTA_ROOT.length))
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_NODE')) throw error
  }
  return paths
}

/** Creates the limits node first, because the server computes the usage when the stats node appears. */
async function createQuota(
  client: ZooKeeper,
  path: string,
  limits: QuotaLimits,
  context: CommandContext,
  recordChanges: RecordChangesFn,
): Promise<void> {
  const operation = { ...context.operation, acl: await quotaAcl(client, context) }
  const created: string[] = []
  const create = async (node: string, data: string | null): Promise<void> => {
    created.push(await client.create(node, data, operation))
    recordChanges(`created ${created.join(', ')}`)
  }
  let above = QUOTA_ROOT
  for (const name of path.slice(1).split('/')) {
    above = childPath(above, name)
    await create(above, null).catch(ignoring('NODE_EXISTS'))
  }
  await create(limitsPath(path), formatQuotaLimits(limits))
  await create(statsPath(path), formatQuotaUsage({ count: 0, bytes: 0 }))
}

/** Copies the ACL of `/zookeeper/quota`. ACLs are not inherited, so open nodes below it would let anyone change the limits. */
async function quotaAcl(client: ZooKeeper, { operation }: CommandContext): Promise<readonly Acl[]> {
  try {
    const { acl } = await client.getAcl(QUOTA_ROOT, operation)
    return acl.length === 0 || acl.some(hasMaskedPasswordHash) ? OPEN_ACL : acl
  } catch (error) {
    // Fall back to the open ACL, because a user who may create quotas may be unable to read this ACL.
    if (isZooKeeperError(error, 'NO_AUTH') || isZooKeeperError(error, 'NO_NODE')) return OPEN_ACL
    throw error
  }
}

function warnings(limits: QuotaLimits, usage: QuotaUsage): string[] {
  const lines: string[] = []
  const isOver = (limit: number, used: number): boolean => limit > -1 && limit < used
  if (isOver(limits.count, usage.count) || isOver(limits.countHardLimit, usage.count))
    lines.push(`[Warning]: the count quota you create is less than the existing count:${usage.count}`)
  if (isOver(limits.bytes, usage.bytes) || isOver(limits.byteHardLimit, usage.bytes))
    lines.push(`[Warning]: the bytes quota you create is less than the existing bytes:${usage.bytes}`)
  return lines
}

async function listQuota(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const { path } = call
  const where = `absolute path is ${limitsPath(path)}`
  const quota = await readQuota(context.client, path, context)
  if (quota === null) throw new ShellError(`${where}\nquota for ${path} does not exist.`, { code: 'NO_NODE', path })
  const { limits, usage } = quota
  return {
    err: [where],
    out: [`Output quota for ${path} ${formatQuotaLimits(limits)}`, `Output stat for ${path} ${formatQuotaUsage(usage)}`],
    json: quotaJson(path, limits, usage),
  }
}

async function deleteQuota(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const { path } = call
  const { client } = context
  const quota = await readQuota(client, path, context)
  if (quota === null) return { out: [`Quota does not exist for ${path}`], json: { path, limits: null, usage: null }, exitCode: 1 }
  const option = limitOptions.find(({ name }) => call.has(name))
  if (option !== undefined) {
    const limits = { ...quota.limits, [option.field]: -1 }
    await client.set(limitsPath(path), formatQuotaLimits(limits), context.operation)
    return { json: quotaJson(path, limits, quota.usage) }
  }
  await withPartialChangeReport(path, (recordChanges) => removeQuota(client, path, context, recordChanges))
  return { json: { path, limits: null, usage: null } }
}

async function removeQuota(
  client: ZooKeeper,
  path: string,
  context: CommandContext,
  recordChanges: RecordChangesFn,
): Promise<void> {
  await client.delete(limitsPath(path), { ...context.operation, missingOk: true })
  recordChanges('deleted the limits')
  await client.delete(statsPath(path), { ...context.operation, missingOk: true })
  await pruneEmpty(client, path, context)
}

/** The two steps that move the quotas of a subtree. */
export interface QuotaMove {
  setOnTarget(): Promise<void>
  deleteFromSource(): Promise<void>
}

/** Reads the quotas at and below the source, without changing anything. Throws if the target cannot have them. */
export async function planQuotaMove(source: NodeRef, target: NodeRef, context: CommandContext): Promise<QuotaMove> {
  const origin = await outsideChroot(source, context)
  const destination = target.client === source.client ? origin : await outsideChroot(target, context)
  const sourceTop = absolutePathUnder(source.client.chroot || '/', source.path)
  const targetTop = absolutePathUnder(target.client.chroot || '/', target.path)
  const moves: { readonly path: string; readonly newPath: string; readonly limits: QuotaLimits }[] = []
  for (const path of await quotaPathsIn(origin, sourceTop, context)) {
    const quota = await readQuota(origin, path, context)
    const newPath = absolutePathUnder(targetTop, path.slice(sourceTop.length) || '/')
    if (quota !== null) moves.push({ path, newPath, limits: quota.limits })
  }
  for (const { path, newPath } of moves) {
    const obstacle = await quotaObstacle(destination, newPath, context)
    if (obstacle === null) continue
    const message = `Nothing was changed: the quota of ${path} cannot move with it, because ${obstacle}`
    throw new ShellError(message, {
      code: 'BAD_ARGUMENTS',
      path,
      remedy: `To move it without its quota, first remove that with ${deleteQuotaAdvice(source)}`,
    })
  }
  const unreported = (): void => undefined
  return {
    setOnTarget: async () => {
      for (const { newPath, limits } of moves) await createQuota(destination, newPath, limits, context, unreported)
    },
    deleteFromSource: async () => {
      for (const { path } of moves) await removeQuota(origin, path, context, unreported)
    },
  }
}

/** Says how to remove the quotas of `source`. */
export function deleteQuotaAdvice({ client, isHere }: NodeRef): string {
  if (!isHere) return "delquota on the source's servers"
  return client.chroot === '' ? 'delquota' : `delquota, in a shell without the chroot ${client.chroot}`
}

/** A client that can reach the quota nodes, which a chroot hides. Only the shell's own session can have a chroot. */
async function outsideChroot({ client }: NodeRef, context: CommandContext): Promise<ZooKeeper> {
  if (client.chroot === '') return client
  const outside = await context.connectTo(withoutChroot(context.servers))
  // The new session may be on a member that lags.
  await outside.sync('/', context.operation)
  return outside
}

/** The reason why a new node at `path` cannot get a quota, or null. */
async function quotaObstacle(client: ZooKeeper, path: string, context: CommandContext): Promise<string | null> {
  if (path === '/') return '/ cannot have a quota'
  const other = (await quotaAbove(client, path, context)) ?? (await quotaPathsIn(client, path, context))[0]
  if (other !== undefined) return `${other} has a quota, and quotas cannot be nested`
  const refusal = await dryRun(client, [{ type: 'create', path: childPath(QUOTA_ROOT, '_tskeeper_trial') }])
  return refusal === null ? null : `the target's servers refuse a node in ${QUOTA_ROOT} (${refusal.code})`
}

/** Deletes the quota's node under /zookeeper/quota, and those of its ancestors that become empty. */
async function pruneEmpty(client: ZooKeeper, path: string, context: CommandContext): Promise<void> {
  for (let at = path; at !== '/'; at = parentPath(at)) {
    try {
      await client.delete(QUOTA_ROOT + at, { ...context.operation, missingOk: true })
    } catch (error) {
      if (isZooKeeperError(error, 'NOT_EMPTY')) return
      throw error
    }
  }
}

async function readQuota(
  client: ZooKeeper,
  path: string,
  context: CommandContext,
): Promise<{ readonly limits: QuotaLimits; readonly usage: QuotaUsage } | null> {
  const read = (node: string): Promise<string | null> =>
    client.get(node, context.operation).then((value) => decodeText(value.data), ignoring('NO_NODE'))
  const [limits, usage] = await Promise.all([read(limitsPath(path)), read(statsPath(path))])
  return limits === null ? null : { limits: parseQuotaLimits(limits), usage: parseQuotaUsage(usage ?? '') }
}

function quotaJson(path: string, limits: QuotaLimits, usage: QuotaUsage): JsonValue {
  return { path, limits: { ...limits }, usage: { ...usage } }
}

/** Returns a `catch` handler that turns one error code into null, and rethrows all other errors. */
function ignoring(code: 'NO_NODE' | 'NODE_EXISTS'): (error: unknown) => null {
  return (error) => {
    if (isZooKeeperError(error, code)) return null
    throw error
  }
}

function limitsPath(path: string): string {
  return `${QUOTA_ROOT}${path === '/' ? '' : path}/${LIMITS_NAME}`
}

function statsPath(path: string): string {
  return `${QUOTA_ROOT}${path === '/' ? '' : path}/${STATS_NAME}`
}
