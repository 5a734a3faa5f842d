import { CreateMode, parentPath } from '@tskeeper/protocol'
import { aclOrDefault, checkCreatePath, createFlagsAndTtl, dataBytes, isSequentialCreateMode } from '../argument-values.ts'
import type { Chroot } from '../chroot.ts'
import type { DataInput } from '../data-encoding.ts'
import { afterChange, isZooKeeperError } from '../errors.ts'
import { type CreateBody, create2, createContainer, createTtl } from '../operations/write-operations.ts'
import type { CreateOptions, OperationOptions } from '../options.ts'
import type { CreatedNode } from '../results.ts'
import type { Session } from '../session/session.ts'
import { writeMayHaveApplied } from './retry-loop.ts'

/** The validated arguments of a create. */
export interface PreparedCreate {
  readonly serverPath: string
  /** The path as the caller passed it. */
  readonly path: string
  readonly body: CreateBody
  readonly withParents: boolean
  readonly isProtected: boolean
  /** Server paths of the parents that the call may have created so far. */
  readonly createdParents: Set<string>
}

/** Checks the arguments of a create. Throws `BAD_ARGUMENTS` for invalid ones. */
export function prepareCreateRequest(path: string, data: DataInput, options: CreateOptions, chroot: Chroot): PreparedCreate {
  const mode = options.mode ?? 'persistent'
  const kind = createFlagsAndTtl(path, mode, options.ttlMs)
  checkCreatePath(path, isSequentialCreateMode(mode))
  return {
    path,
    serverPath: chroot.toServer(path),
    body: { data: dataBytes(data), acl: aclOrDefault(path, options.acl), ...kind },
    withParents: options.withParents ?? false,
    isProtected: options.protected ?? false,
    createdParents: new Set(),
  }
}

/**
 * Adds the parents that a failed create leaves behind to its error. They are not deleted, because other clients may already use
 * them.
 */
export function addCreatedParentsToError(error: unknown, { createdParents }: PreparedCreate, chroot: Chroot): unknown {
  if (createdParents.size === 0) return error
  const parents = [...createdParents].map((parent) => chroot.toClient(parent))
  return afterChange(error, `the call may have created the parents ${parents.join(', ')}`)
}

/** Makes one attempt to create the node, and its parents if `withParents` is set. The result has the server path. */
export async function attemptCreate(session: Session, plan: PreparedCreate, options: OperationOptions): Promise<CreatedNode> {
  try {
    return await sendCreateRequest(session, plan, options)
  } catch (error) {
    if (!plan.withParents || !isZooKeeperError(error, 'NO_NODE')) throw error
  }
  await createParents(session, plan, options)
  return sendCreateRequest(session, plan, options)
}

/** Sends the create request, without creating parents. */
export function sendCreateRequest(session: Session, plan: PreparedCreate, options?: OperationOptions): Promise<CreatedNode> {
  const { flags, ttlMs } = plan.body
  const operation = ttlMs !== null ? createTtl : flags === CreateMode.container ? createContainer : create2
  return session.request(operation, plan.path, plan.serverPath, plan.body, null, options)
}

/** Creates the node's missing ancestors. Idempotent. */
export async function createParents(session: Session, plan: PreparedCreate, options: OperationOptions): Promise<void> {
  const missing: string[] = []
  for (let parent = parentPath(plan.serverPath); parent !== '/'; parent = parentPath(parent)) missing.unshift(parent)
  const body: CreateBody = { data: new Uint8Array(0), acl: plan.body.acl, flags: 0, ttlMs: null }
  // Send all creates at once. Those for existing ancestors fail with NODE_EXISTS, which is ignored.
  const outcomes = await Promise.allSettled(
    missing.map((parent) => session.request(create2, parent, parent, body, null, options)),
  )
  for (const [index, outcome] of outcomes.entries()) {
    if (writeMayHaveApplied(outcome)) plan.createdParents.add(missing[index] as string)
  }
  for (const outcome of outcomes) {
    if (outcome.status === 'rejected' && !isHarmless(outcome.reason)) throw outcome.reason
  }
}

/** NO_AUTH is ignored because the ancestor may already exist. If it does not, creating the node itself fails. */
function isHarmless(reason: unknown): boolean {
  return isZooKeeperError(reason, 'NODE_EXISTS') || isZooKeeperError(reason, 'NO_AUTH')
}
