// Pins a container before `setAcl` restricts it, so that servers do not delete the ACL with the container.
//
// The pin comes first, because the new ACL may forbid this client to create it. The session holds back the write and all later calls
// meanwhile, which keeps their order, and repeats these steps on a new connection. Apache's servers do not report a node's kind, so they
// cause no pin.

import { aclNeedsPin, childPath, PIN_NAME, READ_ACL, UNUSED_VERSION, unpinnedAclWarning } from '@tskeeper/protocol'
import { NO_BYTES } from '@tskeeper/protocol/basics'
import type { SessionSettings } from '../connection/session-settings.ts'
import { isZooKeeperError, type ZooKeeperError } from '../errors.ts'
import type { Operation, PreparingSender } from '../operations/operation.ts'
import { describeNode, exists, sync } from '../operations/read-operations.ts'
import { create2, type SetAclBody, setAcl } from '../operations/write-operations.ts'
import type { VersionOptions } from '../options.ts'
import { REFUSED_PIN_OPTION, WITHOUT_PINS_OPTION } from '../recipe-hooks.ts'
import type { Stat } from '../stat.ts'
import { warnOfIncident } from '../warning-logger.ts'
import { isPresent, pinAdvice } from './pin-refusals.ts'

interface Node {
  readonly path: string
  readonly serverPath: string
}

interface SetAclOptions extends VersionOptions {
  readonly [WITHOUT_PINS_OPTION]?: true
  readonly [REFUSED_PIN_OPTION]?: (warning: string) => void
}

/** The operation of one `setAcl` call: the plain one if the call can need no pin. */
export function setAclOperation(
  settings: SessionSettings,
  acl: SetAclBody['acl'],
  options: SetAclOptions,
): Operation<SetAclBody, Stat> {
  if (!settings.addsPins || options[WITHOUT_PINS_OPTION] === true || !aclNeedsPin(acl)) return setAcl
  // The program may change its list before the trial is sent.
  const newAcl = acl.map(({ perms, scheme, id }) => ({ perms, scheme, id }))
  return {
    ...setAcl,
    async prepare(send, { path, serverPath, body }) {
      const node = { path: path ?? '', serverPath }
      const warning = await pinIfNeeded(send, node, { acl: newAcl, version: body.version })
      if (warning === null) return
      const warn = options[REFUSED_PIN_OPTION]
      if (warn === undefined) warnOfIncident(settings, 'refused pin', warning, { path })
      else warn(warning)
    },
  }
}

/** Returns a warning if the servers refuse the pin. Rejects if there is no answer to judge by, as after throttling. */
async function pinIfNeeded(send: PreparingSender, node: Node, change: SetAclBody): Promise<string | null> {
  const pin = { path: childPath(node.path, PIN_NAME), serverPath: childPath(node.serverPath, PIN_NAME) }
  // If the node is missing or closed, the write reports that itself.
  const isNeeded = await needsPin(send, node, pin, change).catch(refusalOf)
  if (isNeeded !== true) return null
  // The pin outlives this ACL. Read-only, it gives former owners no rights, and does not stop later ones from walking the subtree.
  const body = { data: NO_BYTES, acl: READ_ACL, flags: 0, ttlMs: null }
  const refusal = await send(create2, pin, body).then(() => null, refusalOf)
  if (refusal === null || refusal.code === 'NODE_EXISTS' || refusal.code === 'NO_NODE') return null
  return `${unpinnedAclWarning(node.path, refusal.code)}: ${pinAdvice(refusal)}, and set the ACL again`
}

/** Whether the node is a container without a pin, and would accept the change. A refused change must leave no pin. */
async function needsPin(send: PreparingSender, node: Node, pin: Node, { acl, version }: SetAclBody): Promise<boolean> {
  // Sync before reading the node, because the connected server may lag.
  const synced = send(sync, node, undefined)
  const [{ isContainer, stat }] = await Promise.all([send(describeNode, node, undefined), synced])
  if (isContainer !== true || (version !== -1 && version !== stat.aversion)) return false
  if (await isPresent(send(exists, pin, undefined))) return false
  const refusal = await send(setAcl, node, { acl, version: UNUSED_VERSION }).then(() => null, refusalOf)
  return refusal?.code === 'BAD_VERSION'
}

/** Returns a server's final refusal, and throws every other error. */
function refusalOf(error: unknown): ZooKeeperError {
  if (isZooKeeperError(error) && error.category === 'server' && !error.isRetryable) return error
  throw error
}
