// `put` sets a node's data or creates the node. Its `mode`, `ttlMs` and `acl` apply only to the create, so a guard keeps the set from
// writing to an existing node that contradicts them: a node that would vanish, such as a predecessor's ephemeral node, one that would
// expire at another time or never, or an open node, which would publish a secret.

import { type Acl, ErrorCode, Perm } from '@tskeeper/protocol'
import { hexText } from '@tskeeper/protocol/basics'
import { badArgumentsError } from '../argument-values.ts'
import { expectingErrors } from '../caller-stack.ts'
import { afterChange, errorFromWire, isZooKeeperError, type ZooKeeperError } from '../errors.ts'
import type { CreateMode, CreateOptions } from '../options.ts'
import type { FoundNode, NodeDescription, WriteGuard } from '../recipe-hooks.ts'
import type { Stat } from '../stat.ts'
import { EARLIER_ATTEMPT_MAY_HAVE_APPLIED_TEXT } from './retry-loop.ts'

/** Alternates between `set` and `create` until one succeeds, because other clients may create and delete the node meanwhile. */
export async function setOrCreate(set: () => Promise<Stat>, create: () => Promise<Stat>): Promise<Stat> {
  for (let isThere = true, isInDoubt = false; ; isThere = !isThere) {
    try {
      return await expectingErrors(isThere ? set : create)
    } catch (error) {
      if (!isZooKeeperError(error, isThere ? 'NO_NODE' : 'NODE_EXISTS'))
        throw isInDoubt ? afterChange(error, EARLIER_ATTEMPT_MAY_HAVE_APPLIED_TEXT) : error
      isInDoubt ||= error.mayHaveBeenApplied
    }
  }
}

/** The guard of a set, or null if no node can contradict the options. */
export function overwriteGuard(
  call: 'put' | 'set',
  path: string,
  { mode, ttlMs, acl }: CreateOptions,
  session: { readonly sessionId: bigint },
): WriteGuard | null {
  const allowed = acl === undefined ? Perm.all : worldPerms(acl)
  if (mode === undefined && allowed === Perm.all) return null
  const refuse = (problem: string | null): ZooKeeperError | null =>
    problem === null ? null : badArgumentsError(path, `${call} ${path}: ${problem}`)
  return {
    path,
    isTrusted: false,
    refusal: (found) => {
      // Skip the set, because a node that appears after the check would be unchecked.
      if (found === null) return errorFromWire(ErrorCode.NO_NODE, 'setData', path)
      return mode === undefined ? null : refuse(ownerProblem(found, mode, session.sessionId))
    },
    ...((allowed !== Perm.all || mode !== 'ephemeral') && {
      descriptionRefusal: (node) => refuse(aclProblem(worldPerms(node.acl) & ~allowed) ?? kindProblem(node, mode, ttlMs)),
    }),
  }
}

const MODE_ADVICE = 'delete it first, or leave out mode to write to it'

function ownerProblem(found: NonNullable<FoundNode>, mode: CreateMode, sessionId: bigint): string | null {
  const owner = found === 'own' ? sessionId : found === 'unreadable' ? null : found.ephemeralOwner
  if (mode === 'ephemeral' ? owner === sessionId : owner === null || owner === 0n) return null
  if (owner === null) return `mode is 'ephemeral', but the existing node is not this session's; ${MODE_ADVICE}`
  if (owner === 0n) return `mode is 'ephemeral', but the existing node is not; ${MODE_ADVICE}`
  const session = owner === sessionId ? 'this session' : `the session ${hexText(owner)}`
  return `mode is '${mode}', but the existing node would vanish with ${session}; ${MODE_ADVICE}`
}

/** Judges the nodes without an owner, if the server reports their kind. */
function kindProblem(
  { stat, isContainer, ttlMs, isValueUnpinned }: NodeDescription,
  mode: CreateMode | undefined,
  wantedTtlMs: number | undefined,
): string | null {
  if (mode === undefined || mode === 'ephemeral' || stat.ephemeralOwner !== 0n || ttlMs === null) return null
  const kind = isContainer ? 'container' : ttlMs > 0 ? 'ttl' : 'persistent'
  if (kind === 'ttl' && mode === 'ttl' && ttlMs !== wantedTtlMs)
    return `ttlMs is ${wantedTtlMs}, but the existing node has a TTL of ${ttlMs} ms; delete it first, or use set to keep its TTL`
  // A pin makes a container as lasting as a persistent node, and an empty one gets its pin with this value.
  if (kind === mode || (mode === 'persistent' && isContainer && !isValueUnpinned)) return null
  return `mode is '${mode}', but the existing node has the mode '${kind}'; ${MODE_ADVICE}`
}

function aclProblem(surplus: number): string | null {
  const names = (['read', 'write', 'create', 'delete', 'admin'] as const).filter((name) => (surplus & Perm[name]) !== 0)
  if (names.length === 0) return null
  return `the existing node gives world:anyone more than acl does (${names.join(', ')}); call setAcl first, or leave out acl to write to it`
}

function worldPerms(acl: readonly Acl[]): number {
  return acl.reduce((perms, entry) => (entry.scheme === 'world' ? perms | entry.perms : perms), 0) & Perm.all
}
