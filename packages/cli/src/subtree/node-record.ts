// The representation of a node in `cp`, `mv`, `export`, `import` and `diff`.

import { type OperationOptions, type Stat, ZooKeeper } from '@tskeeper/client'
import { exportLine } from '@tskeeper/history/export-line'
import {
  type Acl,
  baseName,
  counterAfterName,
  hasMaskedPasswordHash,
  OPEN_ACL,
  parseAcl,
  parsePerms,
  SEQUENCE_MAX,
  TTL_MS_MAX,
  validatePath,
  withoutTemporaryEntries,
} from '@tskeeper/protocol'
import { isMisspelling } from '@tskeeper/protocol/basics'
import { ShellError } from '../command/shell-error.ts'
import { dataFromJson, isBase64 } from '../text/json-values.ts'
import type { CreateModeOptions } from './change-plan.ts'
import {
  CLICKHOUSE_KEEPER_PATH,
  CLICKHOUSE_KEEPER_WARNING,
  detectClickHouseKeeperNodes,
  isClickHouseKeeperSession,
} from './clickhouse-keeper.ts'
import { type LiveNode, readNodes } from './read-nodes.ts'
import type { ReadOnlyTreeClient } from './read-only-tree-client.ts'
import { COUNTER_INCREMENTS_MAX, sequenceCounterOf } from './sequence-counters.ts'
import { ignoreErrorCodes } from './tree-walk.ts'

/** A Stat does not reveal containers and TTL nodes, so those count as persistent. */
export type NodeKind = 'persistent' | 'ephemeral'

/** The parts of a node that can be copied. */
export interface NodeRecord {
  /** Relative to the root of the subtree, which is `/`. */
  readonly path: string
  /** Servers distinguish null data from empty data. */
  readonly data: Uint8Array | null
  readonly kind: NodeKind
  /** Set for a container or TTL node that must stay one. */
  readonly mode?: CreateModeOptions
  /** Null if the ACL was not requested. */
  readonly acl: readonly Acl[] | null
  /** The number of the next sequential child. Null if the names of the children imply it, or if it is unknown. */
  readonly counter: number | null
  /** An unknown field in an imported line without `data`. It may be misnamed data, so `import -f` refuses to erase the node's data. */
  readonly doubtfulField?: string
}

/** A node read from a source, with its Stat at that time. */
export interface NodeRecordWithStat extends NodeRecord {
  readonly stat: Stat
}

/** The options for reading a subtree. */
export interface ReadSubtreeOptions {
  readonly operation: OperationOptions
  readonly hasAcl: boolean
  readonly hasCounters?: boolean
  /** Whether TTL nodes get their `mode`. Apache's servers do not tell. */
  readonly hasTtls?: boolean
  /** Called if the nodes' sequence counters are only estimates. */
  readonly warn?: (line: string) => void
  /**
   * Called for ACLs with masked password hashes. Without this callback they are an error, since a copy would lock out the owner.
   */
  readonly onHidden?: (path: string) => void
}

/** The server's own nodes, which are never copied. */
const SYSTEM_PATH = '/zookeeper'

export function nodeKindOfStat(stat: Pick<Stat, 'ephemeralOwner'>): NodeKind {
  return stat.ephemeralOwner === 0n ? 'persistent' : 'ephemeral'
}

/** Yields the subtree at `root`, parents first, without the server's own nodes. */
export async function* readSubtree(
  client: ReadOnlyTreeClient,
  root: string,
  options: ReadSubtreeOptions,
): AsyncGenerator<NodeRecordWithStat> {
  const { operation, hasAcl, hasCounters = false } = options
  // Below a chroot, `/zookeeper` and `/keeper` are ordinary application nodes, so they are not skipped.
  const hasChroot = client instanceof ZooKeeper && client.chroot !== ''
  const keeperNodes = hasChroot ? 'none' : await detectClickHouseKeeperNodes(client, operation)
  const isOwn = (path: string): boolean =>
    !hasChroot && (path === SYSTEM_PATH || (keeperNodes !== 'none' && path === CLICKHOUSE_KEEPER_PATH))
  if (hasCounters && keeperNodes === 'original') options.warn?.(CLICKHOUSE_KEEPER_WARNING)
  const hasTtls = options.hasTtls === true && (await mayAskForTtls(client, operation))
  for await (const { path, data, acl, stat, children, ttlMs } of readNodes(client, root, { operation, hasAcl, hasTtls }, isOwn)) {
    const masked = acl.find(hasMaskedPasswordHash)
    if (masked !== undefined && options.onHidden === undefined) throw hiddenList(path, masked)
    if (masked !== undefined) options.onHidden?.(path)
    const implied = impliedCounter(children)
    const counter = Math.max(sequenceCounterOf(stat), keeperNodes === 'original' ? implied : 0)
    const record = {
      path: relativePath(root, path),
      data,
      kind: nodeKindOfStat(stat),
      acl: hasAcl ? openIfEmpty(withoutTemporaryEntries(acl)) : null,
      // Record a high counter even if the names imply it, because an import does not trust large numbers in names.
      counter: !hasCounters || (counter === implied && counter <= COUNTER_INCREMENTS_MAX) ? null : counter,
      stat,
    }
    yield ttlMs === null ? record : { ...record, ...ttlMode(ttlMs) }
  }
}

/** False for ClickHouse Keeper, which would take the bytes that the question adds to a request for the start of the next one. */
export async function mayAskForTtls(client: ReadOnlyTreeClient, operation: OperationOptions): Promise<boolean> {
  if (client instanceof ZooKeeper && client.chroot !== '') return !isClickHouseKeeperSession(client.sessionId)
  return (await detectClickHouseKeeperNodes(client, operation)) !== 'original'
}

/** Reads the subtree at `root` into a map by path, parents first. The map is empty if the root does not exist. */
export async function readLiveSubtree(
  client: ReadOnlyTreeClient,
  root: string,
  operation: OperationOptions,
  isOmitted: (path: string) => boolean = () => false,
): Promise<Map<string, LiveNode>> {
  const nodes = new Map<string, LiveNode>()
  try {
    for await (const node of readNodes(
      client,
      root,
      { operation, hasAcl: true },
      (path) => path === SYSTEM_PATH || isOmitted(path),
    ))
      nodes.set(node.path, node)
  } catch (error) {
    ignoreErrorCodes('NO_NODE')(error)
  }
  return nodes
}

function ttlMode(ttlMs: number | null): Pick<NodeRecord, 'mode'> {
  return ttlMs === null ? {} : { mode: { mode: 'ttl', ttlMs } }
}

/** The lowest sequence counter that a node can have, assuming that its children with numeric suffixes are sequential nodes. */
function impliedCounter(children: readonly string[]): number {
  return children.reduce((counter, path) => Math.max(counter, counterAfterName(baseName(path))), children.length)
}

/** A larger number in a node name is more likely an account or phone number than a sequence number. */
const LIKELY_COUNTER_MAX = 100_000_000

/** Estimates a missing sequence counter from child names. A very high suffix counts only if a sibling has the preceding number. */
export function guessSequenceCounter(children: readonly string[]): number {
  const counters = new Set(children.map((path) => counterAfterName(baseName(path))))
  const likely = [...counters].filter((counter) => counter <= LIKELY_COUNTER_MAX || counters.has(counter - 1))
  return likely.reduce((highest, counter) => Math.max(highest, counter), children.length)
}

/** Collects `readSubtree` into a map by relative path. */
export async function collectSubtree(
  client: ReadOnlyTreeClient,
  root: string,
  options: ReadSubtreeOptions,
): Promise<Map<string, NodeRecordWithStat>> {
  const nodes = new Map<string, NodeRecordWithStat>()
  for await (const node of readSubtree(client, root, options)) nodes.set(node.path, node)
  return nodes
}

function hiddenList(path: string, { scheme, id }: Acl): ShellError {
  const message =
    `Insufficient permission : ${path}\nIts access control list shows ${scheme}:${id}, not the hash of the password. ` +
    'Reading the hash requires the admin permission: log in as a user who has it, or as the super user. ' +
    "With -noacl, the copy gets no ACLs, so everybody may read and change it unless it inherits its new parent's"
  return new ShellError(message, { code: 'NO_AUTH', path })
}

/** Converts a relative path to an absolute path under `root`. */
export function absolutePathUnder(root: string, path: string): string {
  if (path === '/') return root
  return root === '/' ? path : root + path
}

function relativePath(root: string, path: string): string {
  if (path === root) return '/'
  return root === '/' ? path : path.slice(root.length)
}

/** One line of an export. */
export function recordLine({ path, data, kind, mode, acl, counter }: NodeRecord): string {
  const ttlMs = mode?.mode === 'ttl' ? mode.ttlMs : null
  return exportLine({ path, data, isEphemeral: kind === 'ephemeral', ttlMs, acl, counter })
}

/** Parses a line of an export. Throws a `ShellError` if it is invalid. `onIgnored` gets the names of unknown fields. */
export function recordFromJson(line: string, onIgnored: (field: string) => void = () => undefined): NodeRecord {
  let value: unknown
  try {
    value = JSON.parse(line)
  } catch {
    // The message omits the line, because a file given by mistake may contain passwords.
    throw new ShellError('not a JSON object. Each line must be one, such as {"path":"/a","data":"text"}', { code: 'BAD_EXPORT' })
  }
  const fields = new Map(value !== null && typeof value === 'object' ? Object.entries(value) : [])
  if (fields.has('error') && !fields.has('path'))
    throw new ShellError('the export has failed here, so it is incomplete', { code: 'BAD_EXPORT' })
  if (!Array.isArray(value)) checkUnknownFields(fields, onIgnored)
  const path: unknown = fields.get('path')
  if (typeof path !== 'string' || !path.startsWith('/')) throw badField('path', 'text that begins with /', path)
  const problem = validatePath(path)
  if (problem !== null) throw new ShellError(problem, { code: 'BAD_EXPORT' })
  const data: unknown = fields.get('data') ?? null
  if (data !== null && typeof data !== 'string') throw badField('data', 'text or null', data)
  const encoding: unknown = fields.get('encoding') ?? 'utf8'
  if (encoding !== 'utf8' && encoding !== 'base64') throw badField('encoding', 'utf8 or base64', encoding)
  const kind: unknown = fields.get('kind') ?? 'persistent'
  if (kind !== 'persistent' && kind !== 'ephemeral') throw badField('kind', 'persistent or ephemeral', kind)
  const counter: unknown = fields.get('counter') ?? null
  if (counter !== null && !(typeof counter === 'number' && Number.isInteger(counter) && counter >= 0 && counter <= SEQUENCE_MAX))
    throw badField('counter', `a whole number from 0 to ${SEQUENCE_MAX}`, counter)
  const ttlMs: unknown = fields.get('ttlMs') ?? null
  if (ttlMs !== null && !(typeof ttlMs === 'number' && Number.isInteger(ttlMs) && ttlMs >= 1 && ttlMs <= TTL_MS_MAX))
    throw badField('ttlMs', `a whole number of milliseconds from 1 to ${TTL_MS_MAX}`, ttlMs)
  if (ttlMs !== null && kind === 'ephemeral') throw badField('kind', 'persistent for a node with ttlMs', kind)
  const record = {
    path,
    data: dataFromField(data, encoding),
    kind,
    ...ttlMode(ttlMs),
    acl: readAclField(fields.get('acl')),
    counter,
  } as const
  const doubtfulField = data === null ? [...fields.keys()].find((name) => !isKnown(name)) : undefined
  return doubtfulField === undefined ? record : { ...record, doubtfulField }
}

const FIELDS = ['path', 'data', 'encoding', 'kind', 'ttlMs', 'acl', 'counter']

/** Also accepts the field `stat`, so that the output of `get --json` can be imported. */
function isKnown(name: string): boolean {
  return FIELDS.includes(name) || name === 'stat'
}

/** Other tools' names for the fields that must not be dropped. */
const OTHER_NAMES: Readonly<Record<string, readonly string[]>> = {
  data: ['value', 'val', 'content', 'text', 'body', 'payload', 'bytes', 'base64', 'b64', 'dataBase64', 'dataB64'],
  encoding: ['dataEncoding', 'isBase64'],
  acl: ['permissions', 'perms', 'access', 'aclList'],
}

/** Throws if ignoring an unknown field would drop a node's data, its ACL or its children, or make an ephemeral node persistent. */
function checkUnknownFields(fields: ReadonlyMap<string, unknown>, onIgnored: (field: string) => void): void {
  for (const [name, value] of fields) {
    if (isKnown(name)) continue
    const meant = meantField(name, value)
    const hasNodes = Array.isArray(value) && /^(?:children|nodes)$/i.test(name) && value.some((item) => item instanceof Object)
    if (hasNodes || (meant !== null && (fields.get(meant) ?? null) === null)) {
      const advice = hasNodes ? 'Write each node in a line of its own.' : `Did you mean ${meant}?`
      const message = `there is no field ${JSON.stringify(name.slice(0, 40))}. ${advice} The fields are ${FIELDS.join(', ')}`
      throw new ShellError(message, { code: 'BAD_EXPORT' })
    }
    onIgnored(name)
  }
}

/** The known field that an unknown field name probably means. Null if there is none, or if ignoring the value is harmless. */
function meantField(name: string, value: unknown): string | null {
  if (value === null || value === '' || value === false) return null
  const isLike = (other: string): boolean => isMisspelling(name, other)
  if (
    isLike('ephemeral')
      ? value === true
      : ['kind', 'mode', 'type', 'createMode'].some(isLike) && typeof value === 'string' && /ephemeral/i.test(value)
  )
    return 'kind'
  if (isLike('ephemeralOwner') && value !== 0 && value !== '0' && value !== '0x0') return 'kind'
  if (value === true && isLike('base64')) return 'encoding'
  return Object.entries(OTHER_NAMES).find(([field, others]) => [field, ...others].some(isLike))?.[0] ?? null
}

function dataFromField(data: string | null, encoding: 'utf8' | 'base64'): Uint8Array | null {
  if (data !== null && encoding === 'base64' && !isBase64(data)) throw badField('data', 'base64 as encoding says', data)
  // JSON can contain lone surrogates, which UTF-8 cannot encode.
  if (data !== null && /\p{Surrogate}/u.test(data)) throw badField('data', 'text that UTF-8 can hold', data)
  return dataFromJson(data, encoding)
}

function readAclField(value: unknown): readonly Acl[] | null {
  if (value === undefined || value === null) return null
  if (!Array.isArray(value)) throw badField('acl', 'a list', value)
  if (value.length === 0) throw badField('acl', 'a list with an entry, such as ["world:anyone:r"]', value)
  return value.map((item: unknown) => {
    const entry = typeof item === 'string' ? parseAcl(item) : null
    const hasUnknownLetters =
      typeof item === 'string' && parsePerms(item.slice(item.lastIndexOf(':') + 1)).unknownLetters.length > 0
    if (entry === null || hasUnknownLetters) throw badField('acl', 'scheme:id:perms', item)
    if (hasMaskedPasswordHash(entry))
      throw badField('acl', 'the entry with the hash of the password, which only administrators of the node see', item)
    return entry
  })
}

/**
 * Replaces an empty ACL, which servers reject, with the open ACL. The two are equivalent: everyone may access a node with an
 * empty ACL.
 */
function openIfEmpty(list: readonly Acl[]): readonly Acl[] {
  return list.length === 0 ? OPEN_ACL : list
}

function badField(name: string, wanted: string, found: unknown): ShellError {
  // Show only the first level, because JSON.parse accepts deeper nesting than JSON.stringify does.
  const shallow = (_key: string, value: unknown): unknown => (value !== found && value instanceof Object ? '...' : value)
  const text = JSON.stringify(found, shallow) ?? 'missing'
  return new ShellError(`${name} must be ${wanted}, not ${text.length > 80 ? `${text.slice(0, 80)}...` : text}`, {
    code: 'BAD_EXPORT',
  })
}
