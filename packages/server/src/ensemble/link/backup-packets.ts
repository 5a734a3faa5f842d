// How a backup gets to the leader from the member that received it from an operator. It has a connection of its own, so that it does not
// delay other packets. Its packets have the format of those between learners and leaders, but types that Apache's servers do not use.
//
//     learner                          leader
//     begin (server id, options) ----->
//                                <----- ready
//     chunk, chunk, ... end      ----->
//                                <----- installed (zxid of the backup, its new zxid), or refused (status, reason)
//
// A server that does not know these types, such as Apache's, closes the connection at the first packet. So the sender notices that the
// leader cannot take the backup.

import { SESSION_CLOSE_POLICIES } from '@tskeeper/core'
import { messageOf } from '@tskeeper/protocol/basics'
import { type ByteReader, type ByteWriter, beginDataPacket, endDataPacket } from '@tskeeper/protocol/server'
import { type RestoreOptions, RestoreRefusedError } from '../../admin/backup-control.ts'
import type { RestoreZxids } from '../../serving/live-backup-control.ts'

export const BackupPacketType = {
  begin: 0x62_01,
  chunk: 0x62_02,
  end: 0x62_03,
  ready: 0x62_04,
  installed: 0x62_05,
  refused: 0x62_06,
} as const

export interface BackupBeginPacket extends RestoreOptions {
  /** The member that received the backup from the operator. */
  readonly serverId: number
}

export function writeBackupBegin(out: ByteWriter, { serverId, isAnew, ending, skippedEpochs = 0 }: BackupBeginPacket): void {
  const start = begin(out, BackupPacketType.begin)
  out.writeNumber(serverId)
  out.writeBoolean(isAnew)
  out.writeInt(SESSION_CLOSE_POLICIES.indexOf(ending))
  out.writeInt(skippedEpochs)
  endDataPacket(out, start)
}

export function readBackupBegin(input: ByteReader): BackupBeginPacket {
  const serverId = input.readNumber()
  const isAnew = input.readBoolean()
  return {
    serverId,
    isAnew,
    ending: SESSION_CLOSE_POLICIES[input.readInt()] ?? 'changed',
    skippedEpochs: input.readInt() || undefined,
  }
}

export function writeBackupChunk(out: ByteWriter, bytes: Uint8Array): void {
  const start = begin(out, BackupPacketType.chunk)
  out.writeBytes(bytes)
  endDataPacket(out, start)
}

/** Writes `end` or `ready`, which have no data. */
export function writeBackupControlPacket(
  out: ByteWriter,
  type: typeof BackupPacketType.end | typeof BackupPacketType.ready,
): void {
  endDataPacket(out, begin(out, type))
}

export function writeBackupInstalled(out: ByteWriter, { backupZxid, restoredAt }: RestoreZxids): void {
  const start = begin(out, BackupPacketType.installed)
  out.writeNumber(backupZxid)
  out.writeNumber(restoredAt)
  endDataPacket(out, start)
}

export function readBackupInstalled(input: ByteReader): RestoreZxids {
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
