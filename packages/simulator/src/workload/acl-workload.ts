// Clients change the ACL of one node, and read and write it. Each answer must follow from an ACL that the node had during the call.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/core'
import { Perm } from '@tskeeper/protocol/server'
import { ACL_PROTECTED_PATH } from '../invariants/model-comparison.ts'
import { Violation } from '../invariants/violation.ts'
import type { WorkloadClientDeps } from './client-deps.ts'

/** Sets a random ACL of IP addresses, subnets and possibly the client's user. Everyone keeps the admin permission. */
export async function setRandomAcl({ hasLogins, nodes }: WorkloadClientDeps, zk: ZooKeeper, choice: number): Promise<string> {
  const random = new SeededRandom(choice)
  const perms = (): number => random.pick([Perm.read, Perm.write, Perm.read | Perm.write])
  const ip = (id: string) => ({ scheme: 'ip', id, perms: perms() })
  const acl = [
    { scheme: 'world', id: 'anyone', perms: Perm.admin },
    // Sometimes add 70 entries, to exercise the index that servers use for long ACLs.
    ...Array.from({ length: random.pick([0, 0, 70]) }, (_, index) => ip(`10.8.0.${index}`)),
    ...Array.from({ length: random.below(4) }, () => ip(`10.0.1.${random.below(8)}${random.pick(['', '/31', '/30'])}`)),
    ...(hasLogins ? [{ scheme: 'auth', id: '', perms: perms() }] : []),
  ]
  await (nodes.exists(ACL_PROTECTED_PATH) ? zk.setAcl(ACL_PROTECTED_PATH, acl) : zk.create(ACL_PROTECTED_PATH, '', { acl }))
  return `with ${acl.length} entries`
}

/** Writes `value` to the node, or reads the node if `value` is null, and checks the outcome against the ACL. */
export async function accessAclProtectedNode(deps: WorkloadClientDeps, zk: ZooKeeper, value: string | null): Promise<string> {
  let from = Number(zk.lastZxid)
  let to = Number.POSITIVE_INFINITY
  let isAdmitted = true
  try {
    if (value === null) await zk.get(ACL_PROTECTED_PATH)
    else from = to = Number((await zk.set(ACL_PROTECTED_PATH, value)).mzxid)
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_AUTH')) throw error
    isAdmitted = false
  }
  const outcome = isAdmitted ? 'is admitted' : 'is refused'
  const perm = value === null ? Perm.read : Perm.write
  const states = deps.nodes.model.between(ACL_PROTECTED_PATH, from, to)
  if (states.some((node) => node !== null && admits(deps, node.acl, perm) === isAdmitted)) return outcome
  throw new Violation(
    'ACLs decide',
    `${deps.machine.name} ${outcome} for the permission ${perm}, against the ACL of ${ACL_PROTECTED_PATH}`,
  )
}

function admits({ machine }: WorkloadClientDeps, acl: string, perm: number): boolean {
  return acl.split(',').some((entry) => {
    const [scheme, id = '', ...rest] = entry.split(':')
    if ((Number(rest.at(-1)) & perm) === 0) return false
    if (scheme === 'digest') return id === machine.name
    const [address = '', bits = '32'] = id.split('/')
    return (numberOf(address) ^ numberOf(machine.address)) >>> (32 - Number(bits)) === 0
  })
}

function numberOf(address: string): number {
  return address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0)
}
