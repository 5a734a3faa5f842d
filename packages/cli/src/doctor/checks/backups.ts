// Predicts whether this release admits a backup with doctor's credentials. It reads the ACLs at the client port, so that it also works
// before a switch from Apache's server, whose admin port asks only the root's ACL.

import { type Identity, isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { hasMaskedPasswordHash } from '@tskeeper/protocol'
import { addressText, shownText } from '@tskeeper/protocol/basics'
import { type Acl, childPath, Perm } from '@tskeeper/protocol/server'
import { permsNeededOnNode } from '@tskeeper/server/internal/security/auth/whole-tree-access'
import { generateDigest, ipScheme, isSupportedRelease } from '@tskeeper/server/internal/tools'
import { CommandError } from '../../command/command-error.ts'
import { ShellError } from '../../command/shell-error.ts'
import { type AdminConnector, sendAdminCommand } from '../../connect/admin-client.ts'
import type { Connector } from '../../connect/connector.ts'
import { readCredentials } from '../../connect/credentials.ts'
import { connectTo, preflightTls } from '../../connect/session.ts'
import { type EnsembleInfo, isServing, type MemberInfo, softwareVersionOf } from '../../survey/ensemble-info.ts'
import { queryAdminFields } from '../../survey/query-member.ts'
import { type DoctorCheck, type Finding, skippedCheckFinding } from '../finding.ts'

/** Bounds the load. Programs close their nodes near the root, where the search begins. */
const NODES_MAX = 5000
const BATCH_SIZE = 50
const DEADLINE = { deadlineMs: 5000 }
/** The usual values of the servers' `digestAlg`, which doctor cannot see. */
const DIGEST_ALGORITHMS = ['SHA1', 'SHA-256', 'SHA3-256']
const REMEDY =
  "Set DigestAuthenticationProvider.superDigest on all servers, and give the backup job the super user's TSKEEPER_AUTH."
const RULE =
  'Unless it is the super user, a backup job needs all permissions on /, and must read every node with its password hashes.'

/** What a backup job sends to the admin port: only the last login, and none from a JAAS file. */
type Login = ReturnType<typeof readCredentials>

/** Returns no check if the server offers no snapshots, or if doctor has no login and finds no sign of a backup job that needs none. */
export async function fetchBackupChecks(info: EnsembleInfo, connector: Connector): Promise<readonly DoctorCheck[]> {
  const able = info.members.filter(
    (each) => isServing(each) && !each.isForeign && (each.endpoint.client ?? each.endpoint.secure) != null,
  )
  const member = able.find(({ isNamed }) => isNamed) ?? able[0]
  if (member === undefined) return []
  const hasLogin = (connector.target.auth?.length ?? 0) > 0 || Boolean(connector.environment.variables['TSKEEPER_AUTH'])
  const findings = await examine(member, connector).catch((error: unknown) => {
    if (!isZooKeeperError(error) && !(error instanceof CommandError) && !(error instanceof ShellError)) throw error
    const problem = `It is unknown whether a backup with these credentials is admitted: ${error.message}`
    return hasLogin ? [skippedCheckFinding(problem, REMEDY)] : null
  })
  return findings === null ? [] : [{ name: 'backups', title: 'backup credentials', needsDiagnosis: false, run: () => findings }]
}

async function examine(member: MemberInfo, connector: Connector): Promise<Finding[] | null> {
  const version = softwareVersionOf(member) ?? ''
  const isApache = version.startsWith('ZooKeeper')
  if (!/^ZooKeeper 3\.[0-8]\./.test(version) && (await offersSnapshots(member, connector, isApache)))
    return predict(member, connector, isApache)
  if (!isApache) return null
  // No job works with this server, but a switch may bring the command.
  const findings = (await predict(member, connector, isApache)) ?? []
  return findings.length === 0 ? null : findings.map((each) => ({ ...each, severity: 'note' }))
}

/** Apache's server does not tell its admin port, so silence at a guessed one proves nothing. Ours does. */
async function offersSnapshots({ endpoint, diagnosis }: MemberInfo, connector: Connector, isApache: boolean): Promise<boolean> {
  if (endpoint.admin === null || (diagnosis === null && !isApache)) return false
  const fields = await queryAdminFields(endpoint.admin, 'system_properties', connector)
  const setting = fields['zookeeper.admin.snapshot.enabled']
  return typeof setting !== 'string' || setting.toLowerCase() === 'true'
}

async function predict(member: MemberInfo, connector: Connector, isApache: boolean): Promise<Finding[] | null> {
  if (member.diagnosis?.security?.skipACL?.length) return []
  const login = readCredentials(connector.target.auth?.slice(-1) ?? [], connector.environment.variables)
  const hasLogin = login.sasl !== undefined || Boolean(login.auth?.length)
  // This spares the usual run, a monitor's without a login, the session and the search.
  const anonymous = hasLogin ? null : await askForecast(member, connector.anonymous)
  if (anonymous === 'closed root') return null
  if (anonymous === 'admitted') return []
  await using client = await openSession(member, connector, login, hasLogin)
  const identities = await client.whoAmI(DEADLINE)
  if (hasLogin && identities.some(({ scheme }) => scheme === 'super')) return []
  const job = new Job(identities, login)
  const root = await client.getAcl('/', DEADLINE).then(({ acl }) => acl, nullIfDenied)
  const administrators = (root ?? []).filter(({ scheme, perms }) => scheme !== 'world' && (perms & Perm.admin) !== 0)
  // Monitors and applications run doctor, too, so only a caller that the root names counts as a job. A user whose name alone matches has
  // probably a wrong password.
  const names = ['super', ...administrators.map(({ id }) => id.split(':')[0])]
  const isNamed =
    administrators.some((entry) => job.permsOf([entry]) !== 0) ||
    identities.some(({ scheme, id }) => scheme === 'digest' && names.includes(id))
  const subject = `${isApache ? 'After a switch to tskeeper, a' : 'A'} backup ${hasLogin ? 'with this login' : 'without credentials'}`
  const refusal = (isWarning: boolean, cause: string): Finding[] => [
    {
      severity: isWarning ? 'warning' : 'note',
      problem: `${subject} will be refused, because ${cause}.`,
      meaning: RULE,
      remedy: REMEDY,
    },
  ]
  if (root === null || job.permsOf(root) !== Perm.all) {
    if (hasLogin) return refusal(isNamed, 'it lacks permissions on /')
    if (root !== null && administrators.length === 0) return null
    const remedy = `${RULE} To check one, run doctor on its machine and with its TSKEEPER_AUTH.`
    return [skippedCheckFinding("The root's ACL may admit a backup job, whose credentials doctor does not have.", remedy)]
  }
  // Apache's server admits any login to an open root.
  const isJob = isNamed || (isApache && hasLogin)
  const { path, isComplete } = await findObstacle(client, job)
  if (path !== null) return refusal(isJob, `it may not read ${shownText(path)} or its password hashes`)
  if (isComplete) return []
  // The login is tried last, because an outdated password would throttle the backups from this address.
  const forecast = hasLogin && member.isAdminVerified ? await askForecast(member, connector) : anonymous
  if (forecast === 'admitted') return []
  if (forecast !== null) return refusal(isJob, 'it may not read some nodes or their password hashes')
  const partial = skippedCheckFinding('Only a part of the tree was searched for nodes that stop a backup.', REMEDY)
  if (isNamed) return [{ ...partial, severity: 'warning' }]
  return hasLogin || isApache ? [partial] : null
}

/** The server's own verdict; null if it gives none. Only a supported release is asked, because another might send a snapshot. */
async function askForecast(
  member: MemberInfo,
  caller: AdminConnector,
): Promise<'admitted' | 'closed root' | 'closed node' | null> {
  const { admin } = member.endpoint
  if (admin === null || member.diagnosis === null || !isSupportedRelease(softwareVersionOf(member) ?? '')) return null
  const signal = AbortSignal.timeout(DEADLINE.deadlineMs)
  const reply = await sendAdminCommand(admin, 'snapshot?forecast=true', caller, null, signal).catch((error: unknown) => {
    if (!(error instanceof CommandError)) throw error
  })
  if (reply?.status === 401 || reply?.status === 403) return 'closed root'
  const refusal = reply?.fields['refusal']
  if (refusal === undefined) return null
  return refusal === null ? 'admitted' : 'closed node'
}

/** The session keeps a SASL login from a JAAS file, because the servers may admit no client without it. */
async function openSession(member: MemberInfo, connector: Connector, login: Login, hasLogin: boolean): Promise<ZooKeeper> {
  const { client, secure } = member.endpoint
  // PEM files alone do not force TLS on an anonymous session, because they may be meant only for the admin ports.
  const isSecure =
    connector.target['require-tls'] === true || connector.speaksTls(member.address) || (hasLogin && connector.asksForTls)
  const options = { ...(await connector.session(isSecure)).options, ...login }
  const address = (options.tls === undefined ? client : (secure ?? client)) ?? null
  if (address === null) throw new CommandError(`${member.name} has only a TLS port`)
  return connectTo(connector, await preflightTls({ servers: addressText(address), options }), {}, DEADLINE)
}

/** The backup job, as the admin port sees it. */
class Job {
  /** Whether the session has identities that the admin port does not grant, such as a certificate's. */
  readonly hasFewerRights: boolean
  private readonly identities: readonly Identity[]

  constructor(ofSession: readonly Identity[], { auth = [], sasl }: Login) {
    const shared = ofSession.filter(
      ({ scheme }) => scheme === 'ip' || scheme === 'digest' || (scheme === 'sasl' && sasl !== undefined),
    )
    this.hasFewerRights = shared.length < ofSession.length
    // `whoAmI` shows no hashes.
    const digests = auth
      .filter(({ scheme }) => scheme === 'digest')
      .flatMap((each) => DIGEST_ALGORITHMS.map((name) => generateDigest(Buffer.from(each.auth).toString(), name)))
    this.identities = [...shared, ...digests.map((id) => ({ scheme: 'digest', id }))]
  }

  /** An empty ACL admits everybody. */
  permsOf(acl: readonly Acl[]): number {
    const isHeld = (entry: Acl): boolean =>
      entry.scheme === 'world' ||
      this.identities.some(
        ({ scheme, id }) => scheme === entry.scheme && (scheme === 'ip' ? ipScheme.matches(id, entry.id) : id === entry.id),
      )
    return acl.length === 0 ? Perm.all : acl.filter(isHeld).reduce((all, { perms }) => all | perms, 0) & Perm.all
  }

  /** `acl` is what the session was shown. The server's own verdict is preferred, because it also knows about `skipACL`. */
  isStoppedBy(acl: readonly Acl[]): boolean {
    if (acl.some(hasMaskedPasswordHash)) return true
    return this.hasFewerRights && permsNeededOnNode('snapshot', acl).some((perm) => (this.permsOf(acl) & perm) === 0)
  }
}

function nullIfDenied(error: unknown): null {
  if (isZooKeeperError(error, 'NO_AUTH')) return null
  throw error
}

/** Searches breadth first for a node that stops the job's backups. */
async function findObstacle(client: ZooKeeper, job: Job): Promise<{ path: string | null; isComplete: boolean }> {
  const paths = ['/']
  const found: { path: string | null; isComplete: boolean } = { path: null, isComplete: true }
  let budget = NODES_MAX - paths.length
  const visit = async (path: string): Promise<void> => {
    try {
      const { acl, stat } = await client.getAcl(path, DEADLINE)
      if (job.isStoppedBy(acl)) found.path ??= path
      // Do not list a wide parent: the server would report that, and the next run would warn of it.
      if (stat.numChildren > budget) {
        found.isComplete = false
        return
      }
      budget -= stat.numChildren
      for (const name of await client.children(path, { ...DEADLINE, withPin: true })) paths.push(childPath(path, name))
    } catch (error) {
      if (isZooKeeperError(error, 'NO_AUTH')) found.path ??= path
      else if (!isZooKeeperError(error)) throw error
      else if (error.code !== 'NO_NODE') found.isComplete = false
    }
  }
  for (let at = 0; at < paths.length && found.path === null && client.state === 'connected';) {
    const batch = paths.slice(at, at + BATCH_SIZE)
    at += batch.length
    await Promise.all(batch.map(visit))
  }
  return { ...found, isComplete: found.isComplete && client.state === 'connected' }
}
