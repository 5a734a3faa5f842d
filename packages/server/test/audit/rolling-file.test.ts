import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test } from 'vitest'
import { ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { RollingFile } from '../../src/audit/rolling-file.ts'

const PATH = '/logs/some.log'

class Workbench {
  readonly disk = new MemoryDisk()
  readonly timers = new ManualTimers()
  readonly logger = new RecordingLogger()
  readonly file = this.open()

  /** Opens a file of at most twelve bytes, with two rotated files and a buffer of twenty characters. */
  open(): RollingFile {
    const { disk, timers, logger } = this
    return new RollingFile({
      path: PATH,
      lengthMax: 12,
      fullFilesMax: 2,
      gatheringMs: 10,
      waitingLengthMax: 20,
      disk,
      timers,
      logger,
    })
  }

  /** Completes all pending timers and writes. */
  settle(): void {
    for (let round = 0; round < 5; round++) {
      this.timers.run()
      this.disk.completeSyncs()
    }
  }

  append(...lines: readonly string[]): void {
    for (const line of lines) {
      this.file.append(line)
      this.settle()
    }
  }

  text(path = PATH): string | null {
    return this.disk.exists(path) ? new TextDecoder().decode(this.disk.readFile(path)) : null
  }
}

test('lines are buffered and written together', () => {
  const bench = new Workbench()
  bench.file.append('one\n')
  bench.file.append('two\n')
  expect(bench.text()).toBeNull()
  bench.settle()
  expect(bench.text()).toBe('one\ntwo\n')
})

test('an existing file is appended to', () => {
  const bench = new Workbench()
  bench.append('one\n')
  bench.file.close()
  const next = bench.open()
  next.append('two\n')
  bench.settle()
  expect(bench.text()).toBe('one\ntwo\n')
})

test('a full file is rotated, and the oldest one is deleted', () => {
  const bench = new Workbench()
  bench.append('first\n', 'second\n', 'third\n', 'fourth\n', 'fifth\n')
  expect([bench.text(), bench.text(`${PATH}.1`), bench.text(`${PATH}.2`)]).toEqual(['fifth\n', 'fourth\n', 'third\n'])
  expect(bench.disk.list('/logs')).toHaveLength(3)
})

test('lines that cannot be written are counted and reported once, and later lines are written', () => {
  const bench = new Workbench()
  bench.append('one\n')
  bench.disk.failNext({ operation: 'write', code: 'ENOSPC' })
  bench.disk.failNext({ operation: 'write', code: 'ENOSPC' })
  bench.append('two\n', 'three\n')
  expect(bench.logger.linesWith('are lost')).toHaveLength(1)
  expect(bench.logger.text('error')).toMatch(/^error Lines of \/logs\/some.log are lost.*ENOSPC/)
  bench.append('four\n')
  expect(bench.text()).toBe('one\nfour\n')
  expect(bench.logger.text('warn')).toBe('warn /logs/some.log is writable again; 2 lines were lost')
})

test('a partial line on a full disk is removed', () => {
  const bench = new Workbench()
  bench.append('one\n')
  bench.disk.failNext({ operation: 'write', code: 'ENOSPC', partialBytes: 2 })
  bench.append('two\n', 'four\n')
  expect(bench.text()).toBe('one\nfour\n')
})

test('if the directory cannot be created, only the lines are lost', () => {
  const bench = new Workbench()
  bench.disk.failNext({ operation: 'open', code: 'EACCES' })
  bench.append('one\n', 'two\n')
  expect(bench.text()).toBe('two\n')
})

test('a slow disk does not fill the memory', () => {
  const bench = new Workbench()
  bench.file.append('one\n')
  bench.timers.run()
  for (let count = 0; count < 10; count++) bench.file.append('line\n')
  expect(bench.logger.text('error')).toContain('the disk is too slow')
  bench.settle()
  expect(bench.text()).toBe('line\n'.repeat(4))
  expect(bench.logger.text('warn')).toContain('6 lines were lost')
})

test('closing the file writes both the lines in flight and the buffered ones', () => {
  const bench = new Workbench()
  bench.file.append('one\n')
  bench.timers.run()
  bench.file.append('two\n')
  bench.file.close()
  expect(bench.text()).toBe('one\ntwo\n')
  bench.settle()
  expect(bench.text()).toBe('one\ntwo\n')
})

test('a full buffer is written without waiting for the timer', () => {
  const { disk, timers, logger } = new Workbench()
  const limits = { lengthMax: 1e7, fullFilesMax: 2, gatheringMs: 10, waitingLengthMax: 1e6 }
  const file = new RollingFile({ path: PATH, ...limits, disk, timers, logger })
  for (let count = 0; count < 3000; count++) {
    file.append('\n'.padStart(1000, 'x'))
    disk.completeSyncs()
  }
  file.close()
  expect(disk.size(PATH)).toBe(3_000_000)
})

test('a stop after any call of a rotation loses no line and no file', () => {
  for (let callCount = 0; callCount < 14; callCount++) {
    const bench = new Workbench()
    bench.append('first line\n', 'second line\n')
    const calls: (() => void)[] = []
    bench.disk.scheduleCall = (call) => calls.push(call)
    bench.file.append('third\n')
    bench.timers.run()
    for (let count = 0; count < callCount; count++) calls.shift()?.()
    bench.file.append('last\n')
    let isClosed = false
    bench.file.close(() => {
      isClosed = true
    })
    // The process exits as soon as the file reports that it is closed.
    while (!isClosed && calls.length > 0) calls.shift()?.()
    expect(isClosed).toBe(true)

    expect(['.2', '.1', ''].map((suffix) => bench.text(PATH + suffix))).toEqual([
      'first line\n',
      'second line\n',
      'third\nlast\n',
    ])
  }
})
