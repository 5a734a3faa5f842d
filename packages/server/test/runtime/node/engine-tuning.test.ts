import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { expect, onTestFinished, test, vi } from 'vitest'
import { defaultIoThreadCount, permissionModelProblem } from '../../../src/runtime/node/engine-tuning.ts'

const PROCESSOR_COUNTS = [1, 2, 3, 4, 7, 8, 64]

test('a server without TLS clients has no I/O threads by default', () => {
  expect(PROCESSOR_COUNTS.map((count) => defaultIoThreadCount(false, count))).toEqual([0, 0, 0, 0, 0, 0, 0])
})

test('a server with TLS clients and more than two processors uses half of them for I/O threads, at most four', () => {
  expect(PROCESSOR_COUNTS.map((count) => defaultIoThreadCount(true, count))).toEqual([0, 0, 1, 2, 3, 4, 4])
})

test("Node's permission model is an obstacle only if it forbids syncs", () => {
  const sync = vi.spyOn(fs, 'fdatasyncSync').mockImplementationOnce(() => {
    throw new Error('ERR_ACCESS_DENIED')
  })
  sync.mockImplementation(() => {})
  syncBuiltinESMExports()
  Reflect.set(process, 'permission', {})
  onTestFinished(() => {
    Reflect.deleteProperty(process, 'permission')
    sync.mockRestore()
    syncBuiltinESMExports()
  })
  expect([permissionModelProblem(), permissionModelProblem()]).toEqual([expect.stringContaining('forbids to sync files'), null])
})
