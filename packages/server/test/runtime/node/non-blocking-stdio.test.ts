import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { until } from '../../../../../tests/support/waiting.ts'
import { WatchedFiles } from '../../../../../tests/support/watched-files.ts'
import { NonBlockingStdio } from '../../../src/runtime/node/non-blocking-stdio.ts'

describe.runIf(process.platform !== 'win32').each(['during', 'after'])('%s startup', (phase) => {
  let directory = ''
  let output: NonBlockingStdio
  let files: WatchedFiles

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'tskeeper-output-'))
    output = new NonBlockingStdio(openSync(join(directory, 'out'), 'a'))
    if (phase === 'after') output.goToBackground()
    files = new WatchedFiles(directory)
  })

  afterEach(() => {
    files[Symbol.dispose]()
    closeSync(output.descriptor)
    rmSync(directory, { recursive: true })
  })

  /** Writes the lines, and returns the file once a final dot is in it. */
  async function written(...lines: string[]): Promise<string> {
    const text = (): string => readFileSync(join(directory, 'out'), 'utf8')
    for (const line of [...lines, '.']) output.write(line)
    await until(() => text().endsWith('.'))
    return text()
  }

  test('short writes lose nothing', async () => {
    files.bytesMax = 2
    expect(await written('first\n', 'sécond\n')).toBe('first\nsécond\n.')
  })

  test('a full pipe delays lines, but loses none', async () => {
    files.fail('write', 'EAGAIN')
    expect(await written('first\n', 'second\n')).toBe('first\nsecond\n.')
  })

  test('lines that a full disk has lost are counted once it works again', async () => {
    const lost: number[] = []
    output.onLost = (count) => lost.push(count)
    files.fail('write', 'ENOSPC')
    expect(await written('first\n', 'second\n')).toBe('second\n.')
    await until(() => lost.length > 0)
    expect(lost).toEqual([1])
  })
})
