import { expect, onTestFinished, test, vi } from 'vitest'
import { nodeRuntime } from '../../../src/runtime/node/node-runtime.ts'

test('secrets differ each time, and do not come from Math.random', () => {
  const predictable = vi.spyOn(Math, 'random').mockReturnValue(0.5)
  onTestFinished(() => predictable.mockRestore())
  const secrets = [1, 2, 3].map(() => Buffer.from(nodeRuntime().random.secretBytes(16)).toString('hex'))
  expect([new Set(secrets).size, secrets.map(({ length }) => length)]).toEqual([3, [32, 32, 32]])
})
