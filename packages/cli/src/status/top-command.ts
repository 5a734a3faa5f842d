// `tskeeper top`: asks all members for their load with the admin command `top`, and shows the sums.

import { shownText } from '@tskeeper/protocol/basics'
import { type TopReport, TopViewer } from '@tskeeper/server/internal/admin/console/api'
import { isSupportedRelease } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { probeTimeout, sendAdminCommand } from '../connect/admin-client.ts'
import { Connector } from '../connect/connector.ts'
import { connectTargetOf, ENSEMBLE_CONNECT_OPTIONS } from '../connect/options.ts'
import { type MemberInfo, softwareVersionOf } from '../survey/ensemble-info.ts'
import { adminUnavailableReason, adminUrlOf, findEnsemble } from '../survey/find-ensemble.ts'
import { type AbsentMember, formatTopOutput, type TopOutput } from './top-text.ts'

/** The timeout of one `top` request, for which the member samples its load for two seconds. */
const TIMEOUT_MS = 10_000
const RETRY_MS = 2000
/** Without refreshing, `top` waits this many measurements for the sizes of a large tree. */
const SIZE_ROUNDS_MAX = 15
/** A refreshing view looks for new members after this many measurements. */
const ROUNDS_PER_SEARCH = 10
const REFUSED_LOGIN = [401, 403, 429]

const SYNTAX = {
  command: 'tskeeper top',
  operands: '[HOST:PORT]',
  description:
    'Shows the busiest clients of an ensemble, and its busiest, fastest growing and largest subtrees.\n' +
    'In a terminal it refreshes every two seconds, until you press q. It exits with 0 if at least one member has answered.',
  options: {
    once: { help: 'measure for two seconds, print the result and exit (the default without a terminal)' },
    json: { help: 'like --once, as JSON' },
    ...ENSEMBLE_CONNECT_OPTIONS,
  },
} as const

export async function runTop(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const { once = false, json = false } = given.values
  const connector = await Connector.open(connectTargetOf(given.values, given.positionals), environment)
  const find = async (): Promise<readonly MemberInfo[]> => (await findEnsemble(connector)).members
  const meter = new EnsembleMeter(await find(), connector)
  // Check `isTTY` as well, because `hasTerminal` is also true for /dev/null.
  if (!once && !json && environment.hasTerminal === true && process.stdout.isTTY) {
    await refresh(meter, find, environment)
    return 0
  }
  let top = await meter.measure()
  for (let round = 1; top.largest === null && round < SIZE_ROUNDS_MAX; round++) top = await meter.measure()
  environment.out(`${json ? JSON.stringify(top, null, 2) : formatTopOutput(top).join('\n')}\n`)
  return 0
}

/** Thrown if no member has answered. */
class NoReportError extends CommandError {
  /** A member refused the credentials. A retry would fail, too, and could get the caller's address locked out. */
  isLoginRefused = false
}

class EnsembleMeter {
  members: readonly MemberInfo[]
  private readonly connector: Connector
  private readonly viewer = new TopViewer()

  constructor(members: readonly MemberInfo[], connector: Connector) {
    this.members = members
    this.connector = connector
  }

  async measure(stopped?: AbortSignal): Promise<TopOutput> {
    const replies = await Promise.all(
      this.members.map(async (member) => ({ id: member.id, address: member.address, ...(await this.ask(member, stopped)) })),
    )
    const reports = replies.flatMap((reply) => ('report' in reply ? [reply.report] : []))
    const absent = replies.flatMap(({ id, address, ...reply }): AbsentMember[] =>
      'problem' in reply ? [{ id, address, problem: reply.problem }] : [],
    )
    const members = replies.filter((reply) => 'report' in reply).map(({ id, address }) => ({ id, address }))
    if (reports.length > 0) return { members, absent, ...this.viewer.next(reports) }
    const error = new NoReportError(absent.map(({ problem }) => shownText(problem)).join('\n'))
    error.isLoginRefused = replies.some((reply) => 'status' in reply && REFUSED_LOGIN.includes(reply.status))
    throw error
  }

  private async ask(
    member: MemberInfo,
    stopped?: AbortSignal,
  ): Promise<{ report: TopReport } | { problem: string; status: number }> {
    const { id, address } = member
    const who = id === null ? `The server at ${address}` : `Server ${id} (${address})`
    const admin = adminUrlOf(member)
    const software = softwareVersionOf(member)
    if (software !== null && !isSupportedRelease(software)) {
      const what = software.startsWith('tskeeper')
        ? `${software}, which is too old for this command`
        : `Apache's ${software}, which does not measure its load`
      return { problem: `${who} runs ${what}.`, status: 0 }
    }
    if (admin === null) return { problem: adminUnavailableReason(member), status: 0 }
    const timeout = await probeTimeout(admin, TIMEOUT_MS)
    try {
      const signal = stopped === undefined ? timeout : AbortSignal.any([timeout, stopped])
      const { status, error, fields } = await sendAdminCommand(admin, 'top', this.connector, null, signal)
      if (error === null && Array.isArray(fields['clients'])) return { report: fields as TopReport }
      if (REFUSED_LOGIN.includes(status)) {
        const advice = error?.includes('TSKEEPER_AUTH')
          ? ''
          : ". Check the login in TSKEEPER_AUTH or --auth: 'digest USER:PASSWORD'"
        return { problem: `${who} refuses: ${error}${advice}`, status }
      }
      if (error === null || status === 404 || error.startsWith('Unknown command'))
        return { problem: `${who} has no command top: it runs Apache's server, or a release that is too old.`, status }
      return { problem: `${who} cannot measure: ${error}`, status }
    } catch (error) {
      if (!(error instanceof CommandError)) throw error
      const reason = timeout.aborted ? `${admin.host} gave no answer within ${TIMEOUT_MS / 1000} s.` : error.message
      return { problem: `${who} is unreachable. ${reason}`, status: 0 }
    }
  }
}

/** Redraws the view after each measurement, until the user presses q or Ctrl-C. The last view stays on the screen. */
async function refresh(
  meter: EnsembleMeter,
  find: () => Promise<readonly MemberInfo[]>,
  environment: Environment,
): Promise<void> {
  const { stdin, stdout } = process
  const quit = new AbortController()
  const onKey = (keys: Buffer): void => {
    if (keys.includes('q') || keys.includes('\u0003')) quit.abort()
  }
  // `environment.out` would escape the control sequences. Each line is cleared to its end, because clearing the screen flickers.
  const draw = (lines: readonly string[]): boolean => stdout.write(`\u001b[H${lines.join('\u001b[K\n')}\u001b[K\n\u001b[J`)
  if (stdin.isTTY) stdin.setRawMode(true).on('data', onKey)
  try {
    environment.out('Measuring ...\n')
    for (let round = 1; !quit.signal.aborted; round++) {
      try {
        const top = await meter.measure(quit.signal)
        // Move the terminal's earlier content into its scrollback, instead of overwriting it.
        if (round === 1) stdout.write('\n'.repeat(stdout.rows))
        if (!quit.signal.aborted) draw(formatTopOutput(top, stdout.rows > 0 ? stdout : null))
      } catch (error) {
        if (quit.signal.aborted) return
        if (!(error instanceof NoReportError) || error.isLoginRefused || round === 1) throw error
        draw(['No member answers. Trying again ...', ...error.message.split('\n')])
        await environment.sleep(RETRY_MS)
      }
      if (round % ROUNDS_PER_SEARCH > 0 || quit.signal.aborted) continue
      const found = await find().catch(() => [])
      // Keep the old member list if discovery reached no admin port, as happens when the seed server is down.
      if (found.some((member) => adminUrlOf(member) !== null)) meter.members = found
    }
  } finally {
    if (stdin.isTTY) stdin.setRawMode(false).off('data', onKey).pause()
  }
}
