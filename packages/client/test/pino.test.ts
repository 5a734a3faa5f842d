import { expect, test, vi } from 'vitest'
import { fromPino, silentLogger } from '../src/index.ts'
import { clientLogger } from '../src/warning-logger.ts'

test("the adapter passes the fields first and the error as err, to the logger's current method", () => {
  const pino = { error: vi.fn() }
  const logger = fromPino(pino)
  pino.error = vi.fn()
  const error = new Error('why')
  logger.error('failed', { error, path: '/a' })
  logger.error('bare')
  logger.debug('a missing level')
  expect(pino.error.mock.calls).toStrictEqual([
    [{ err: error, path: '/a' }, 'failed'],
    [{}, 'bare'],
  ])
  expect(pino.error.mock.contexts[0]).toBe(pino)
})

test("the adapter refuses pino's factory in place of a logger", () => {
  expect(() => fromPino((() => silentLogger) as never)).toThrow(/fromPino.*logger/)
})

test('pino without the adapter gets one warning that names it', () => {
  const pino = { ...silentLogger, warn: vi.fn(), [Symbol.for('pino.serializers')]: {} }
  for (const logger of [pino, pino, fromPino({ warn: pino.warn })]) clientLogger(logger, {})
  expect(pino.warn.mock.calls).toEqual([[expect.stringContaining('fromPino')]])
})
