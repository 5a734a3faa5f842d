// Corrupts the files of a data directory, as a failing disk or a careless operator does.

import { SeededRandom } from '@tskeeper/core'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { SNAPSHOT_AND_LOG_DIRECTORIES } from '../invariants/durable-log.ts'
import type { Fault, FileCorruption } from '../scenario/scenario.ts'

const BLOCK_BYTES = 512

const FILES: Readonly<Record<FileCorruption['files'], RegExp>> = {
  logs: /\/log\.[0-9a-f]+$/,
  snapshots: /\/snapshot\.[0-9a-f]+$/,
  records: /\/diskRecord$/,
  epochs: /\/(accepted|current)Epoch$/,
  markers: /\/(memberId|historyId|earlierHistory|tskeeper\.(logs|data|alive))$/,
  'log-volume': /^\/logs\//,
}

export type CorruptionFault = Extract<Fault, { readonly kind: 'damage' | 'lost-logs' | 'deleted-files' }>

export function corruptionsOf(fault: CorruptionFault): readonly FileCorruption[] {
  if (fault.kind === 'damage') return fault.harms
  const deleted = (files: FileCorruption['files']): FileCorruption => ({ files, way: 'deleted', areAll: true, choice: 0 })
  if (fault.kind === 'lost-logs') return [deleted('log-volume')]
  return fault.areSnapshotsKept ? [deleted('logs')] : [deleted('logs'), deleted('snapshots')]
}

/** Calls `onCorrupted` with each changed file and its former content. */
export function corruptFiles(
  disk: MemoryDisk,
  corruption: FileCorruption,
  onCorrupted: (path: string, before: Uint8Array) => void,
): void {
  const random = new SeededRandom(corruption.choice)
  const view = disk.clone()
  const paths = SNAPSHOT_AND_LOG_DIRECTORIES.filter((directory) => view.exists(directory))
    .flatMap((directory) => view.list(directory).map((name) => `${directory}/${name}`))
    .filter((path) => FILES[corruption.files].test(path))
    .sort()
  if (paths.length === 0) return
  // Pick the newest file more often, because it matters most.
  for (const path of corruption.areAll ? paths : [random.pick(random.isLikely(0.3) ? paths.slice(-1) : paths)]) {
    const before = view.readFile(path)
    const after = corrupted(before, corruption.way, random)
    if (after !== null && Buffer.compare(before, after) === 0) continue
    disk.damage(path, after)
    onCorrupted(path, before)
  }
}

function corrupted(before: Uint8Array, kind: FileCorruption['way'], random: SeededRandom): Uint8Array | null {
  // Choose an offset up to the last nonzero byte, because most of a log is preallocated zeros.
  const at = random.below(before.findLastIndex((byte) => byte !== 0) + 1 || 1)
  const block = at - (at % BLOCK_BYTES)
  switch (kind) {
    case 'deleted':
      return null
    case 'emptied':
      return new Uint8Array(0)
    case 'cut':
      return before.slice(0, at)
    case 'flipped':
      return before.map((byte, index) => (index === at ? byte ^ (1 << random.below(8)) : byte))
    case 'zeroed':
      return before.slice().fill(0, block, block + BLOCK_BYTES)
  }
}
