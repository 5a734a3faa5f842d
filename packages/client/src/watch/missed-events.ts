// The events that a tskeeper server replays after a reconnect. `watch-resumption.ts` in the protocol package describes the
// format.

import type { ByteReader } from '@tskeeper/protocol'
import { readStat, type Stat } from '../stat.ts'
import type { WatchFn } from './watch-event.ts'

/** A node's value after a missed change. */
export interface MissedNodeValue {
  readonly data: Uint8Array | null
  readonly stat: Stat
}

interface MissedEvent {
  /** The protocol's event type. */
  readonly type: number
  readonly zxid: bigint
  readonly serverPath: string
  /** The node's value after the event, or null if the server sent none. */
  readonly value: MissedNodeValue | null
}

export interface MissedEvents {
  /** The list is complete up to this zxid. */
  readonly until: bigint
  readonly events: readonly MissedEvent[]
}

/** Called after a missed event with the node's resulting value, or null for a deletion. */
export type MissedValueFn = (value: MissedNodeValue | null) => void

/** Maps a persistent watch's callback to the function that receives its missed values, if it has one. */
export const missedValueCallbacks: WeakMap<WatchFn, MissedValueFn> = new WeakMap()

/** Reads the body of a reply to setWatches2; null if the server does not report missed events. */
export function readMissedEvents(input: ByteReader): MissedEvents | null {
  if (input.remaining() === 0) return null
  const until = input.readLong()
  const events: MissedEvent[] = []
  while (input.remaining() > 0) {
    events.push({
      type: input.readInt(),
      zxid: input.readLong(),
      serverPath: input.readString() ?? '',
      value: input.readBoolean() ? { data: input.readBuffer(), stat: readStat(input) } : null,
    })
  }
  return { until, events }
}
