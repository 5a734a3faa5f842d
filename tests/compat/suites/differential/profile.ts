/**
 * The requests that may be drawn for one version of Apache's server. Requests whose effects differ between that version and ours,
 * and stay in the tree or among the watches, are left out. Each restriction names its line in `tests/compat/differences.md`.
 */
import type { SeededRandom } from '@tskeeper/protocol/basics'
import { RawOp } from '../../../support/raw-records.ts'

/** The kinds of watches that a connection sets. */
export type WatchStyle = 'any' | 'standard' | 'persistent' | 'recursive' | 'none'

export interface ServerProfile {
  /** As in `3.8`. */
  readonly version: string
  /**
   * 3.9: one connection can have several kinds of watches on a node, and types 4 and 5 can be removed. In older versions a
   * connection uses only one kind.
   */
  readonly hasModernWatches: boolean
  /** 3.9: invalid flags, and those of nodes with a time to live in a normal create, refuse the whole multi. */
  readonly hasStrictMultiFlags: boolean
  /** Every ACL lets everyone read. Before 3.9.2 neither `exists` nor events needed READ, so watched nodes must be readable. */
  readonly isReadable: boolean
  /** 3.8 keeps recursive watches in two tables, and counts them in both. */
  readonly countsWatchesTwice: boolean
  readonly unknownOpcodes: readonly number[]
  /** Opcodes whose bodies are not corrupted. With `sasl`, Apache's server closes the connection, and ours ignores the token. */
  readonly undamaged: ReadonlySet<number>
  readonly watchStyles: readonly WatchStyle[]
}

const WRITES: readonly number[] = [
  ...[RawOp.create, RawOp.create2, RawOp.createContainer, RawOp.createTtl, RawOp.delete, RawOp.setData, RawOp.setAcl],
  ...[RawOp.multi, RawOp.reconfig],
]

/** Numbers without an operation. 20 and -10 are left out, because Apache's server accepts them from clients. */
const UNKNOWN_OPCODES: readonly number[] = [-1, 0, 10, 23, 50, 99, 108, 1000, -2, -12, 2147483647, -2147483648]

export function profileOf(version: string, random: SeededRandom): ServerProfile {
  return version.startsWith('3.8') ? profileOf38(random) : profileOf39(version)
}

function profileOf38(random: SeededRandom): ServerProfile {
  const isReadable = random.isLikely(0.6)
  return {
    version: '3.8',
    hasModernWatches: false,
    hasStrictMultiFlags: false,
    isReadable,
    countsWatchesTwice: true,
    // Apache's server does not answer a single check.
    unknownOpcodes: UNKNOWN_OPCODES,
    // In Apache's server a multi with a null path takes no zxid, nor does an unreadable reconfig.
    undamaged: new Set([RawOp.multi, RawOp.reconfig, RawOp.sasl]),
    watchStyles: isReadable ? ['standard', 'standard', 'persistent', 'recursive'] : ['none'],
  }
}

function profileOf39(version: string): ServerProfile {
  return {
    version,
    hasModernWatches: true,
    hasStrictMultiFlags: true,
    isReadable: false,
    countsWatchesTwice: false,
    unknownOpcodes: [...UNKNOWN_OPCODES, RawOp.check],
    // An unreadable write gets the zxid of the preceding one.
    undamaged: new Set([...WRITES, RawOp.sasl]),
    watchStyles: ['any'],
  }
}
