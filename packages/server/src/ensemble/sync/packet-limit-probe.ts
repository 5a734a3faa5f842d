// Tests whether a server that does not announce its packet size limit can read packets as large as this server can. Release 0.1.0
// can, if it has the same `jute.maxbuffer` in its zoo.cfg. Apache's servers ignore that line. The handshakes of the two are
// identical.
//
// The probe is two harmless packets with a special zxid, which the answers echo: PINGs to a learner, or REVALIDATEs to a leader.
//
// 1. The first has an empty list of identities. Apache's servers echo the list, which ends the probe. Release 0.1.0 answers
// without a list.
// 2. The second is as large as this server's limit. A server with a lower limit closes the link. That costs one reconnection,
// whereas a transaction of that size would lock it out permanently. If the quorum depends on that link, writes wait until it is
// back.

import { beginDataPacket, endPacketData, type QuorumPacketSpan, type QuorumPacketType } from '@tskeeper/protocol/server'
import type { QuorumLink } from '../link/quorum-link.ts'

/** No transaction and no confirmation round has this number. */
const PROBE_ZXID = -2
/** The size of a REVALIDATE's data. Zero-filled data is a valid request, for the session id `LEASE_PROBE_SESSION_ID`. */
const PROBE_BYTES = 12

type ProbeType = typeof QuorumPacketType.ping | typeof QuorumPacketType.revalidate

export interface PacketLimitProbeDeps {
  readonly link: Pick<QuorumLink, 'out' | 'flushLater'>
  readonly type: ProbeType
  /** The packet size to test. */
  readonly bytes: number
  /**
   * Called when the large packet is sent. If the other server cannot read it, that server closes the link and receives no later
   * packets.
   */
  readonly onSent: () => void
  readonly onRead: () => void
}

export class PacketLimitProbe {
  private readonly deps: PacketLimitProbeDeps
  private step: 'short' | 'long' | 'done' = 'short'

  /** Sends the first packet. The link must be past UPTODATE. */
  constructor(deps: PacketLimitProbeDeps) {
    this.deps = deps
    this.send(PROBE_BYTES)
  }

  /** Handles the packet if it answers the probe, and returns whether it did. */
  take({ type, zxid, authStart }: QuorumPacketSpan, view: DataView): boolean {
    if (type !== this.deps.type || zxid !== PROBE_ZXID) return false
    const { step } = this
    this.step = step === 'short' && view.getInt32(authStart) < 0 ? 'long' : 'done'
    if (step === 'long') this.deps.onRead()
    else if (this.step === 'long') {
      this.send(this.deps.bytes)
      this.deps.onSent()
    }
    return true
  }

  private send(dataBytes: number): void {
    const { link, type } = this.deps
    const start = beginDataPacket(link.out, type, PROBE_ZXID)
    link.out.writeBytes(new Uint8Array(dataBytes))
    endPacketData(link.out, start)
    link.out.writeInt(0)
    link.flushLater()
  }
}
