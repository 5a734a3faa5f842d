// Says which writes can change the result of which reads. A read that is sent again runs after the writes that followed it, so it may
// only be repeated if it shares no key with them. A key names one aspect of the node at a server path.

import { CreateMode, Op, parentPath } from '@tskeeper/protocol'
import type { AnyRequest } from '../connection/request.ts'
import type { MultiOp, MultiReadOp } from '../operations/multi-operations.ts'
import { type CreateBody, isEphemeral } from '../operations/write-operations.ts'

/** The part of a request that determines its keys. */
export interface RequestTarget {
  readonly operation: Pick<AnyRequest['operation'], 'op' | 'watchKind'>
  readonly serverPath: string
  readonly body?: unknown
}

/** Whether the node exists, and its ACL. */
const NODE = 'node '
/** The same for any node whose name is this path and a sequence number. */
const SEQUENCE = 'sequence '
const DATA = 'data '
const CHILDREN = 'children '
/** Which nodes exist below this one, at any depth. */
const DESCENDANTS = 'descendants '
const DATA_BELOW = 'data-below '
/** The session's ephemeral nodes. A delete does not say whose node it removes, so every delete counts. */
const EPHEMERALS = 'ephemerals'

const SEQUENCE_NUMBER = /\d{10}$/
/** The node in which servers count the usage of a quota. */
const QUOTA_USAGE = /^\/zookeeper\/quota(\/.+)\/zookeeper_stats$/

/** The keys on which the result of a read depends, or the events of the watch that it sets. */
export function dependenciesOf({ operation, serverPath, body }: RequestTarget): string[] {
  if (operation.op === Op.multiRead) return (body as readonly MultiReadOp[]).flatMap((read) => readKeys(read.op, read.serverPath))
  return operation.watchKind === 'persistent-recursive' ? subtreeKeys(serverPath) : readKeys(operation.op, serverPath)
}

function readKeys(op: number, path: string): string[] {
  switch (op) {
    case Op.sync:
    case Op.whoAmI:
    case Op.multi:
      return []
    case Op.getEphemerals:
      return [EPHEMERALS]
    case Op.getChildren:
      return [...nodeKeys(path), CHILDREN + path]
    case Op.getAllChildrenNumber:
      return [...nodeKeys(path), DESCENDANTS + path]
    default: {
      // The other reads return a Stat, which also counts the children.
      const limited = QUOTA_USAGE.exec(path)?.[1]
      return [...nodeKeys(path), DATA + path, CHILDREN + path, ...(limited === undefined ? [] : subtreeKeys(limited))]
    }
  }
}

function nodeKeys(path: string): string[] {
  return SEQUENCE_NUMBER.test(path) ? [NODE + path, SEQUENCE + path.replace(SEQUENCE_NUMBER, '')] : [NODE + path]
}

function subtreeKeys(path: string): string[] {
  return [...nodeKeys(path), DATA + path, DESCENDANTS + path, DATA_BELOW + path]
}

/** The keys that a write changes if it succeeds. */
export function effectsOf({ operation, serverPath, body }: RequestTarget): string[] {
  if (operation.op !== Op.multi) return writeKeys(operation.op, serverPath, body)
  return (body as readonly MultiOp[]).flatMap((part) =>
    writeKeys(part.op, part.serverPath, 'create' in part ? part.create : null),
  )
}

function writeKeys(op: number, path: string, body: unknown): string[] {
  switch (op) {
    case Op.setData:
    case Op.reconfig:
      return [DATA + path, ...ancestorKeys(DATA_BELOW, path)]
    case Op.setACL:
      return [NODE + path]
    case Op.delete:
      return [NODE + path, EPHEMERALS, ...membershipKeys(path)]
    case Op.create:
    case Op.create2:
    case Op.createContainer:
    case Op.createTTL: {
      const create = body as CreateBody
      const own = (isSequential(create) ? SEQUENCE : NODE) + path
      return [own, ...(isEphemeral(create) ? [EPHEMERALS] : []), ...membershipKeys(path)]
    }
    default:
      return []
  }
}

/** What the creation or deletion of a node changes for its ancestors. */
function membershipKeys(path: string): string[] {
  return [CHILDREN + parentPath(path), ...ancestorKeys(DESCENDANTS, path)]
}

function ancestorKeys(aspect: string, path: string): string[] {
  const keys = [`${aspect}/`]
  for (let end = path.indexOf('/', 1); end > 0; end = path.indexOf('/', end + 1)) keys.push(aspect + path.slice(0, end))
  return keys
}

function isSequential({ flags }: CreateBody): boolean {
  const { persistentSequential, ephemeralSequential, persistentSequentialWithTtl } = CreateMode
  return flags === persistentSequential || flags === ephemeralSequential || flags === persistentSequentialWithTtl
}
