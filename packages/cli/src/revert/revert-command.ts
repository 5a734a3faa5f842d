// `tskeeper revert`: returns a subtree to an earlier state with ordinary transactions, while clients keep working.

import { type ClientOptions, isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import { parentPath, ReservedPath } from '@tskeeper/protocol'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command-error.ts'
import { readCommandLine, type Values } from '../command-line.ts'
import { type Environment, mentionsSecureFlag } from '../environment.ts'
import { onlyPath, PLACE_OPTIONS } from '../history/history-place.ts'
import { CLOCK_SKEW_MS, MOMENT_HELP, parseMoment, timeText } from '../history/moment-text.ts'
import { isAgreedTo } from '../question.ts'
import { readCredentials } from '../shell/shell-credentials.ts'
import { ShellError } from '../shell/shell-error.ts'
import { placedPath } from '../shell/subtree/node-record.ts'
import {
  COUNTERS_HELP,
  type CounterPolicy,
  type CounterRaise,
  counterPolicy,
  planRaises,
} from '../shell/subtree/sequence-counters.ts'
import { describeFailure } from '../shell/text/error-text.ts'
import { forEachWide } from '../shell/tree-walk.ts'
import { LineOutput } from '../snapshot/line-output.ts'
import { type LiveNode, readLive } from './live-subtree.ts'
import { carryOut, checkSteps, type RevertOutcome } from './revert-changes.ts'
import { finalCounters, wantedCounters } from './revert-counters.ts'
import { planRevert, type RevertPlan, stepText } from './revert-plan.ts'
import { type RevertRequest, type RevertSource, readSource } from './revert-source.ts'

const DEFAULT_SERVERS = 'localhost:2181'
const SESSION_TIMEOUT_MS = 30_000
const CONNECT_DEADLINE_MS = 15_000
/** Matches a chroot after any host of a connect string, but not the slashes of `zk://`. */
const CHROOT = /(?<![:/])\/[^,;]*/g

const SYNTAX = {
  command: 'tskeeper revert',
  operands: 'PATH',
  description:
    'Returns a subtree to an earlier state while its clients keep working. It first shows the changes and asks for ' +
    `confirmation.\nMOMENT is ${MOMENT_HELP}.`,
  options: {
    to: { value: 'MOMENT', isRequired: true, help: 'the moment to return to' },
    server: {
      value: 'HOST:PORT,...',
      help: `the client ports of the tskeeper or Apache servers to write to (default: ${DEFAULT_SERVERS}). With a chroot, PATH is relative to it`,
    },
    'client-configuration': { value: 'FILE', help: 'a properties file with zookeeper.client.secure and zookeeper.ssl.*' },
    yes: { help: 'do not ask for confirmation' },
    counters: { value: 'all|none', help: COUNTERS_HELP },
    'trust-history': { help: 'do not verify that the history is exact, is complete and belongs to these servers' },
    ...PLACE_OPTIONS,
    auth: { ...PLACE_OPTIONS.auth, multiple: true },
  },
  hasLongOptionsOnly: true,
} as const

export async function runRevert(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const { values } = given
  const typed = onlyPath(given.positionals, SYNTAX)
  const moment = parseMoment('--to', values.to, Date.now())
  const servers = values.server ?? DEFAULT_SERVERS
  const options = await clientOptions(values, environment)
  let client: ZooKeeper | null = null
  try {
    const counters = counterPolicy('--counters', values.counters ?? null)
    // The history uses absolute server paths, so resolve the chroot here and connect without it.
    const path = placedPath(new ZooKeeper(servers).chroot || '/', typed)
    if (path === ReservedPath.zookeeper || path === ReservedPath.config)
      throw new CommandError(`${path} belongs to the servers. Change the members with reconfig, and quotas with setquota`)
    client = new ZooKeeper(servers.replace(CHROOT, ''), options)
    await client.connect({ deadlineMs: CONNECT_DEADLINE_MS })
    const request = { client, path, moment, isTrusted: values['trust-history'] === true, environment }
    const source = await readSource({ ...values, auth: values.auth?.at(-1) }, request)
    return await revert(request, source, counters, values.yes === true)
  } catch (error) {
    if (!isZooKeeperError(error) && !(error instanceof ShellError)) throw error
    // The shell's message for a bad argument names a path, which does not fit an invalid connect string.
    const isBadAddress = client === null && isZooKeeperError(error)
    throw new CommandError(isBadAddress ? error.message : describeFailure(error, null).message)
  } finally {
    await client?.close()
  }
}

async function clientOptions(values: Values<typeof SYNTAX.options>, environment: Environment): Promise<ClientOptions> {
  const logins = readCredentials(values.auth ?? [], environment.variables)
  const file = values['client-configuration']
  const base: ClientOptions = { sessionTimeoutMs: SESSION_TIMEOUT_MS, ...logins }
  if (file === undefined && !mentionsSecureFlag(environment)) return base
  const { readClientConfiguration } = await import('../shell/client-configuration.ts')
  return { ...(await readClientConfiguration(file ?? null, environment)), ...base }
}

async function revert(request: RevertRequest, source: RevertSource, counters: CounterPolicy, isAgreed: boolean): Promise<number> {
  const { client, path, environment } = request
  await client.sync()
  const now = await readLive(client, path, {})
  warnOfFastClock(request, now)
  const plan = planRevert(source.nodes, now)
  await checkSteps(client, plan, await withParent(request, now, plan))
  const wanted = counters === 'none' ? [] : await wantedCounters(source, now, plan, request)
  const firstNew = plan.steps.find(({ type }) => type === 'create')?.path ?? null
  const warn = (line: string): void => environment.error(`${line}\n`)
  const raises = await planRaises({ client, operation: {}, counters, warn }, wanted, firstNew, '--counters')
  const isWhole = plan.blocked.length === 0 && plan.locked.length === 0
  if (plan.steps.length === 0 && raises.size === 0) {
    show(plan, raises, environment)
    const state = now.size === 0 && source.nodes.size === 0 ? 'does not exist now, and did not exist' : 'is what it was'
    environment.out(
      isWhole ? `${shownText(path)} ${state} after ${source.momentText}. Nothing to do.\n` : 'Nothing was changed.\n',
    )
    return isWhole ? 0 : 1
  }
  environment.out(`Reverting ${shownText(path)} to what it was after ${source.momentText}:\n`)
  show(plan, raises, environment)
  if (!isAgreed) {
    if (!(await isAgreedTo('Go on?', environment))) {
      environment.out('Nothing was changed.\n')
      return 1
    }
    await refuseOutdated(client, plan)
  }
  const outcome = await carryOut(client, plan, {}, raises)
  environment.out(outcomeText(outcome))
  return isWhole && outcome.changed.length === 0 && outcome.overwritten.length === 0 ? 0 : 1
}

/**
 * Warns if the leader's clock seems to be ahead. Changes then have timestamps that are too late, so a given time selects an
 * earlier state than the user expects.
 */
function warnOfFastClock({ moment, environment }: RevertRequest, now: ReadonlyMap<string, LiveNode>): void {
  const lastMs = [...now.values()].reduce((latest, { stat }) => Math.max(latest, stat.mtime), 0)
  if ('zxid' in moment || lastMs <= Date.now() + CLOCK_SKEW_MS) return
  environment.error(
    `A change is dated ${timeText(lastMs)}, in the future. The leader's clock is ahead of this one, ` +
      'so that time may stand for an earlier state than you mean. A zxid as the moment is exact\n',
  )
}

/** Adds the parent of the subtree, if the plan creates or deletes the top. Throws if it is gone. */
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
    // The parent's ACL is unreadable. Return an empty ACL, so that `checkSteps` tests the permission with a dry run.
    if (isZooKeeperError(error, 'NO_AUTH')) return { acl: [] }
    throw error
  })
  return new Map<string, Pick<LiveNode, 'acl'>>(now).set(parent, { acl })
}

/** Throws if a planned node has changed while the user was reading the preview. */
async function refuseOutdated(client: ZooKeeper, { steps }: RevertPlan): Promise<void> {
  await client.sync()
  const changed = new Set<string>()
  await forEachWide(steps, async (step) => {
    const stat = await client.exists(step.path)
    const shown = step.type === 'create' ? null : step.now.stat
    const hasOtherChildren = step.type === 'delete' && stat?.pzxid !== shown?.pzxid
    if (stat?.mzxid !== shown?.mzxid || stat?.aversion !== shown?.aversion || hasOtherChildren) changed.add(step.path)
  })
  if (changed.size === 0) return
  throw new CommandError(
    `Nothing was changed, because another client has changed these nodes since the preview: ${listText([...changed].sort())}\n` +
      'Run the command again. With --yes it skips such nodes and reverts the others',
  )
}

function show(plan: RevertPlan, raises: ReadonlyMap<string, CounterRaise>, environment: Environment): void {
  const output = new LineOutput(environment)
  for (const step of plan.steps) output.write(`${stepText(step)}\n`)
  for (const [path, to] of [...finalCounters(plan, raises)].sort(([left], [right]) => (left < right ? -1 : 1)))
    output.write(`# ${shownText(path)}  sequence counter to ${to}\n`)
  const notes = [
    ['Kept, since they belong to current clients', plan.kept],
    ['Kept, since they prevent containers from being deleted', plan.pins],
    ['Not recreated, since they were ephemeral', plan.gone],
    ['Not reverted, since ephemeral nodes of clients are in their place', plan.blocked],
    ['ACL not reverted, since you lack the admin permission on these nodes', plan.locked],
  ] as const
  for (const [note, paths] of notes) if (paths.length > 0) output.write(`${note}: ${listText(paths)}\n`)
  output.flush()
}

function outcomeText({ doneCount, changed, overwritten }: RevertOutcome): string {
  const lines = [doneCount === 1 ? 'Reverted 1 node.' : `Reverted ${doneCount} nodes.`]
  if (changed.length > 0) lines.push(`Skipped, since another client has changed them meanwhile: ${listText(changed)}`)
  for (const { path, zxid } of overwritten) {
    lines.push(
      `${shownText(path)} had been deleted and created again meanwhile. To see the overwritten data: tskeeper get ${shownText(path)} --at ${hexText(zxid - 1n)}`,
    )
  }
  return `${lines.join('\n')}\n`
}

const SHOWN_MAX = 10

function listText(paths: readonly string[]): string {
  const first = paths.slice(0, SHOWN_MAX).map(shownText).join(', ')
  return paths.length > SHOWN_MAX ? `${first} and ${paths.length - SHOWN_MAX} more` : first
}
