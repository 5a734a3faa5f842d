// The sender's end of a connection for a backup. The backup is streamed to the leader with backpressure, and not stored on this
// server.

import type { MemberAddress } from '@tskeeper/core'
import { ByteReader, ByteWriter, DecodeError, QuorumPacketSpan } from '@tskeeper/protocol/server'
import { type RestoreOptions, RestoreRefusedError } from '../../admin/backup-control.ts'
import { type ConnectionHandler, type NetworkConnection } from '../../runtime/network.ts'
import type { Runtime, TimerHandle } from '../../runtime/runtime.ts'
import type { RestoreZxids } from '../../serving/live-backup-control.ts'
import {
  BackupPacketType,
  readBackupInstalled,
  readBackupRefused,
  writeBackupBegin,
  writeBackupChunk,
  writeBackupControlPacket,
} from '../link/backup-packets.ts'
import { LeaderConnector } from '../link/leader-connector.ts'

const CONNECT_LIMIT_MS = 5000
const CONNECT_PAUSES = { longestMs: 100, count: 3 }
const CHUNK_BYTES_MAX = 64 * 1024
/**
 * If the leader closes this connection, wait this long to see whether its quorum link closes too. That tells a failed leader from
 * one that does not support backups.
 */
const LEADER_LOSS_WAIT_MS = 500
const WATCH_INTERVAL_MS = 1000

export interface SendBackupOptions {
  readonly runtime: Runtime
  readonly serverId: number
  readonly leaderId: number
  readonly options: RestoreOptions
  readonly juteMaxBuffer: number
  readonly addresses: readonly MemberAddress[]
  /** True while this server still follows the leader. */
  readonly isFollowed: () => boolean
  readonly chunks: AsyncIterable<Uint8Array>
}

/** Settles when the leader has installed the backup. Rejects with `RestoreRefusedError`, or with the leader's error about the backup. */
export async function sendBackup(sending: SendBackupOptions): Promise<RestoreZxids> {
  const { runtime, leaderId, isFollowed, serverId, options, chunks, juteMaxBuffer } = sending
  const connection = await connect(sending)
  const sender = new BackupSender(connection)
  const watch = watchLeader(sending, () => sender.end(null))
  try {
    sender.write((out) => writeBackupBegin(out, { serverId, ...options }))
    if (!(await sender.isReady)) {
      await new Promise<void>((resolve) => runtime.timers.after(LEADER_LOSS_WAIT_MS, resolve))
      throw isFollowed() ? otherLeader(leaderId) : leaderLost(leaderId)
    }
    const lengthMax = Math.min(CHUNK_BYTES_MAX, juteMaxBuffer)
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length && !sender.isOver; at += lengthMax) {
        sender.write((out) => writeBackupChunk(out, chunk.subarray(at, at + lengthMax)))
        await sender.drained()
      }
      if (sender.isOver) break
    }
    if (!sender.isOver) sender.write((out) => writeBackupControlPacket(out, BackupPacketType.end))
    const installed = await sender.outcome
    if (installed === null) throw leaderLost(leaderId)
    return installed
  } finally {
    watch.cancel()
    connection.destroy()
  }
}

/**
 * Calls `gone` when this server stops following the leader. This check is needed because the backup's connection stays open if
 * the leader becomes unreachable.
 */
function watchLeader({ runtime, isFollowed }: SendBackupOptions, gone: () => void): TimerHandle {
  const check = (): void => {
    timer = isFollowed() ? runtime.timers.after(WATCH_INTERVAL_MS, check) : runtime.timers.after(LEADER_LOSS_WAIT_MS, gone)
  }
  let timer = runtime.timers.after(WATCH_INTERVAL_MS, check)
  return { cancel: () => timer.cancel() }
}

function connect({ runtime, addresses, leaderId }: SendBackupOptions): Promise<NetworkConnection> {
  return new Promise((resolve, reject) => {
    const done = (error: Error | null, connection: NetworkConnection | null): void => {
      if (connection !== null) resolve(connection)
      else reject(new RestoreRefusedError(503, `the leader, server ${leaderId}, cannot be reached: ${error?.message}`))
    }
    void new LeaderConnector(runtime, addresses, CONNECT_LIMIT_MS, CONNECT_PAUSES, done)
  })
}

function otherLeader(leaderId: number): RestoreRefusedError {
  return new RestoreRefusedError(
    409,
    `server ${leaderId}, which leads, is an Apache server or an older release, and cannot restore the whole ensemble: stop it, and send the backup again when a server of this release leads`,
  )
}

function leaderLost(leaderId: number): RestoreRefusedError {
  return new RestoreRefusedError(
    503,
    `the connection with the leader, server ${leaderId}, broke before it confirmed the restore: check the data, and try again if necessary`,
  )
}

class BackupSender implements ConnectionHandler {
  /** Resolves to false if the connection ends before the leader has accepted the backup. */
  readonly isReady: Promise<boolean>
  /** Resolves to null if the connection ends without an answer. */
  readonly outcome: Promise<RestoreZxids | null>
  /** True once there is a result, so that no more data needs to be sent. */
  isOver = false
  private readonly connection: NetworkConnection
  private readonly span = new QuorumPacketSpan()
  private input = new Uint8Array(0)
  private isWritable = true
  private onWritable: () => void = () => {}
  private settleReady: (isReady: boolean) => void = () => {}
  private settle: (outcome: RestoreZxids | null) => void = () => {}
  private fail: (error: Error) => void = () => {}

  constructor(connection: NetworkConnection) {
    this.connection = connection
    this.isReady = new Promise((resolve) => {
      this.settleReady = resolve
    })
    this.outcome = new Promise((resolve, reject) => {
      this.settle = resolve
      this.fail = reject
    })
    // The rejection may come before `sendBackup` waits for the outcome.
    this.outcome.catch(() => {})
    connection.handler = this
  }

  write(writePacket: (out: ByteWriter) => void): void {
    // A new buffer each time, because the connection may keep a reference to it.
    const out = new ByteWriter(1024)
    writePacket(out)
    this.isWritable = this.connection.write(out.bytes, out.position)
  }

  /** Resolves when the written data has been sent, or when the transfer is over. */
  async drained(): Promise<void> {
    if (this.isWritable || this.isOver) return
    await new Promise<void>((resolve) => {
      this.onWritable = resolve
    })
  }

  onDrain(): void {
    this.isWritable = true
    this.onWritable()
  }

  onData(bytes: Uint8Array, _view: DataView, length: number): void {
    const input = new Uint8Array(this.input.length + length)
    input.set(this.input)
    input.set(bytes.subarray(0, length), this.input.length)
    const view = new DataView(input.buffer)
    let at = 0
    try {
      while (this.span.scan(view, at, input.length, CHUNK_BYTES_MAX) === 0) {
        this.take(input, view)
        at = this.span.end
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.end(error)
    }
    this.input = input.subarray(at)
  }

  private take(bytes: Uint8Array, view: DataView): void {
    const { type, dataStart, dataLength } = this.span
    const reader = new ByteReader(bytes)
    reader.reset(bytes, view, dataStart, dataStart + Math.max(dataLength, 0))
    if (type === BackupPacketType.ready) this.settleReady(true)
    else if (type === BackupPacketType.installed) this.settle(readBackupInstalled(reader))
    else if (type === BackupPacketType.refused) {
      this.settleReady(true)
      this.end(readBackupRefused(reader))
    }
  }

  onEnd(): void {
    this.end(null)
  }

  onClose(): void {
    this.end(null)
  }

  /** `error` is the leader's refusal, or null if the connection ended without an answer. */
  end(error: Error | null): void {
    this.isOver = true
    this.settleReady(false)
    if (error === null) this.settle(null)
    else this.fail(error)
    this.onWritable()
  }
}
