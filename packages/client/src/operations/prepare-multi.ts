import { CHECK_STAT, EXPECTED_STAT, type ExpectedStat, Op } from '@tskeeper/protocol'
import {
  aclOrDefault,
  checkCreatePath,
  checkPath,
  createFlagsAndTtl,
  dataBytes,
  isSequentialCreateMode,
} from '../argument-values.ts'
import type { Chroot } from '../chroot.ts'
import type { ReadOperation, TransactionOperation } from '../options.ts'
import type { MultiOp, MultiReadOp } from './multi-operations.ts'

/** Checks the operations of a transaction. Throws `BAD_ARGUMENTS` for the first invalid one. */
export function prepareMultiOps(operations: readonly TransactionOperation[], chroot: Chroot): MultiOp[] {
  return operations.map((operation) => planMultiOp(operation, chroot))
}

/** Checks the operations of a multiRead. */
export function prepareMultiReadOps(operations: readonly ReadOperation[], chroot: Chroot): MultiReadOp[] {
  return operations.map(({ type, path }) => {
    checkPath(path)
    return { path, serverPath: chroot.toServer(path), op: type === 'get' ? Op.getData : Op.getChildren }
  })
}

function planMultiOp(operation: TransactionOperation, chroot: Chroot): MultiOp {
  if (operation.type !== 'create') checkPath(operation.path)
  return prepareMultiOpWithValidPath(operation, chroot)
}

/** Checks only a create. */
export function prepareMultiOpWithValidPath(operation: TransactionOperation, chroot: Chroot): MultiOp {
  const { path } = operation
  if (operation.type === 'create') return planCreateOp(operation, chroot)
  const serverPath = chroot.toServer(path)
  switch (operation.type) {
    case 'set':
      return { path, serverPath, op: Op.setData, data: dataBytes(operation.data), version: operation.version ?? -1 }
    case 'delete':
      return { path, serverPath, op: Op.delete, version: operation.version ?? -1 }
    case 'check': {
      const { version, [EXPECTED_STAT]: stat }: { readonly version: number; readonly [EXPECTED_STAT]?: ExpectedStat } = operation
      return stat === undefined
        ? { path, serverPath, op: Op.check, version }
        : { path, serverPath, op: CHECK_STAT, version, stat }
    }
  }
}

function planCreateOp(operation: Extract<TransactionOperation, { type: 'create' }>, chroot: Chroot): MultiOp {
  const { path, data = '', mode = 'persistent', ttlMs, acl } = operation
  const kind = createFlagsAndTtl(path, mode, ttlMs)
  checkCreatePath(path, isSequentialCreateMode(mode))
  // Not create2: in a multi, servers up to 3.8 answer it like create, without a Stat.
  const op = kind.ttlMs !== null ? Op.createTTL : mode === 'container' ? Op.createContainer : Op.create
  const create = { data: dataBytes(data), acl: aclOrDefault(path, acl), ...kind }
  return { path, serverPath: chroot.toServer(path), op, create }
}
