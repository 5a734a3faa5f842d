// The API calls for one past version of a node: read it, preview a restore, and restore it. A restore is an ordinary write with
// the operator's identities.

import { AclInheritancePaths, maskAcl, NodeField } from '@tskeeper/core'
import { hasNewReaders } from '@tskeeper/history/acl-comparison'
import type { NodeShape, NodeVersion } from '@tskeeper/history/node-version'
import { hexText } from '@tskeeper/protocol/basics'
import {
  DEAD_LETTER_DIRECTORY,
  ENTRIES_DIRECTORY,
  LIMITS_NODE,
  nameBeforeFailure,
  PAUSE_NODE,
  parseJobName,
  recogniseScheduleRecord,
  SCHEDULE_RECORD_NODE,
  TIMED_PAUSE_NODE,
} from '@tskeeper/protocol/layouts'
import { baseName, DELIBERATELY_OPEN_ACL, isOpenAcl, Perm, parentPath, withoutTemporaryEntries } from '@tskeeper/protocol/server'
import type { ChangePlace, NodeReply, RestorationReply, VersionReply } from '../api.ts'
import {
  type ApiCall,
  type ApiHandlers,
  type ConsoleDeps,
  jsonHandler,
  pathParameter,
  readOnlyCallOf,
  requiredIntegerParameter,
} from '../api-call.ts'
import type { EditHandlers } from '../edit-handlers.ts'
import type { MemberQueryClient } from '../members/member-query-client.ts'
import { Refused } from '../refused-error.ts'
import { bodyIntegerField, bodyStringField, checkedPath } from '../request-body.ts'
import { requireLogin, requireReadableNode, treeReaderFor } from '../tree-access.ts'
import { aclView } from '../tree-reader.ts'
import { base64Of } from './history-views.ts'
import { queryEnsembleHistory } from './query-ensemble-history.ts'

interface VersionLocation extends ChangePlace {
  readonly path: string
}

const NEW_READERS = 'may show the data to users who could not read this version.'
const NOT_PINNED = 'The node is now a container or TTL node, and the servers refuse a pin. So they may delete it with its value.'

export function restoreHandlers(deps: ConsoleDeps, members: MemberQueryClient, edits: EditHandlers): ApiHandlers {
  return {
    'GET version': jsonHandler(async (call): Promise<VersionReply> => {
      const { data } = await readVersion(deps, members, call, locationOf(call), false)
      return { data: base64Of(data) }
    }),
    'GET restoration': jsonHandler(async (call): Promise<RestorationReply> => {
      const location = locationOf(call)
      refuseTimedPause(location.path)
      const node = presentNode(deps, call, location.path)
      const version = await readVersion(deps, members, call, location, !hasSameAcl(deps, location))
      const data = base64Of(version.data)
      const warning = newReadersWarning(deps, call, location, version)
      const readers = warning === null ? {} : ({ warning, hasNewReaders: true } as const)
      const effect = effectOf(location.path, version.data, node === null)
      const notes = { ...readers, ...(effect !== null && { effect }) }
      if (node !== null) return { data, present: { data: node.data, mzxid: node.stat.mzxid }, shape: null, ...notes }
      const shape = restorableShape(version, location.path)
      const visible = { kind: shape.kind, acl: aclView(maskAcl(shape.acl)) }
      return { data, present: null, shape: visible, ...warningOf(deps, call, location.path, shape), ...notes }
    }),
    'POST restore': edits.edit(async (editor, call) => {
      const { body } = call
      const path = checkedPath(bodyStringField(body, 'path'))
      refuseTimedPause(path)
      const zxid = bodyIntegerField(body, 'zxid')
      const seenZxid = body['mzxid'] === null ? null : bodyIntegerField(body, 'mzxid')
      const location = { path, zxid, part: bodyIntegerField(body, 'part') }
      const version = await readVersion(deps, members, call, location, seenZxid === null || !hasSameAcl(deps, location))
      const node = presentNode(deps, call, path)
      // Compare the mzxid, because a node that was deleted and recreated can have the same version again.
      if ((node?.stat.mzxid ?? null) !== seenZxid) throw new Refused('conflict', `Somebody has changed ${path} meanwhile.`)
      const warning = body['acceptsNewReaders'] === true ? null : newReadersWarning(deps, call, location, version)
      if (warning !== null)
        throw new Refused('conflict', `Nothing is changed. ${warning} Reload the preview to restore it anyway.`)
      const past = { path, zxid, data: version.data }
      if (node !== null) {
        await edits.editor.restore(editor, past, node.stat)
        const isFirstValue = version.shape?.kind === 'container' && node.stat.dataLength === 0
        const needsPin = (version.shape?.kind === 'persistent' || isFirstValue) && (version.data?.length ?? 0) > 0
        return !needsPin || (await edits.editor.pin(editor, path)) ? {} : { warning: NOT_PINNED }
      }
      const shape = restorableShape(version, path)
      const reply = warningOf(deps, call, path, shape)
      await edits.editor.restore(editor, past, wouldInherit(deps, path, shape) ? { ...shape, acl: DELIBERATELY_OPEN_ACL } : shape)
      return reply
    }),
  }
}

/** A timed pause counts from its node's ctime, which a restore cannot bring back. */
function refuseTimedPause(path: string): void {
  if (baseName(path) === TIMED_PAUSE_NODE)
    throw new Refused(
      'conflict',
      `${path} is a timed pause, which would begin again. For a new one, run tskeeper queue with --pause --for TIME.`,
    )
}

/** Says what restoring the data does to a queue or a schedule; null for other nodes. */
function effectOf(path: string, data: Uint8Array | null, isDeleted: boolean): string | null {
  const name = baseName(path)
  const parent = parentPath(path)
  if (name === SCHEDULE_RECORD_NODE && recogniseScheduleRecord(Buffer.from(data?.subarray(0, 64) ?? []).toString()) !== null)
    return `This sets the schedule ${parent} back, so the jobs of the periods since then may run again.`
  if (name === LIMITS_NODE) return `If ${parent} is a queue, this sets its limits for all workers.`
  if (!isDeleted) return null
  if (name === PAUSE_NODE && !data?.length) return `If ${parent} is a queue, this pauses it.`
  const entry = baseName(parent) === ENTRIES_DIRECTORY ? parseJobName(name) : null
  if (entry === null) return null
  const queue = parentPath(parent)
  if (baseName(queue) === DEAD_LETTER_DIRECTORY && nameBeforeFailure(entry) !== null)
    return `This brings back a failed job of the queue ${parentPath(queue)}, even if it has been requeued since.`
  const sentences = [
    `This brings back a job of the queue ${queue}. It runs again, even if it has finished, or still exists as a retry or a failed job.`,
  ]
  if (entry.group !== null) sentences.push('It takes its old place in its group, so later jobs of the group wait for it.')
  if (entry.isCall) sentences.push('A caller that has had its reply gets no other.')
  return sentences.join(' ')
}

/** Whether the node has had one ACL since before this version. That saves a search of the logs for the version's ACL. */
function hasSameAcl({ accessControl }: ConsoleDeps, { path, zxid }: VersionLocation): boolean {
  const { tree } = accessControl.database()
  const node = tree.findPath(path)
  return node !== 0 && tree.nodes.getInt(node, NodeField.AVERSION) === 0 && tree.nodes.getNumber(node, NodeField.CZXID) < zxid
}

/** Warns if the operator can write the data under an ACL that has, or may have, gained readers since this version. */
function newReadersWarning(deps: ConsoleDeps, call: ApiCall, location: VersionLocation, { shape }: NodeVersion): string | null {
  const { tree, acls } = deps.accessControl.database()
  const node = tree.findPath(location.path)
  if (node === 0)
    return shape?.isOverwritten === true && hasNewReaders(shape.acl, shape.lastAcl ?? []) ? `The last ACL ${NEW_READERS}` : null
  const acl = acls.list(tree.nodes.getInt(node, NodeField.ACL_ID))
  const mayWrite = !hasSameAcl(deps, location) && treeReaderFor(deps, readOnlyCallOf(call)).access.isGranted(acl, Perm.write)
  return mayWrite && hasNewReaders(shape?.acl ?? [], acl) ? `The present ACL ${NEW_READERS}` : null
}

function wouldInherit({ config }: ConsoleDeps, path: string, { acl }: NodeShape): boolean {
  return isOpenAcl(acl) && new AclInheritancePaths(config.inheritingPaths).coversPath(path)
}

/** Warns if `acl.inherit` will restrict a node that had an open ACL. */
function warningOf(deps: ConsoleDeps, call: ApiCall, path: string, shape: NodeShape): Pick<RestorationReply, 'warning'> {
  const { tree, acls } = deps.accessControl.database()
  const parent = tree.findPath(parentPath(path))
  if (parent === 0 || !wouldInherit(deps, path, shape)) return {}
  const { access } = treeReaderFor(deps, readOnlyCallOf(call))
  if (access.isGranted(acls.list(tree.nodes.getInt(parent, NodeField.ACL_ID)), Perm.admin)) return {}
  return {
    warning: `The node was open, but stays closed. It inherits the ACL of ${parentPath(path)} (acl.inherit), because you lack the permission admin there.`,
  }
}

function locationOf({ query }: ApiCall): VersionLocation {
  return {
    path: pathParameter(query),
    zxid: requiredIntegerParameter(query, 'zxid'),
    part: requiredIntegerParameter(query, 'part'),
  }
}

async function readVersion(
  deps: ConsoleDeps,
  members: MemberQueryClient,
  call: ApiCall,
  location: VersionLocation,
  needsShape: boolean,
): Promise<NodeVersion> {
  const { version } = await queryEnsembleHistory(deps, members, { ask: 'version', ...location, needsShape }, call)
  if (version !== null) return version
  throw new Refused('no such node', `The history has no version ${hexText(location.zxid)} of ${location.path} that you may read.`)
}

/** Returns null if the node does not exist but its parent does. Throws `Refused` if the parent is missing too. */
function presentNode(deps: ConsoleDeps, call: ApiCall, path: string): NodeReply | null {
  const tree = treeReaderFor(deps, readOnlyCallOf(call))
  requireLogin(tree.access)
  if (tree.find(path) !== 0) return tree.node(path, requireReadableNode(tree, path), Number.POSITIVE_INFINITY)
  if (tree.find(parentPath(path)) === 0)
    throw new Refused(
      'conflict',
      `${parentPath(path)} is gone, too. Restore it first, or the whole subtree with: tskeeper revert`,
    )
  return null
}

/** The kind and ACL for recreating a node. Uses its last ACL: an earlier one could expose the node or revive an old password. */
function restorableShape({ shape }: NodeVersion, path: string): NodeShape {
  if (shape === null || shape.lastAcl === null)
    throw new Refused('conflict', `The history no longer has the ACL of ${path}. Create it as a new child.`)
  // An ephemeral node would be restored as a persistent one. If it was a lock, that lock would never be released.
  if (shape.kind === 'ephemeral') throw new Refused('conflict', `${path} was ephemeral: only its client can create it again.`)
  return { ...shape, acl: withoutTemporaryEntries(shape.lastAcl ?? shape.acl) }
}
