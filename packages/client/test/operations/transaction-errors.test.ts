import { ErrorCode, Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { errorFromWire } from '../../src/errors.ts'
import { type MultiOp, transactionError } from '../../src/operations/multi-operations.ts'

const PATH = '/results/17'

test.each([
  ['create', Op.create, ErrorCode.NO_NODE, 'its parent /results is missing'],
  ['create', Op.createContainer, ErrorCode.NO_NODE, 'its parent /results is missing'],
  ['create', Op.createTTL, ErrorCode.UNIMPLEMENTED, 'extendedTypesEnabled=true'],
  ['create', Op.create, ErrorCode.NO_AUTH, 'it needs the permission create on /results'],
  ['delete', Op.delete, ErrorCode.NO_AUTH, 'it needs the permission delete on /results'],
  ['setData', Op.setData, ErrorCode.NO_AUTH, 'it needs the permission write on /results/17'],
])('a refused %s (%i, %i) has the same hint alone and in a transaction: %s', (name, op, code, hint) => {
  const { message } = transactionError([code], [{ op, path: PATH } as MultiOp])
  expect(errorFromWire(code, name, PATH).message).toContain(hint)
  expect(message).toContain(hint)
  expect(message).not.toContain('withParents')
})
