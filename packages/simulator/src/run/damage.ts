// Damages the files of a data directory, as a failing disk or a careless operator does.

import { SeededRandom } from '@tskeeper/core'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { DIRECTORIES } from '../invariants/durable-log.ts'
import type { Fault, Harm } from '../scenario/scenario.ts'

const BLOCK_BYTES = 512

const FILES: Readonly<Record<Harm['files'], RegExp>> = {
  logs: /\/log\.[0-9a-f]+$/,
  snapshots: /\/snapshot\.[0-9a-f]+$/,
  records: /\/diskRecord$/,
  epochs: /\/(accepted|current)Epoch$/,
  markers: /\/(memberId|historyId|earlierHistory|tskeeper\.(logs|data|alive))$/,
  'log-volume': /^\/logs\//,
}

export type Damage = Extract<Fault, { readonly kind: 'damage' | 'lost-logs' | 'deleted-files' }>

export function harmsOf(fault: Damage): readonly Harm[] {
  if (fault.kind === 'damage') return fault.harms
  const deleted = (files: Harm['files']): Harm => ({ files, way: 'deleted', areAll: true, choice: 0 })
  if (fault.kind === 'lost-logs') return [deleted('log-volume')]
  return fault.areSnapshotsKept ? [deleted('logs')] : [deleted('logs'), deleted('snapshots')]
}

/** Calls `onHarmed` with each changed file and its former content. */
export function inflict(disk: MemoryDisk, harm: Harm, onHarmed: (path: string, before: Uint8Array) => void): void {
  const random = new SeededRandom(harm.choice)
  const view = disk.clone()
  const paths = DIRECTORIES.filter((directory) => view.exists(directory))
    .flatMap((directory) => view.list(directory).map((name) => `${directory}/${name}`))
    .filter((path) => FILES[harm.files].test(path))
    .sort()
  if (paths.length === 0) return
  // The newest file matters most.
  for (const path of harm.areAll ? paths : [random.pick(random.isLikely(0.3) ? paths.slice(-1) : paths)]) {
    const before = view.readFile(path)
    const after = harmed(before, harm.way, random)
    if (after !== null && Buffer.compare(before, after) === 0) continue
    disk.damage(path, after)
    onHarmed(path, before)
  }
}

function harmed(before: Uint8Array, way: Harm['way'], random: SeededRandom): Uint8Array | null {
  // Most of a log is preallocated zeros.
  const at = random.below(before.findLastIndex((byte) => byte !== 0) + 1 || 1)
  const block = at - (at % BLOCK_BYTES)
  switch (way) {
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
