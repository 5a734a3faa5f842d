import { freeBytesOf } from '@tskeeper/storage/disk/free-bytes'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test } from 'vitest'
import { DiskStallMonitor } from '../../src/persistence/disk-stall-monitor.ts'

function watched() {
  const pending: { operation: string; path: string; durationMs: number }[] = []
  const disk = Object.assign(new MemoryDisk(), { pending })
  const lines: string[] = []
  const note = (line: string) => void lines.push(line)
  let ring = () => {}
  const after = (_: number, callback: () => void) => {
    ring = callback
    return { cancel() {} }
  }
  const logger = { trace: note, debug: note, info: note, warn: note, error: note }
  new DiskStallMonitor({ disk, timers: { after, soon() {} } }, logger).start()
  const pass = (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      for (const operation of pending) operation.durationMs += 1000
      ring()
    }
  }
  return { disk, pending, lines, pass }
}

test('a hanging disk operation is logged after 5 s, then every 30 s, and when it completes', () => {
  const { pending, lines, pass } = watched()
  pending.push(
    { operation: 'sync', path: '/data/log.1', durationMs: 0 },
    { operation: 'sync', path: '/data/log.1', durationMs: 0 },
  )
  pass(40)
  pending.length = 0
  pass(2)
  expect(lines.map((line) => line.split('. See')[0])).toEqual([
    'The disk hangs: a sync of /data/log.1 has been pending for 5 s',
    'The disk hangs: a sync of /data/log.1 has been pending for 35 s',
    'The disk answers again: the sync of /data/log.1 has returned',
  ])
})

test('a pause of the process is not blamed on the disk', () => {
  const { pending, lines, pass } = watched()
  pending.push({ operation: 'sync', path: '/data/log.1', durationMs: 60_000 })
  pass(1)
  pending.length = 0
  pass(1)
  expect(lines).toEqual([])
})

test('free space is queried for every directory except the one that hangs', () => {
  const { disk, pending } = watched()
  for (const directory of ['/data', '/logs']) disk.makeDirectory(directory)
  pending.push({ operation: 'sync', path: '/logs/log.1', durationMs: 5000 })
  expect(freeBytesOf(disk, '/logs')).toBeNull()
  expect(freeBytesOf(disk, '/data')).toBeGreaterThan(0)
})
