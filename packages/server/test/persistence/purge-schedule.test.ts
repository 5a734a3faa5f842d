import { expect, test } from 'vitest'
import { VirtualServer } from '../requests/virtual-server.ts'

const MINUTE_MS = 60_000

test('old files are purged at the start and after each interval, which is in hours', async () => {
  const server = await VirtualServer.start({ 'autopurge.purgeInterval': 2 })
  const purges = (): number => server.logger.linesWith('Purge task completed').length
  server.settle()
  expect(purges()).toBe(1)
  server.advance(119 * MINUTE_MS)
  expect(purges()).toBe(1)
  server.advance(MINUTE_MS)
  expect(purges()).toBe(2)
  server.advance(240 * MINUTE_MS)
  expect(purges()).toBe(4)
  await server.stop()
})

test('without an interval nothing is ever purged', async () => {
  const server = await VirtualServer.start({ 'autopurge.purgeInterval': 0 })
  server.advance(48 * 60 * MINUTE_MS)
  expect(server.logger.linesWith('Purge task started')).toEqual([])
  expect(server.logger.linesWith('Purge task is not scheduled')).toHaveLength(1)
  await server.stop()
})
