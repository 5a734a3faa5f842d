// Checks what members claim about their histories. A false claim loses data only if further faults follow, so these checks find a
// bug in many more runs than the loss would.

import { hexText } from '@tskeeper/protocol/basics'
import { ByteReader, PeerState } from '@tskeeper/protocol/server'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { isDurable } from './durable-log.ts'
import type { ZabHistoryMonitor } from './replicated-history.ts'
import { latin1Text } from './transaction.ts'
import { Violation } from './violation.ts'

/** The length prefix, the state, and four numbers. */
const VOTE_BYTES_MIN = 40
const HISTORY_ID_PATH = '/data/version-2/historyId'

export interface SentVote {
  readonly candidate: number
  readonly zxid: number
  readonly epoch: number
}

/** Parses the vote in bytes sent on an election link. Null for the initial handshake, or if the sender is not LOOKING. */
export function readVote(bytes: Uint8Array): SentVote | null {
  const input = new ByteReader(bytes)
  if (bytes.length < VOTE_BYTES_MIN || input.readInt() <= 0 || input.readInt() !== PeerState.looking) return null
  const next = (): number => Number(input.readLong())
  const candidate = next()
  const zxid = next()
  next() // the round of the election
  const epoch = next()
  return { candidate, zxid, epoch }
}

/** The cluster ID that would survive a power failure; empty for none. */
export function durableClusterIdIn(disk: MemoryDisk): string {
  return latin1Text(disk.readDurable(HISTORY_ID_PATH))
}

export class VoteMonitor {
  private readonly history: ZabHistoryMonitor
  /** The servers that have run with a disk from another cluster. Their votes can still circulate after that disk is gone. */
  readonly strangers: Set<string> = new Set()
  /** The cluster ID, once all voters have had the same one. */
  private historyId = ''

  constructor(history: ZabHistoryMonitor) {
    this.history = history
  }

  /**
   * Checks that a candidate has all transactions from before the epoch in its vote, because a later epoch beats any zxid. `disk` is null if
   * the disk is corrupt.
   */
  voted(server: string, { candidate, zxid, epoch }: SentVote, disk: MemoryDisk | null): void {
    // Epoch 1 is not checked, because a disk that has lost everything also votes with it.
    if (server !== `server ${candidate}` || this.strangers.has(server) || epoch <= 1 || zxid < 0) return
    const base = this.history.transactionAt(epoch * 2 ** 32)
    // Check the disk too: a server may repeat a vote that a reconfiguration assigned to it, whose zxid is older than its log.
    if (zxid >= base || disk === null || isDurable(disk, base)) return
    throw new Violation(
      'votes are true',
      `${server} stands with epoch ${epoch} and ${hexText(zxid)}, but that epoch began after ${hexText(base)}`,
    )
  }

  /** Checks that the cluster ID never changes. Otherwise the serving members would treat the absent ones as part of another cluster. */
  committing(leader: string, voters: readonly string[], diskOf: (server: string) => MemoryDisk): void {
    const idOf = (server: string): string => durableClusterIdIn(diskOf(server))
    const id = idOf(leader)
    if (this.historyId === '' && voters.every((voter) => idOf(voter) === id)) this.historyId = id
    if (this.historyId !== '' && id !== this.historyId)
      throw new Violation(
        'a history keeps its id',
        `${leader} commits under the id ${id.trim()} instead of ${this.historyId.trim()}`,
      )
  }
}
