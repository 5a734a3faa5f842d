import { unfinishedFileName } from '@tskeeper/storage/disk/file-names'
import { expect, test } from 'vitest'
import { DEFAULT_SCHEDULER_LIMITS } from '../../src/runtime/scheduler.ts'
import { createRequest, setDataRequest, VirtualServer } from '../requests/virtual-server.ts'

const SNAP_COUNT = 10
/** An interval between writes that is too short to count as a pause. */
const STEP_MS = 200
/** A snapshot begins when the tree has the entries of the previous log, and looks for them at this interval. */
const APPLY_WAIT_MS = 5

/** A server that has just finished a snapshot which took `snapshotMs`. */
async function serverAfterSnapshot(snapshotMs: number) {
  const server = await VirtualServer.start({ snapCount: SNAP_COUNT, forceSync: 'no' })
  const client = server.connect()
  client.send(createRequest(0, '/n'))
  server.settle()
  let xid = 0
  const write = (): void => {
    for (let i = 0; i < SNAP_COUNT; i++) client.send(setDataRequest(++xid, '/n'))
    server.settle()
  }
  const snapshotCount = (): number => server.disk.list('/data/version-2').filter((name) => name.startsWith('snapshot.')).length
  const before = snapshotCount()

  server.isDiskHeld = true
  write()
  server.advance(APPLY_WAIT_MS)
  server.advance(snapshotMs)
  expect(snapshotCount()).toBe(before)
  server.isDiskHeld = false
  server.settle()
  expect(snapshotCount()).toBe(before + 1)
  return { server, write, snapshotCount }
}

test.each([
  { snapshotMs: 100, restMs: 3000 },
  { snapshotMs: 5000, restMs: 10_000 },
])('after a snapshot of $snapshotMs ms none is begun for $restMs ms of steady writes', async ({ snapshotMs, restMs }) => {
  const { server, write, snapshotCount } = await serverAfterSnapshot(snapshotMs)
  const after = snapshotCount()
  for (let sinceMs = 0; sinceMs < restMs; sinceMs += STEP_MS) {
    write()
    expect(snapshotCount()).toBe(after)
    server.advance(STEP_MS)
  }
  write()
  server.advance(APPLY_WAIT_MS)
  expect(snapshotCount()).toBe(after + 1)
  await server.stop()
})

test('a due snapshot begins as soon as the writes pause', async () => {
  const { server, write, snapshotCount } = await serverAfterSnapshot(5000)
  const after = snapshotCount()
  write()
  server.advance(STEP_MS)
  write()
  server.advance(STEP_MS)
  expect(snapshotCount()).toBe(after)
  server.advance(2 * STEP_MS)
  server.settle()
  expect(snapshotCount()).toBe(after + 1)
  await server.stop()
})

test('a pause in the writes starts no snapshot unless one is due', async () => {
  const { server, snapshotCount } = await serverAfterSnapshot(5000)
  const after = snapshotCount()
  server.advance(20_000)
  expect(snapshotCount()).toBe(after)
  await server.stop()
})

test('a snapshot that nobody waits for sleeps between its slices', async () => {
  const limits = { ...DEFAULT_SCHEDULER_LIMITS, snapshotSliceBytes: 1 }
  const server = await VirtualServer.start({ snapCount: SNAP_COUNT, forceSync: 'no' }, 0, undefined, undefined, limits)
  const unfinished = (): string[] =>
    server.disk.list('/data/version-2').filter((name) => name.startsWith(unfinishedFileName('snapshot')))
  const client = server.connect()
  for (let xid = 1; xid <= SNAP_COUNT; xid++) client.send(createRequest(xid, `/n${xid}`))
  server.settle()
  server.advance(SNAP_COUNT / 2)
  server.settle()
  expect(unfinished()).toHaveLength(1)
  server.advance(100)
  server.settle()
  expect(unfinished()).toEqual([])
  await server.stop()
})
