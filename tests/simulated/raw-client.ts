// A script for a raw connection: a test chooses the requests one by one, and reads the list of their replies.

import { writeSessionPassword } from '@tskeeper/core'
import { type ByteWriter, ErrorCode, OPEN_ACL, Op, writeCreateRequest, writeReconfigRequest } from '@tskeeper/protocol/server'
import { RawConnection } from '../../packages/simulator/src/workload/raw-connection.ts'
import type { Machine } from '../../packages/simulator/src/world/machine.ts'
import { serverAddress } from '../../packages/simulator/src/world/server-node.ts'
import type { VirtualNetwork } from '../../packages/simulator/src/world/virtual-network.ts'

/** The session timeout that a `RawClient` requests by default. */
export const TIMEOUT_MS = 2000

/** A reply. */
export interface Reply {
  readonly xid: number
  readonly err: number
  /** For a create: the path. */
  readonly path: string | null
}

export class RawClient {
  /** The session id from the server: 0 after a refusal, null before the answer. */
  sessionId: bigint | null = null
  isClosed = false
  readonly replies: Reply[] = []
  private readonly connection: RawConnection
  private isConnected = false

  constructor(
    network: VirtualNetwork,
    machine: Machine,
    serverId: number,
    sessionId: bigint,
    requests: readonly Request[],
    timeoutMs = TIMEOUT_MS,
  ) {
    const password = new Uint8Array(16)
    if (sessionId !== 0n) writeSessionPassword(sessionId, password)
    const fail = (error: unknown) => network.world.fail(error)
    this.connection = new RawConnection(
      { network, machine, sessionTimeoutMs: timeoutMs, onViolation: fail },
      {
        address: serverAddress(serverId),
        session: { sessionId, password },
        lastZxidSeen: 0,
        isPassive: true,
        onOpen: () => {
          this.isConnected = true
          this.send(...requests)
        },
        onResponse: () => (this.sessionId = this.connection.sessionId),
        onLost: () => {
          if (!this.isConnected) fail(new Error(`cannot connect to server ${serverId}`))
          this.isClosed = true
        },
      },
    )
  }

  send(...requests: readonly Request[]): void {
    for (const request of requests) {
      const { xid, op } = request
      this.connection.xid = xid - 1
      void this.connection.sendRequest(
        op,
        (out) => writeRecord(out, request),
        ({ code, body }) =>
          this.replies.push({ xid, err: code, path: code === ErrorCode.OK && op === Op.create ? body.readString() : null }),
      )
    }
  }
}

/** The requests of a client. */
export interface Request {
  readonly xid: number
  readonly op: number
  readonly path: string
  readonly data?: Uint8Array | null
  readonly isEphemeral?: boolean
}

function writeRecord(out: ByteWriter, { op, path, data = null, isEphemeral }: Request): void {
  if (op === Op.create) writeCreateRequest(out, { path, data, acl: OPEN_ACL, flags: isEphemeral ? 1 : 0 })
  if (op === Op.exists || op === Op.getData || op === Op.sync) out.writeString(path)
  if (op === Op.reconfig)
    writeReconfigRequest(out, { joiningServers: null, leavingServers: path, newMembers: null, curConfigId: -1 })
  if (op === Op.exists || op === Op.getData) out.writeBoolean(false)
}

export const create = (xid: number, path: string): Request => ({ xid, op: Op.create, path })
export const exists = (xid: number, path: string): Request => ({ xid, op: Op.exists, path })
export const sync = (xid: number): Request => ({ xid, op: Op.sync, path: '/' })
export const closeSession = (xid: number): Request => ({ xid, op: Op.closeSession, path: '' })
export const removeMember = (xid: number, ...ids: number[]): Request => ({ xid, op: Op.reconfig, path: ids.join() })
