// How a backup gets to the leader from the member that received it from an operator. It has a connection of its own, so that it does not
// delay other packets. Its packets have the format of those between learners and leaders, but types that Apache's servers do not use.
//
//     learner                          leader
//     begin (server id, is anew) ----->
//                                <----- ready
//     piece, piece, ... end      ----->
//                                <----- placed (zxid of the backup, zxid in place), or refused (status, reason)
//
// A server that does not know these types, such as Apache's, closes the connection at the first packet. So the sender notices that the
// leader cannot take the backup.

import { messageOf } from '@tskeeper/protocol/basics'
import { type ByteReader, type ByteWriter, beginDataPacket, endDataPacket } from '@tskeeper/protocol/server'
import { RestoreRefusedError } from '../../../admin/data-control.ts'
import type { PlacedBackup } from '../../../serving/live-data-control.ts'

export const BackupPacketType = {
  begin: 0x62_01,
  piece: 0x62_02,
  end: 0x62_03,
  ready: 0x62_04,
  placed: 0x62_05,
  refused: 0x62_06,
} as const

/**
 * `serverId` is the member that received the backup from the operator. `isAnew` forces a restore even if this backup was just
 * restored.
 */
export interface BackupBegin {
  readonly serverId: number
  readonly isAnew: boolean
}

export function writeBackupBegin(out: ByteWriter, { serverId, isAnew }: BackupBegin): void {
  const start = begin(out, BackupPacketType.begin)
  out.writeNumber(serverId)
  out.writeBoolean(isAnew)
  endDataPacket(out, start)
}

export function readBackupBegin(input: ByteReader): BackupBegin {
  return { serverId: input.readNumber(), isAnew: input.readBoolean() }
}

export function writeBackupPiece(out: ByteWriter, bytes: Uint8Array): void {
  const start = begin(out, BackupPacketType.piece)
  out.writeBytes(bytes)
  endDataPacket(out, start)
}

/** Writes `end` or `ready`, which have no data. */
export function writeBackupSign(out: ByteWriter, type: typeof BackupPacketType.end | typeof BackupPacketType.ready): void {
  endDataPacket(out, begin(out, type))
}

export function writeBackupPlaced(out: ByteWriter, { backupZxid, restoredAt }: PlacedBackup): void {
  const start = begin(out, BackupPacketType.placed)
  out.writeNumber(backupZxid)
  out.writeNumber(restoredAt)
  endDataPacket(out, start)
}

export function readBackupPlaced(input: ByteReader): PlacedBackup {
  return { backupZxid: input.readNumber(), restoredAt: input.readNumber() }
}

/** The status is an HTTP status, or 0 if the backup itself is invalid. */
export function writeBackupRefused(out: ByteWriter, error: unknown): void {
  const start = begin(out, BackupPacketType.refused)
  out.writeInt(error instanceof RestoreRefusedError ? error.status : 0)
  out.writeString(messageOf(error))
  endDataPacket(out, start)
}

export function readBackupRefused(input: ByteReader): Error {
  const status = input.readInt()
  const message = input.readString() ?? ''
  return status === 409 || status === 503 ? new RestoreRefusedError(status, message) : new Error(message)
}

function begin(out: ByteWriter, type: number): number {
  return beginDataPacket(out, type as Parameters<typeof beginDataPacket>[1], 0)
}
