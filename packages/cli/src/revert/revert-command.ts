// `tskeeper revert`: returns a subtree to an earlier state with ordinary transactions, while clients keep working.

import { isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import { parentPath, ReservedPath } from '@tskeeper/protocol'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { BufferedOutput } from '../command/buffered-output.ts'
import { CommandError } from '../command/command-error.ts'
import { type ParsedOptionValues, readCommandLine } from '../command/command-line.ts'
import { askConfirmation } from '../command/confirmation.ts'
import { type Environment, withTextOnStderr } from '../command/environment.ts'
import { ShellError } from '../command/shell-error.ts'
import { withoutChroot } from '../connect/options.ts'
import { connectTo, preflightTls } from '../connect/session.ts'
import { ConnectSettings } from '../connect/settings.ts'
import {
  discoverHistoryServers,
  HISTORY_LOCATION_OPTIONS,
  type HistoryLocation,
  openHistoryConnector,
  serversToQuery,
  singlePathArgument,
} from '../history/history-location.ts'
import { hasReadableLocalDataDirectory } from '../history/local-data.ts'
import type { PlanOutcome } from '../subtree/apply-plan.ts'
import { absolutePathUnder } from '../subtree/node-record.ts'
import type { LiveNode } from '../subtree/read-nodes.ts'
import {
  COUNTERS_OPTION_HELP,
  type CounterCopyPolicy,
  type CounterRaise,
  parseCounterPolicy,
  planCounterRaises,
} from '../subtree/sequence-counters.ts'
import { runInterruptibly } from '../subtree/signal-interruption.ts'
import { truncatedPathList } from '../subtree/subtree-diff.ts'
import { forEachConcurrently, ignoreErrorCodes } from '../subtree/tree-walk.ts'
import { toShellError } from '../text/error-text.ts'
import { pluralize } from '../text/pluralize.ts'
import { CLOCK_SKEW_TOLERANCE_MS, POINT_IN_TIME_HELP, parsePointInTime, timeText } from '../text/time-arguments.ts'
import { applyRevert, checkRevertSteps } from './apply-revert.ts'
import { movedJobRefusal } from './moved-jobs.ts'
import { movedOutsideRefusal } from './moved-outside.ts'
import type { Recipe } from './recipe-nodes.ts'
import { requiredSequenceCounters, sequenceCountersAfterRevert } from './revert-counters.ts'
import { adviceText, effectsText } from './revert-effects.ts'
import { planRevert, type RevertPlan, revertStepText } from './revert-plan.ts'
import { checkScopePath, RevertScope } from './revert-scope.ts'
import { type RevertRequest, type RevertSource, readRevertSource } from './revert-source.ts'
import { RevertedSubtree } from './reverted-subtree.ts'
import type { SequentialDirectory } from './sequential-nodes.ts'
import { spareRecipes } from './spare-recipes.ts'

/** The number of lines about nodes of queues, schedules and counters in a plan. Sentences summarize all of them. */
const RECIPE_LINES_MAX = 10

const SYNTAX = {
  command: 'tskeeper revert',
  operands: 'PATH',
  description:
    'Returns a subtree to an earlier state while its clients keep working. It first shows the changes, and asks for confirmation. ' +
    `It leaves out the queues, schedules and counters below PATH, unless they were deleted, and neither deletes nor brings back sequential nodes in a directory that still exists.\nMOMENT is ${POINT_IN_TIME_HELP}.`,
  options: {
    to: { value: 'MOMENT', isRequired: true, help: 'the moment to return to' },
    except: {
      value: 'PATH',
      multiple: true,
      help: 'leave this node and all below it as they are, and delete none of its ancestors. May be repeated',
    },
    include: {
      value: 'PATH',
      multiple: true,
      help: 'also revert the queues, schedules, counters and sequential nodes at or below this path. May be repeated',
    },
    json: { help: 'print the steps and the result as JSON, and all other text to stderr' },
    yes: { help: 'do not ask for confirmation' },
    counters: { value: 'all|none', help: COUNTERS_OPTION_HELP },
    'trust-history': { help: 'do not verify that the history is exact, is complete and belongs to these servers' },
    ...HISTORY_LOCATION_OPTIONS,
    server: {
      value: 'HOST:PORT,...',
      help:
        "the client ports of the tskeeper or Apache servers to write to (default: TSKEEPER_SERVER, or else this machine's server). " +
        'With a chroot, PATH is relative to it. Without a data directory, their history is used',
    },
  },
  hasLongOptionsOnly: true,
} as const

export async function runRevert(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(
    SYNTAX,
    args.map((word) => (word === '-y' ? '--yes' : word)),
    environment,
  )
  if (given === null) return 0
  const { values } = given
  const typed = singlePathArgument(given.positionals, SYNTAX)
  for (const each of values.except ?? []) checkScopePath('--except', each, typed)
  for (const each of values.include ?? []) checkScopePath('--include', each, typed)
  const moment = parsePointInTime('--to', values.to, Date.now())
  const settings = new ConnectSettings(values, environment)
  const servers = await settings.servers()
  const session = await settings.session()
  let client: ZooKeeper | null = null
  try {
    const counters = parseCounterPolicy('--counters', values.counters ?? null)
    // The history uses absolute server paths, so resolve the chroot here and connect without it.
    const chroot = new ZooKeeper(servers).chroot || '/'
    const path = absolutePathUnder(chroot, typed)
    const scope = new RevertScope(
      path,
      (values.except ?? []).map((each) => absolutePathUnder(chroot, each)),
      (values.include ?? []).map((each) => absolutePathUnder(chroot, each)),
    )
    if (path === ReservedPath.zookeeper || path === ReservedPath.config)
      throw new CommandError(`${path} belongs to the servers. Change the members with reconfig, and quotas with setquota`)
    client = await connectTo(settings, await preflightTls({ ...session, servers: withoutChroot(servers) }))
    const forText = values.json ? withTextOnStderr(environment) : environment
    const request = { client, path, scope, moment, isTrusted: values['trust-history'] === true, environment: forText }
    const source = await readRevertSource(await historyLocation(values, servers, environment), request)
    const { exitCode, ...report } = await revert(request, source, { counters, isAgreed: values.yes === true, chroot })
    if (values.json) environment.out(`${JSON.stringify({ path, zxid: hexText(source.zxid), ...report })}\n`)
    return exitCode
  } catch (error) {
    if (!isZooKeeperError(error) && !(error instanceof ShellError)) throw error
    // The shell's message for a bad argument names a path, which does not fit an invalid connect string.
    const isBadAddress = client === null && isZooKeeperError(error, 'BAD_ARGUMENTS')
    throw new CommandError(isBadAddress ? error.message : toShellError(error, null).message)
  } finally {
    await client?.close()
  }
}

/** Chooses the history source. Local data takes precedence over `--server`, because Apache's servers cannot serve history. */
async function historyLocation(
  values: ParsedOptionValues<typeof SYNTAX.options>,
  servers: string,
  environment: Environment,
): Promise<HistoryLocation> {
  const location = { ...values, server: undefined }
  // Share one connector, so that connection warnings are printed even for queries whose other warnings are suppressed.
  if (location.admin !== undefined) return { ...location, connector: await openHistoryConnector(location, environment) }
  const isLocal = values.server !== undefined && hasReadableLocalDataDirectory(environment)
  return isLocal || (await serversToQuery(location, environment)) === null
    ? location
    : discoverHistoryServers(servers, location, environment)
}

interface Report {
  readonly exitCode: number
  readonly steps: readonly { readonly type: string; readonly path: string }[]
  readonly doneCount: number
  /** The nodes that a client's change, an ephemeral node or a missing permission kept from being reverted. */
  readonly skipped: readonly string[]
  readonly leftOut: readonly (Recipe | SequentialDirectory)[]
}

interface RevertOptions {
  readonly counters: CounterCopyPolicy
  readonly isAgreed: boolean
  /** `/` if there is none. */
  readonly chroot: string
}

async function revert(request: RevertRequest, source: RevertSource, options: RevertOptions): Promise<Report> {
  const { client, path, scope, environment } = request
  const { counters, isAgreed } = options
  environment.progress?.('Reading the present nodes')
  await client.sync()
  const trees = new RevertedSubtree(source, request)
  await trees.readPresent()
  const { now } = trees
  await refuseUnknownPaths(request, source, now)
  warnOfFastClock(request, now)
  const found = await spareRecipes(trees, source, request)
  const refusal =
    movedJobRefusal(found, scope, options.chroot) ?? (await movedOutsideRefusal(found, source, request, options.chroot))
  if (refusal !== null) throw new CommandError(refusal)
  const { target, spared, staying } = found
  const leftOut = [...found.leftOut, ...found.sequential]
  const plan = planRevert(target, now, (each) => scope.isAboveException(each) || staying.has(each))
  await checkRevertSteps(client, plan, await withParent(request, now, plan))
  const nodes = new Map([...target].filter(([each]) => !spared.has(each)))
  const wanted = counters === 'none' ? [] : await requiredSequenceCounters({ ...source, nodes }, now, plan, request, spared)
  const firstNew = plan.steps.find(({ type }) => type === 'create')?.path ?? null
  const warn = (line: string): void => environment.error(`${line}\n`)
  const freesQuota = plan.steps.some(({ type }) => type === 'delete')
  const raises = await planCounterRaises({ client, operation: {}, counters, warn, freesQuota }, wanted, firstNew, '--counters')
  const skipped = [...plan.blocked, ...plan.locked]
  const subject = shownText(path) + (scope.exceptions.size === 0 ? '' : `, except ${truncatedPathList([...scope.exceptions])},`)
  const isComplete = skipped.length === 0
  const advice = adviceText(found, options.chroot)
  const undone = { steps: plan.steps.map(({ type, path: each }) => ({ type, path: each })), doneCount: 0, skipped, leftOut }
  if (plan.steps.length === 0 && raises.size === 0) {
    show(plan, raises, found.recipes, environment)
    environment.out(advice)
    const state = now.size === 0 && source.nodes.size === 0 ? 'does not exist now, and did not exist' : 'is what it was'
    environment.out(
      isComplete && advice === '' ? `${subject} ${state} after ${source.momentText}. Nothing to do.\n` : 'Nothing was changed.\n',
    )
    return { ...undone, exitCode: isComplete ? 0 : 1 }
  }
  environment.out(`Reverting ${subject} to what it was after ${source.momentText}:\n`)
  show(plan, raises, found.recipes, environment)
  environment.out(effectsText(plan.steps, found, Date.now()) + advice)
  if (!isAgreed) {
    if (!(await askConfirmation('Go on?', environment))) {
      environment.out('Nothing was changed.\n')
      return { ...undone, exitCode: 1 }
    }
    await refuseOutdated(client, plan)
  }
  environment.progress?.(`Reverting ${plan.steps.length} nodes`)
  const outcome = await runInterruptibly({ operation: {}, environment, warn }, (context) =>
    applyRevert(client, plan, context, raises),
  )
  environment.out(outcomeText(outcome))
  const exitCode = isComplete && outcome.changed.length === 0 && outcome.overwritten.length === 0 ? 0 : 1
  return { ...undone, exitCode, doneCount: outcome.doneCount, skipped: [...skipped, ...outcome.changed] }
}

/** Throws for a likely typo, which would revert what the user wants to keep, or the reverse. */
async function refuseUnknownPaths(
  { client, scope }: RevertRequest,
  source: RevertSource,
  now: ReadonlyMap<string, LiveNode>,
): Promise<void> {
  const refusal = (option: string, path: string): CommandError =>
    new CommandError(`Nothing was changed: ${option} ${shownText(path)} names no node, now or at that moment. Correct or omit it`)
  for (const path of source.absentExceptions)
    if ((await client.exists(path).catch(ignoreErrorCodes('NO_AUTH'))) === null) throw refusal('--except', path)
  for (const path of scope.inclusions)
    if (path !== scope.root && scope.includes(path) && !source.nodes.has(path) && !now.has(path)) throw refusal('--include', path)
}

/**
 * Warns if the leader's clock seems to be ahead. Changes then have timestamps that are too late, so a given time selects an
 * earlier state than the user expects.
 */
function warnOfFastClock({ moment, environment }: RevertRequest, now: ReadonlyMap<string, LiveNode>): void {
  const lastMs = [...now.values()].reduce((latest, { stat }) => Math.max(latest, stat.mtime), 0)
  if ('zxid' in moment || lastMs <= Date.now() + CLOCK_SKEW_TOLERANCE_MS) return
  environment.error(
    `A change is dated ${timeText(lastMs)}, in the future. The leader's clock is ahead of this one, ` +
      'so that time may stand for an earlier state than you mean. A zxid as the moment is exact\n',
  )
}

/** Returns `now` plus the subtree's parent, if the plan creates or deletes the subtree's root. Throws if that parent is missing. */
async function withParent(
  { client, path }: RevertRequest,
  now: ReadonlyMap<string, LiveNode>,
  { steps }: RevertPlan,
): Promise<ReadonlyMap<string, Pick<LiveNode, 'acl'>>> {
  if (!steps.some((step) => step.path === path && (step.type === 'create' || step.type === 'delete'))) return now
  const parent = parentPath(path)
  const { acl } = await client.getAcl(parent).catch((error: unknown) => {
    if (isZooKeeperError(error, 'NO_NODE'))
      throw new CommandError(`Nothing was changed: ${shownText(parent)} is gone, too. Revert that node, or create it first`)
    // The parent's ACL is unreadable. Return an empty ACL, so that `checkRevertSteps` tests the permission with a dry run.
    if (isZooKeeperError(error, 'NO_AUTH')) return { acl: [] }
    throw error
  })
  return new Map<string, Pick<LiveNode, 'acl'>>(now).set(parent, { acl })
}

/** Throws if a planned node has changed while the user was reading the preview. */
async function refuseOutdated(client: ZooKeeper, { steps }: RevertPlan): Promise<void> {
  await client.sync()
  const changed = new Set<string>()
  await forEachConcurrently(steps, async (step) => {
    const stat = await client.exists(step.path)
    const displayed = step.type === 'create' ? null : step.now.stat
    const hasOtherChildren = step.type === 'delete' && stat?.pzxid !== displayed?.pzxid
    if (stat?.mzxid !== displayed?.mzxid || stat?.aversion !== displayed?.aversion || hasOtherChildren) changed.add(step.path)
  })
  if (changed.size === 0) return
  throw new CommandError(
    `Nothing was changed, because another client has changed these nodes since the preview: ${truncatedPathList([...changed].sort())}\n` +
      'Run the command again. With --yes it skips such nodes and reverts the others',
  )
}

function show(
  plan: RevertPlan,
  raises: ReadonlyMap<string, CounterRaise>,
  recipes: ReadonlyMap<string, unknown>,
  environment: Environment,
): void {
  const output = new BufferedOutput(environment)
  let recipeLineCount = 0
  const write = (path: string, line: string): void => {
    if (recipes.has(path)) recipeLineCount += 1
    if (!recipes.has(path) || recipeLineCount <= RECIPE_LINES_MAX) output.write(`${line}\n`)
  }
  for (const step of plan.steps) write(step.path, revertStepText(step))
  const counters = [...sequenceCountersAfterRevert(plan, raises)].sort(([left], [right]) => (left < right ? -1 : 1))
  for (const [path, to] of counters) write(path, `# ${shownText(path)}  sequence counter to ${to}`)
  if (recipeLineCount > RECIPE_LINES_MAX)
    output.write(`... and ${recipeLineCount - RECIPE_LINES_MAX} more in queues, schedules and counters. --json lists all steps\n`)
  const notes = [
    ['Kept, since they belong to current clients', plan.kept],
    ['Kept, since they prevent containers from being deleted', plan.pins],
    ['Not recreated, since they were ephemeral', plan.gone],
    ['Not reverted, since ephemeral nodes of clients are in their place', plan.blocked],
    ['ACL not reverted, since you lack the admin permission on these nodes (nor data that new readers would see)', plan.locked],
  ] as const
  for (const [note, paths] of notes) if (paths.length > 0) output.write(`${note}: ${truncatedPathList(paths)}\n`)
  output.flush()
}

function outcomeText({ doneCount, changed, overwritten }: PlanOutcome): string {
  const lines = [`Reverted ${pluralize(doneCount, 'node')}.`]
  if (changed.length > 0) lines.push(`Skipped, since another client has changed them meanwhile: ${truncatedPathList(changed)}`)
  for (const { path, zxid } of overwritten) {
    lines.push(
      `${shownText(path)} had been deleted and created again meanwhile. To see the overwritten data: tskeeper get ${shownText(path)} --at ${hexText(zxid - 1n)}`,
    )
  }
  return `${lines.join('\n')}\n`
}
