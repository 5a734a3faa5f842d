// The packets of a leader transfer. A server sends them only to one whose first packet had the flag `knowsHandover`.
//
//     learner                       leader
//     move (target's id, if any) -->        an operator asks for another leader
//                               <-- refused (reason)
//                               <-- successor (id)      the last packet of the epoch: follow that server without an election

import {
  ByteReader,
  type ByteWriter,
  beginDataPacket,
  endDataPacket,
  type QuorumPacketSpan,
  type QuorumPacketType,
} from '@tskeeper/protocol/server'
import type { QuorumLink } from './quorum-link.ts'

export const LeaderTransferPacketType = { move: 0x63_01, refused: 0x63_02, successor: 0x63_03 } as const

export function sendTransferRequest(link: QuorumLink, targetId: number | null): void {
  send(link, LeaderTransferPacketType.move, (out) => {
    if (targetId !== null) out.writeNumber(targetId)
  })
}

export function sendTransferRefusal(link: QuorumLink, reason: string): void {
  send(link, LeaderTransferPacketType.refused, (out) => out.writeString(reason))
}

export function sendTransferSuccessor(link: QuorumLink, serverId: number): void {
  send(link, LeaderTransferPacketType.successor, (out) => out.writeNumber(serverId))
}

function send(link: QuorumLink, type: number, writeData: (out: ByteWriter) => void): void {
  const start = beginDataPacket(link.out, type as QuorumPacketType, 0)
  writeData(link.out)
  endDataPacket(link.out, start)
  link.flush()
}

/** A reader for the data of a packet. */
export function packetDataReader({ dataStart, dataLength }: QuorumPacketSpan, bytes: Uint8Array): ByteReader {
  return new ByteReader(bytes.subarray(dataStart, dataStart + Math.max(dataLength, 0)))
}
