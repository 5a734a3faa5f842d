import { linkSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { expect, onTestFinished, test } from 'vitest'
import { writeFileAtomically, writeSingleSectorFile } from '../../src/disk/atomic-file.ts'
import { runBlocking } from '../../src/disk/disk-job.ts'
import type { MemoryDisk } from '../../src/disk/memory-disk.ts'
import { NodeDisk } from '../../src/disk/node-disk.ts'
import { DIRECTORY, emptyDisk, putFile } from '../log/sample-log.ts'

const PATH = `${DIRECTORY}/currentEpoch`

function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text))
}

function textAt(disk: MemoryDisk): string | null {
  return disk.exists(PATH) ? Buffer.from(disk.readFile(PATH)).toString() : null
}

test('the new content is durable when the call returns', () => {
  const disk = emptyDisk()
  putFile(disk, PATH, bytesOf('old'))
  writeFileAtomically(disk, PATH, bytesOf('new'))
  disk.crash()
  expect(textAt(disk)).toBe('new')
  expect(disk.list(DIRECTORY)).toEqual(['currentEpoch'])
})

test('a power failure at any moment leaves the old content or the new', () => {
  for (const old of [null, 'old value']) {
    const disk = emptyDisk()
    if (old !== null) putFile(disk, PATH, bytesOf(old))
    const moments: MemoryDisk[] = []
    disk.onChange = () => moments.push(disk.clone())
    writeFileAtomically(disk, PATH, bytesOf('new value'))
    expect(moments.length).toBeGreaterThanOrEqual(5)
    for (const moment of moments) {
      for (let survivingNameChanges = 0; survivingNameChanges <= 3; survivingNameChanges++) {
        for (let survivingBytes = 0; survivingBytes <= 9; survivingBytes++) {
          const crashed = moment.clone()
          crashed.crash({ survivingNameChanges, survivingBytes })
          expect([old, 'new value']).toContain(textAt(crashed))
        }
      }
    }
  }
})

test.each(['open', 'write', 'sync', 'rename'] as const)(
  'when the %s fails, the old content remains and no temporary file is left',
  (operation) => {
    const disk = emptyDisk()
    putFile(disk, PATH, bytesOf('old'))
    disk.failNext({ operation, code: 'ENOSPC', partialBytes: 1 })
    expect(() => writeFileAtomically(disk, PATH, bytesOf('new'))).toThrow(/ENOSPC/)
    expect(textAt(disk)).toBe('old')
    expect(disk.list(DIRECTORY)).toEqual(['currentEpoch'])
  },
)

test.each([
  ['10', 1],
  ['9', 2],
  ['100', 2],
  [null, 2],
])('a sector that held %s is replaced with %i syncs, and no power failure mixes the two', (old, syncCount) => {
  const disk = emptyDisk()
  if (old !== null) putFile(disk, PATH, bytesOf(old))
  const moments: [string, MemoryDisk][] = []
  disk.onChange = (operation) => moments.push([operation, disk.clone()])
  runBlocking(writeSingleSectorFile(disk, PATH, bytesOf('21')))

  expect(moments.filter(([operation]) => /sync/.test(operation))).toHaveLength(syncCount)
  for (const [, moment] of moments) {
    for (let luck = 0; luck < 8; luck++) {
      const crashed = moment.clone()
      crashed.crash({ survivingNameChanges: luck >> 1, survives: () => luck % 2 === 0 })
      expect([old, '21']).toContain(textAt(crashed))
    }
  }
  disk.crash()
  expect(textAt(disk)).toBe('21')
})

test('a sector whose file is not writable is replaced by a rename', () => {
  const disk = emptyDisk()
  putFile(disk, PATH, bytesOf('1'))
  disk.failNext({ operation: 'open', code: 'EACCES' })
  runBlocking(writeSingleSectorFile(disk, PATH, bytesOf('2')))
  expect(textAt(disk)).toBe('2')
})

test('a backup of hard links keeps its sector', () => {
  const directory = mkdtempSync(`${tmpdir()}/tskeeper-sector-`)
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = `${directory}/epoch`
  const backup = `${directory}/backup`
  writeFileSync(path, '1')
  linkSync(path, backup)
  runBlocking(writeSingleSectorFile(new NodeDisk(), path, bytesOf('2')))
  expect([readFileSync(path, 'utf8'), readFileSync(backup, 'utf8')]).toEqual(['2', '1'])
})
