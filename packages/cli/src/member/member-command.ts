// `tskeeper member add|replace|remove`. Each round polls the ensemble and takes the next step that is missing.
// So a second run continues an interrupted one.

import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import {
  isAnyAddress,
  isArchive,
  LOOPBACK_REMEDY,
  type Member,
  type Membership,
  makeQuorumVerifier,
  quorumStatus,
  serverNames,
} from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import { type ParsedOptionValues, readCommandLine } from '../command/command-line.ts'
import { type Environment, withTextOnStderr } from '../command/environment.ts'
import { Connector } from '../connect/connector.ts'
import { defaultConfigPath } from '../connect/local-config.ts'
import { ENSEMBLE_CONNECT_OPTIONS } from '../connect/options.ts'
import {
  differingAccessControlKeys,
  queryRunningSettings,
  readVerifiedSettings,
  referencedCredentialFiles,
} from '../init/inherited-settings.ts'
import { MEMBER_ID_MAX } from '../init/init-members.ts'
import { checkDataDir, installInstructionsText } from '../init/member-folder.ts'
import { isArchiveInSync } from '../survey/archive-status.ts'
import { isHiddenByDns, notServingReason } from '../survey/ensemble-info.ts'
import { countsTowardQuorum } from '../survey/ensemble-status.ts'
import { discoverySeedsOf } from '../survey/find-ensemble.ts'
import type { DiscoverySeeds } from '../survey/query-ensemble.ts'
import { pluralize } from '../text/pluralize.ts'
import { parseTimeoutSeconds } from '../text/time-arguments.ts'
import { type JoiningMember, planNewMember, serverLineOf, writeMemberFolder } from './new-member.ts'
import { DEFAULT_ARCHIVE_RETENTION, planArchiveMember, validateRetainOption } from './plan-archive-member.ts'
import {
  commitNoOp,
  idsCountingTowardQuorum,
  type MemberChange,
  type PolledEnsemble,
  pollEnsemble,
  pollNewMember,
  queryMembership,
  reconfigure,
} from './reconfiguration.ts'
import { recordReplacedAddresses, recordReplacementComplete } from './record-replacement.ts'

const TIMEOUT_SECONDS = 1800
const POLL_MS = 500

const SYNTAX = {
  command: 'tskeeper member',
  operands: 'add ID HOST | replace ID [HOST] | remove ID',
  description:
    "Changes the members of a running ensemble. add and replace write the new member's folder, say how to start it, and wait until it is in sync. Only then does add make it a voter.\n" +
    'ID is the N of the line server.N. HOST may be followed by :CLIENTPORT or :CLIENTPORT:QUORUMPORT:ELECTIONPORT:ADMINPORT. The default ports are those of the other members; on a shared host they move with the client port.\n' +
    'A step that would leave no quorum is refused. After an interruption, run the same command again. Without reconfigEnabled, the command prints the steps instead.',
  options: {
    config: { value: 'FILE', help: "the configuration file of a running member (default: this machine's zoo.cfg)" },
    dir: { value: 'DIRECTORY', help: 'the folder to write (default: member-ID)' },
    'data-dir': {
      value: 'DIRECTORY',
      help: 'the dataDir of the new member (default: that of FILE; on a shared host as for init)',
    },
    archive: { help: 'add an archive: an observer that serves no clients, and keeps the history for a restore' },
    retain: {
      value: 'DURATION',
      help: `how long the archive keeps the history, as in 36h (default: ${DEFAULT_ARCHIVE_RETENTION})`,
    },
    'no-wait': { help: 'if the new member is not in sync yet, exit after writing its folder' },
    timeout: { value: 'TIME', help: `how long to wait, in seconds or as in 1h30m (default: ${TIMEOUT_SECONDS})` },
    json: { help: 'print the result as JSON, and the steps on stderr' },
    ...ENSEMBLE_CONNECT_OPTIONS,
  },
} as const

type Options = ParsedOptionValues<typeof SYNTAX.options>
/** `prepared`: the new member has yet to start. `manual`: the operator has to change the files. */
type Outcome = 'done' | 'prepared' | 'manual'

export async function runMember(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const { values, positionals } = given
  const [action = '', id = '', address] = positionals
  if (
    !new Map([
      ['add', [3]],
      ['replace', [2, 3]],
      ['remove', [2]],
    ])
      .get(action)
      ?.includes(positionals.length)
  )
    throw new CommandError(`Expected ${SYNTAX.operands}, as in tskeeper member add 4 zk4, but got "${positionals.join(' ')}"`)
  if (!/^\d{1,15}$/.test(id) || (action === 'add' && (Number(id) < 1 || Number(id) > MEMBER_ID_MAX)))
    throw new CommandError(`ID must be the N of a line server.N, from 1 to ${MEMBER_ID_MAX}, not ${id}`)
  parseTimeoutSeconds(values.timeout, TIMEOUT_SECONDS)
  checkDataDir(values['data-dir'])
  if (values.archive && action !== 'add') throw new CommandError(`--archive is an option of member add, not of member ${action}`)
  validateRetainOption(values.retain, values.archive === true)
  const connector = await Connector.open(values, values.json ? withTextOnStderr(environment) : environment)
  for (const name of ['config', 'dir', 'data-dir', 'no-wait'] as const)
    if (action === 'remove' && values[name] !== undefined) connector.warn(`member remove ignores --${name}`)
  const start = await discoverySeedsOf(connector)
  const job = new Job(Number(id), values, start, await pollEnsemble(start, null, connector), connector)
  const result = action === 'remove' ? await job.remove() : await job.join(action === 'replace', address)
  if (values.json) environment.out(`${JSON.stringify(result, null, 2)}\n`)
  return 0
}

/** The marker file of an unfinished run that passed its checks. While it exists, a running server is assumed to be the new member. */
function unfinishedMarker(folder: string, isReplacement: boolean): string {
  return resolve(folder, isReplacement ? '.replacing' : '.adding')
}

class Job {
  private readonly id: number
  private readonly options: Options
  private readonly start: DiscoverySeeds
  private readonly connector: Connector
  private readonly environment: Environment
  private readonly endMs: number
  private view: PolledEnsemble
  /** The operator must edit the files, because `reconfigEnabled` is off. The member list then has no version. */
  private isManual: boolean
  /** The ensemble's state when this run last sent a reconfiguration. */
  private sentFrom: PolledEnsemble | null = null
  /** The members whose lists `membersWhere` could not read. */
  private unreadIds: number[] = []
  /** An earlier run has finished adding this member. */
  private isRepeated = false

  constructor(id: number, options: Options, start: DiscoverySeeds, view: PolledEnsemble, connector: Connector) {
    this.id = id
    this.options = options
    this.start = start
    this.view = view
    this.connector = connector
    this.environment = connector.environment
    this.endMs = performance.now() + parseTimeoutSeconds(options.timeout, TIMEOUT_SECONDS) * 1000
    this.isManual = view.membership.version === 0
  }

  async remove(): Promise<object> {
    const { id } = this
    this.requireLeader()
    for (;;) {
      const { membership, status } = this.view
      const next = { ...membership, members: new Map([...membership.members].filter(([each]) => each !== id)) }
      const pending = this.isManual ? await this.membersWhere((list) => list.members.has(id)) : []
      if (!status.hasQuorum) await this.pause('a leader')
      else if (!membership.members.has(id) && pending.length === 0) {
        if (!(await this.confirm())) continue
        return this.report(
          'done',
          next,
          `The list has ${serverNames([...next.members.keys()])}, and no server ${id}. If it still runs, stop it for good.`,
        )
      } else {
        this.requirePlainList()
        this.requireQuorum(next, idsCountingTowardQuorum(this.view), `Without server ${id}`)
        // Until they restart, the other members still count the stopped server as a member.
        if (this.isManual)
          this.requireQuorum(
            membership,
            idsCountingTowardQuorum(this.view).filter((each) => each !== id),
            `With server ${id} stopped`,
          )
        if (this.isManual)
          return this.report(
            'manual',
            next,
            this.manualSteps(`Stop server ${id} for good. Then remove the line server.${id} from`, pending),
          )
        await this.send({ leaving: id })
      }
    }
  }

  async join(isReplacement: boolean, address: string | undefined): Promise<object> {
    const { id } = this
    const newcomer = await this.prepare(isReplacement, address)
    const { member, next, config, settings } = newcomer
    const folder = resolve(config, '..')
    const toCopy = referencedCredentialFiles(settings, this.environment.workingDirectory)
    const files = (): object => ({ folder: existsSync(config) ? folder : null, filesToCopy: toCopy })
    const line = serverLineOf(member)
    const isHostChecked = settings.get('quorum.auth.kerberos.servicePrincipal')?.includes('_HOST') === true
    const observer: Member = { ...member, role: 'observer' }
    let isExplained = false
    for (;;) {
      const { membership, status } = this.view
      const listed = membership.members.get(id)
      const isListed = listed !== undefined && serverLineOf(listed) === line
      const isOutdated = (list: Membership): boolean =>
        serverLineOf(list.members.get(id) ?? { ...member, addresses: [] }) !== line
      const pending = this.isManual ? await this.membersWhere(isOutdated) : []
      // Reconfigure before the new server starts in three cases:
      // - A replacement's address can already change, because the old server is down and a new disk counts toward no quorum.
      // - With Kerberos, members accept only listed hosts, so a new member is listed as an observer until it is in sync.
      // - The leader measures an archive's lag only once the archive is listed.
      if (!this.isManual && (isReplacement ? !isListed : (isHostChecked || isArchive(member)) && listed === undefined)) {
        if (!isReplacement && !isArchive(member))
          this.requireQuorum(next, idsCountingTowardQuorum(this.view), `Until server ${id} has a vote`)
        if (
          isReplacement &&
          listed !== undefined &&
          !(await this.record(recordReplacedAddresses(listed, this.view, this.connector)))
        )
          continue
        await this.send({ joining: isReplacement ? member : observer })
        continue
      }
      const own = await pollNewMember(newcomer, this.view, this.connector)
      const isCompared = own?.info.diagnosis != null && (await this.compareSettings([own.info]))
      // Reject a new server whose peer ports are on loopback: it can follow, but no member could follow it as leader.
      const loopback = own?.info.diagnosis?.loopback_only
      if (loopback != null) throw new CommandError(`${loopback} ${LOOPBACK_REMEDY}\nRun the same command again to continue.`)
      const isInSync =
        status.hasQuorum &&
        (isArchive(member)
          ? isArchiveInSync(
              status.archives.find((each) => each.id === id),
              own?.info.diagnosis?.phase,
            )
          : own !== undefined && countsTowardQuorum(own) && own.lag === 0 && own.role !== 'standalone')
      // Do not warn for an archive, which serves no clients and does not report its settings.
      if (isInSync && !isCompared && !isArchive(member))
        this.connector.warn(
          `the settings of server ${id} could not be compared with the members', because an admin port did not report them`,
        )
      if (isInSync && isListed && pending.length === 0) {
        if (isReplacement && !this.isManual && !(await this.record(recordReplacementComplete(id, this.view, this.connector))))
          continue
        if (!(await this.confirm())) continue
        rmSync(unfinishedMarker(folder, isReplacement), { force: true })
        return {
          ...this.report('done', membership, `Server ${id} is ${isArchive(member) ? 'an archive' : 'a member'}, and in sync.`),
          ...files(),
        }
      }
      if (!isInSync && !isExplained) this.explainStart(newcomer, toCopy)
      isExplained = true
      if (this.isManual && (!isListed || pending.length > 0))
        return {
          ...this.report('manual', next, this.manualSteps(`When server ${id} runs, write the line ${line} into`, pending)),
          ...files(),
        }
      if (isInSync) {
        this.requireQuorum(
          { ...membership, members: new Map([...membership.members, [id, member]]) },
          [...idsCountingTowardQuorum(this.view), id],
          `With server ${id}`,
        )
        if (listed !== undefined && serverLineOf(listed) !== serverLineOf(observer))
          throw new CommandError(`Another server has become server ${id} meanwhile: ${serverLineOf(listed)}`)
        await this.send({ joining: member })
      } else if (this.options['no-wait'])
        return { ...this.report('prepared', next, `When server ${id} runs, repeat this command without --no-wait.`), ...files() }
      else
        await this.pause(
          `server ${id} to be in sync. ${own?.whyDetached ?? (own?.isUp === false ? notServingReason(own.info) : '')}`,
        )
    }
  }

  /** Validates the whole membership change, and only then writes the new member's folder. */
  private async prepare(isReplacement: boolean, address: string | undefined): Promise<JoiningMember> {
    const { id, options, environment, connector, view } = this
    const { membership } = view
    this.requireLeader()
    const old = membership.members.get(id)
    if (isReplacement && old === undefined)
      throw new CommandError(
        `There is no server ${id}: the members are ${serverNames([...membership.members.keys()])}. Use member add`,
      )
    if (isArchive(old) && !options.archive)
      throw new CommandError(
        `Server ${id} is an archive, and never becomes a voter. To replace it, use member remove, and then member add --archive`,
      )
    const hidden = [...membership.members.values()].find(({ addresses }) => addresses.some(({ host }) => isAnyAddress(host)))
    if (hidden !== undefined)
      throw new CommandError(`The address of server ${hidden.id} is unknown: the members have ${serverLineOf(hidden)}`)
    const path =
      options.config === undefined ? defaultConfigPath(environment) : resolve(environment.workingDirectory, options.config)
    if (path === null)
      throw new CommandError("This machine has no zoo.cfg. Name a running member's file with --config, or set ZOOCFGDIR")
    const staying = view.members.filter((each) => each.id !== id)
    const source = readVerifiedSettings(path, await queryRunningSettings(staying, connector), connector)
    const folder = resolve(environment.workingDirectory, options.dir ?? `member-${id}`)
    const role = isReplacement && old !== undefined ? old.role : 'participant'
    const wish = { id, address, role, folder, dataDir: options['data-dir'] } as const
    const newcomer = options.archive
      ? planArchiveMember(wish, options.retain ?? DEFAULT_ARCHIVE_RETENTION, membership, source)
      : planNewMember(wish, membership, source)
    const isMoved = old === undefined || serverLineOf({ ...old, role: newcomer.member.role }) !== serverLineOf(newcomer.member)
    if (isMoved) this.requirePlainList()
    const marker = unfinishedMarker(folder, isReplacement)
    const isResumed = !isMoved && existsSync(marker)
    if (!isReplacement && old !== undefined && (isMoved || (old.role === 'observer' && !isResumed && !options.archive)))
      throw new CommandError(
        `The id ${id} is taken by ${serverLineOf(old)}. Choose an id that no server has had, or use member replace`,
      )
    const others = idsCountingTowardQuorum(view).filter((each) => each !== id)
    if (!isReplacement) this.requireQuorum(newcomer.next, [...others, id], `With server ${id}`)
    else if (!isResumed) {
      this.requireQuorum(membership, others, `While server ${id} is replaced`)
      const own = view.members.find((each) => each.id === id)
      if (own !== undefined && (own.diagnosis !== null || !['silent', 'unasked'].includes(own.client.kind)))
        throw new CommandError(
          `Server ${id} still runs. The others have a quorum, so stop it for good, and run this command again`,
        )
      if (own !== undefined && isHiddenByDns(own))
        connector.warn(`server ${id} may still run: DNS does not answer for its name, so it could not be asked. Stop it for good`)
      if (this.isManual || !isMoved)
        connector.warn(
          `${this.isManual ? 'without reconfigEnabled' : 'at the same address'}, the members cannot tell the old machine of server ${id} from the new one. If it may boot again, use member remove, and member add with a new id`,
        )
    }
    // Only warn about missing credentials: a certificate or IP address may grant permission, which is unknown until the reconfig.
    if (isMoved && !this.isManual && !options.auth && !environment.variables['TSKEEPER_AUTH'])
      connector.warn("the change of the list usually needs a login. Set TSKEEPER_AUTH='digest super:PASSWORD'")
    this.isRepeated = !isReplacement && !isMoved && !isResumed
    for (const name of ['retain', 'data-dir'] as const)
      if (this.isRepeated && options[name] !== undefined)
        connector.warn(
          `server ${id} is listed already, and --${name} changes no existing zoo.cfg. To change it, edit that file and restart the server`,
        )
    if (!this.isRepeated) {
      if (!existsSync(folder) && options.archive && (await pollNewMember(newcomer, view, connector))?.info.diagnosis != null)
        connector.warn(`server ${id} runs already, and keeps its retention and other settings until you start it from ${folder}`)
      writeMemberFolder(newcomer)
      writeFileSync(marker, '')
    } else if (!idsCountingTowardQuorum(view).includes(id) && !options.archive)
      throw new CommandError(`Server ${id} is a member already, but does not serve. Start it, or use member replace`)
    return newcomer
  }

  private explainStart(newcomer: JoiningMember, files: ReturnType<typeof referencedCredentialFiles>): void {
    const { id, host, config, data, dataDir, settings } = newcomer
    if (this.isRepeated) {
      if (!this.options.archive) return
      if (!existsSync(config)) writeMemberFolder(newcomer)
      this.environment.out(
        `Server ${id} is listed already. If it still has its data, keep that and let it catch up. Otherwise:\n`,
      )
    }
    const logs =
      data !== dataDir && settings.has('dataLogDir')
        ? `Create the empty directory ${settings.get('dataLogDir')} for that server's user.\n`
        : ''
    const rows = files.map(({ path, setting }) => {
      const isOwn = /keyStore\.location$|keyTab$/.test(setting)
      return `  ${path} (${setting}${isOwn ? `; it must be valid for ${host}` : ''})\n`
    })
    const copying =
      rows.length === 0 ? '' : `First copy these files to ${host}, readable only by the server's user:\n${rows.join('')}`
    this.environment.out(
      `The files of server ${id} are in ${resolve(config, '..')}. They contain the ensemble's secrets.\n` +
        `${copying}${logs}Start server ${id}, with no older data in its directories:\n${installInstructionsText(newcomer)}\n`,
    )
  }

  /** Throws if the new server's access settings differ from the members', as with a wrong zoo.cfg. Returns false if they are unknown. */
  private async compareSettings(newcomer: PolledEnsemble['members']): Promise<boolean> {
    const reply = await queryRunningSettings(newcomer, this.connector)
    const [own] = reply.running
    if (own === undefined) return false
    const others = this.view.members.filter(({ id }) => id !== this.id)
    const { running, hasFlags } = await queryRunningSettings(others, this.connector)
    const missing = differingAccessControlKeys(own, running)
    if (missing.length > 0)
      throw new CommandError(
        `Stop server ${this.id} now: it differs from the members in ${missing.join(', ')}. Start it from its new folder`,
      )
    return hasFlags && reply.hasFlags
  }

  private requireLeader(): void {
    const { hasQuorum, quorumDoubt } = this.view.status
    if (!hasQuorum && quorumDoubt !== null)
      throw new CommandError(`${quorumDoubt.text} Nothing was changed. ${quorumDoubt.advice}`)
    if (!hasQuorum)
      throw new CommandError(
        'No quorum serves, so the members cannot be changed. Run tskeeper doctor, and see docs/operating/recovery.md',
      )
  }

  private requirePlainList(): void {
    if (this.view.membership.hierarchy !== null)
      throw new CommandError(
        'The ensemble has groups or weights, which this command cannot change. Edit the list in each zoo.cfg, or in its dynamicConfigFile',
      )
  }

  private requireQuorum(membership: Membership, up: readonly number[], condition: string): void {
    const verifier = makeQuorumVerifier(membership)
    if (verifier.voters.size === 0) throw new CommandError(`Server ${this.id} is the last voter, so it cannot be removed`)
    if (verifier.containsQuorum(new Set(up))) return
    const down = [...verifier.voters].filter((id) => id !== this.id && !up.includes(id))
    const unasked = this.view.members.filter(
      (one) => down.includes(one.id ?? -1) && ((one.client.kind === 'unasked' && one.diagnosis === null) || isHiddenByDns(one)),
    )
    const remedy =
      down.length === 0 ? 'The ensemble has too few voters for this step' : `First start or replace ${serverNames(down)}`
    const doubt = unasked
      .map((one) => `\nServer ${one.id} could not be asked, so it may be running. ${notServingReason(one)}`)
      .join('')
    throw new CommandError(`${condition}, the running voters would be no quorum, so nothing was changed. ${remedy}${doubt}`)
  }

  /** The ids of the other members whose member list meets `condition`. If a list is unreadable, the ensemble's list is tested. */
  private async membersWhere(condition: (list: Membership) => boolean): Promise<number[]> {
    const { members, membership } = this.view
    const others = members.flatMap((info) => (info.id === null || info.id === this.id ? [] : { id: info.id, info }))
    const lists = await Promise.all(
      others.map(async ({ id, info }) => ({ id, list: await queryMembership(info, this.connector) })),
    )
    this.unreadIds = lists.flatMap(({ id, list }) => (list === null ? id : []))
    return lists.flatMap(({ id, list }) => (condition(list ?? membership) ? id : []))
  }

  private manualSteps(edit: string, pending: readonly number[]): string {
    const leader = this.view.status.leader?.info.id
    const order = pending.toSorted((one, other) => Number(one === leader) - Number(other === leader))
    return `The members lack reconfigEnabled=true, so their list was not changed.
${edit} the list of each other member: the file that dynamicConfigFile in its zoo.cfg names, or else zoo.cfg itself.
Restart them one at a time, in the order ${order.join(', ')}. Wait until each serves again. Then repeat this command to check the result.
While no further voter may fail, each restart interrupts the service.`
  }

  /** Waits for the leader to record that a member is being replaced. Returns false, after a pause, if that write must be retried. */
  private async record(writing: Promise<string | null>): Promise<boolean> {
    const code = await writing
    if (code !== null) await this.pause(`the leader to record the replacement (${code})`)
    return code === null
  }

  /** Confirms that a quorum has stored the member list, which an interrupted run may have changed. If not, pauses and returns false. */
  private async confirm(): Promise<boolean> {
    if (this.isManual) return true
    const code = await commitNoOp(this.id, this.view, this.connector).catch((error: unknown) => {
      if (!(error instanceof CommandError)) throw error
      // Retry with the previous members: the removed server still forwards writes, and may have the only verified client port.
      if (this.sentFrom !== null) return commitNoOp(this.id, this.sentFrom, this.connector)
      // This run changed nothing and needs no session, so the failure is only a warning.
      this.connector.warn(error.message)
      return null
    })
    if (code !== null) await this.pause(`the new members to commit a transaction (${code})`)
    return code === null
  }

  private async send(change: MemberChange): Promise<void> {
    this.sentFrom = this.view
    const code = await reconfigure(change, this.view, this.connector)
    if (code === 'RECONFIG_DISABLED') this.isManual = true
    else if (code !== null) await this.pause(`the leader to accept the change (${code})`)
    else {
      // Poll the ensemble again, because changing the voters can change the leader.
      await this.environment.sleep(POLL_MS)
      this.view = await pollEnsemble(this.start, this.view.membership, this.connector)
    }
  }

  private async pause(awaited: string): Promise<void> {
    if (performance.now() >= this.endMs)
      throw new CommandError(`Still waiting for ${awaited.trim()}\nRun the same command again to continue.`)
    this.environment.progress?.(`Waiting for ${awaited}`)
    await this.environment.sleep(POLL_MS)
    this.view = await pollEnsemble(this.start, this.view.membership, this.connector)
  }

  /** Prints `text` and the number of failures that the resulting membership tolerates. Returns the result for `--json`. */
  private report(outcome: Outcome, result: Membership, text: string): object {
    const verifier = makeQuorumVerifier(result)
    const { voterCount, upCount, spareCount } = quorumStatus(
      verifier,
      new Set([...idsCountingTowardQuorum(this.view), this.id]),
      new Set(),
    )
    const toleratedFailures = quorumStatus(verifier, verifier.voters, new Set()).spareCount
    const [has, tolerates] = outcome === 'done' ? ['has', 'tolerates'] : ['will have', 'tolerate']
    const now =
      upCount === voterCount ? '' : ` Only ${upCount} of them are up, so ${spareCount === 0 ? 'no' : spareCount} more may fail.`
    this.environment.out(
      `${text}\nThe ensemble ${has} ${pluralize(voterCount, 'voter')}, and ${tolerates} ${pluralize(toleratedFailures, 'failure')}.${now}\n`,
    )
    if (outcome === 'done' && !this.options.archive)
      this.environment.out("Check that TSKEEPER_SERVER and the clients' connect strings name the present members.\n")
    const { id, unreadIds } = this
    if (unreadIds.length > 0)
      this.connector.warn(
        `the list of ${serverNames(unreadIds)} could not be read, so this result may be wrong. Check that it has the same server.N lines as the others, and that the server was restarted since`,
      )
    return { outcome, id, voters: { count: voterCount, upCount, spareCount }, toleratedFailures, unreadLists: unreadIds }
  }
}
