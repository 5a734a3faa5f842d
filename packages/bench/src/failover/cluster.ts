import type { ProcessGroup } from '@tskeeper/harness/logged-process'
import type { MeasuredServer } from '../compare/measured-server.ts'

/** The failover benchmark's interface to a ZooKeeper or etcd cluster. Members are numbered from 0. */
export interface FailoverCluster {
  readonly name: string
  /** Transfers leadership. Null if the system does not support leader transfer. */
  readonly moveLeader: ((from: number, to: number) => Promise<void>) | null
  start(): Promise<void>
  leader(): Promise<number>
  process(member: number): Pick<ProcessGroup | MeasuredServer, 'signal' | 'stop' | 'kill'>
  /** Starts a member that has ended, and waits until it serves. */
  revive(member: number): Promise<void>
  kill(): Promise<void>
  client(index: number): WriteClient
}

/** A client with a key of its own, and one connection and one write at a time. */
export interface WriteClient {
  readonly isConnected: boolean
  /** Makes one connection attempt. Resolves even if the attempt failed. */
  connect(member: number): Promise<void>
  /** Resolves with false if the write ended without a result. */
  write(): Promise<boolean>
  close(): Promise<void>
}

export const FAILOVER_MEMBER_COUNT = 3
export const FAILOVER_CLIENT_COUNT = 64
export const PAYLOAD_BYTES = 100
