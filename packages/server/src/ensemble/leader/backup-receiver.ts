// The leader's end of a connection over which another member sends a backup. The connection is paused while the leader loads the
// received chunks, so only a few are in memory.

import { DecodeError, type QuorumPacketSpan } from '@tskeeper/protocol/server'
import { RestoreRefusedError } from '../../admin/backup-control.ts'
import type { LiveBackupControl } from '../../serving/live-backup-control.ts'
import {
  BackupPacketType,
  readBackupBegin,
  writeBackupControlPacket,
  writeBackupInstalled,
  writeBackupRefused,
} from '../link/backup-packets.ts'
import { packetDataReader } from '../link/leader-transfer-packets.ts'
import type { QuorumLink } from '../link/quorum-link.ts'

export class BackupReceiver {
  private readonly link: QuorumLink
  private chunks: Uint8Array[] = []
  private hasEnded = false
  private failure: Error | null = null
  /** Continues `read` when a chunk, the end or a failure has arrived. */
  private wake: () => void = () => {}

  /** `packet` describes the `begin` packet in `bytes`. */
  constructor(link: QuorumLink, data: LiveBackupControl, packet: QuorumPacketSpan, bytes: Uint8Array) {
    this.link = link
    const { serverId, ...options } = readBackupBegin(packetDataReader(packet, bytes))
    writeBackupControlPacket(link.out, BackupPacketType.ready)
    link.flushLater()
    const onInstalled: Parameters<LiveBackupControl['restoreHere']>[1]['onInstalled'] = (installed) => {
      writeBackupInstalled(link.out, installed)
      link.flush()
    }
    data.restoreHere(this.read(), { ...options, member: serverId, onInstalled }).catch((error: unknown) => {
      // If the error came after the backup was installed, the sender already has its answer and ignores this packet.
      writeBackupRefused(link.out, error)
      link.flush()
    })
  }

  packet({ type, dataStart, dataLength }: QuorumPacketSpan, bytes: Uint8Array): void {
    if (type === BackupPacketType.chunk) {
      this.chunks.push(bytes.slice(dataStart, dataStart + Math.max(dataLength, 0)))
      this.link.hold()
    } else if (type === BackupPacketType.end) this.hasEnded = true
    else throw new DecodeError(`an unexpected packet of type ${type} in a backup`, dataStart)
    this.wake()
  }

  /** Aborts the transfer. Has no effect if the backup has arrived completely. */
  fail(error: Error): void {
    this.failure ??= error
    this.wake()
  }

  private async *read(): AsyncGenerator<Uint8Array> {
    try {
      for (;;) {
        const { chunks } = this
        this.chunks = []
        yield* chunks
        if (this.chunks.length > 0) continue
        if (this.hasEnded) return
        if (this.failure !== null) throw this.failure
        await new Promise<void>((resolve) => {
          this.wake = resolve
          this.link.release()
        })
      }
    } finally {
      // If the consumer stops early, resume the link so that the sender does not block before it reads the refusal.
      this.chunks = []
      this.link.release()
    }
  }
}

/** The error for a backup that is incomplete when the leader's role ends. */
export function leadershipLostError(): RestoreRefusedError {
  return new RestoreRefusedError(503, 'the leader has changed while the backup was on its way: try again')
}
