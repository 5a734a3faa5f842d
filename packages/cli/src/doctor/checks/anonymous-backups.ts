// Finds the backup jobs that an upgrade from 0.9.0 breaks: it hands all nodes to anybody if the root is open, and this release does not.
// Its admin port does not report closed nodes, so the check looks for one at the client port, without credentials.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { shellQuote, shownText } from '@tskeeper/protocol/basics'
import { type Acl, childPath, formatAcl, Perm } from '@tskeeper/protocol/server'
import { CommandError } from '../../command/command-error.ts'
import type { Connector } from '../../connect/connector.ts'
import { connectTo, preflightTls } from '../../connect/session.ts'
import { type EnsembleInfo, isServing, membersWithDiagnosis, softwareVersionOf } from '../../survey/ensemble-info.ts'
import { type DoctorCheck, type Finding, skippedCheckFinding } from '../finding.ts'

/** Bounds the load. Programs close their nodes near the root, where the search begins. */
const NODES_MAX = 5000
const BATCH_SIZE = 50
const DEADLINE_MS = 5000

/** Returns no check unless a member runs 0.9. */
export async function fetchAnonymousBackupChecks(info: EnsembleInfo, connector: Connector): Promise<readonly DoctorCheck[]> {
  const member = membersWithDiagnosis(info).find(
    (each) => isServing(each) && softwareVersionOf(each)?.startsWith('tskeeper 0.9.'),
  )
  if (member === undefined) return []
  const findings = await examine(member.address, connector).catch((error: unknown) => {
    if (!isZooKeeperError(error) && !(error instanceof CommandError)) throw error
    // A server that admits no anonymous client has never given an anonymous backup.
    return null
  })
  return findings === null ? [] : [{ name: 'backups after the upgrade', needsDiagnosis: true, run: () => findings }]
}

async function examine(address: string, connector: Connector): Promise<Finding[]> {
  const { options } = await connector.session(connector.target['require-tls'] === true || connector.speaksTls(address))
  const { auth = [], sasl, ...anonymous } = options
  const target = await preflightTls({ servers: address, options: anonymous })
  await using client = await connectTo(connector, target, {}, { deadlineMs: DEADLINE_MS })
  const { acl } = await client.getAcl('/', { deadlineMs: DEADLINE_MS })
  if (permsOf(acl.filter(({ scheme }) => scheme === 'world')) !== Perm.all) return []
  const remedy = `Give each backup job the super user's TSKEEPER_AUTH, or admit its address: tskeeper shell --server ${shellQuote(address)} setAcl / ${shellQuote(shownText(`${acl.map(formatAcl).join()},ip:ADDRESS:cdrwa`))}`
  const { closedPath, isComplete } = await findClosedNode(client)
  if (closedPath === null)
    return isComplete
      ? []
      : [
          skippedCheckFinding(
            'Only a part of the tree was searched for closed nodes. With one, backups need credentials after the upgrade.',
            remedy,
          ),
        ]
  // Credentials or a named entry suggest that the job has them too, but doctor cannot see the job.
  const isPrepared = auth.length > 0 || acl.some(({ scheme, perms }) => scheme !== 'world' && permsOf([{ perms }]) === Perm.all)
  return [
    {
      severity: isPrepared ? 'note' : 'warning',
      problem: `After the upgrade, a backup job without credentials will be refused, because it may not read ${shownText(closedPath)}.`,
      meaning:
        'An open root admits a backup only if the caller may read every node, and a restore only if it may change every node.',
      remedy,
    },
  ]
}

function permsOf(acl: readonly Pick<Acl, 'perms'>[]): number {
  return acl.reduce((all, { perms }) => all | perms, 0) & Perm.all
}

/** Searches breadth first. */
async function findClosedNode(client: ZooKeeper): Promise<{ closedPath: string | null; isComplete: boolean }> {
  const paths = ['/']
  let closedPath: string | null = null
  let isComplete = true
  const visit = async (path: string): Promise<void> => {
    try {
      const names = await client.children(path, { deadlineMs: DEADLINE_MS })
      if (paths.length + names.length > NODES_MAX) isComplete = false
      paths.push(...names.slice(0, NODES_MAX - paths.length).map((name) => childPath(path, name)))
    } catch (error) {
      if (isZooKeeperError(error, 'NO_AUTH')) closedPath ??= path
      else if (!isZooKeeperError(error)) throw error
      else if (error.code !== 'NO_NODE') isComplete = false
    }
  }
  for (let at = 0; at < paths.length && closedPath === null && client.state === 'connected'; ) {
    const batch = paths.slice(at, at + BATCH_SIZE)
    at += batch.length
    await Promise.all(batch.map(visit))
  }
  return { closedPath, isComplete: isComplete && client.state === 'connected' }
}
