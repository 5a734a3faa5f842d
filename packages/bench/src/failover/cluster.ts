import type { MeasuredServer } from '../compare/measured-server.ts'
import type { ProcessGroup } from '../harness/logged-process.ts'

/** A system whose leader changes, as the benchmark sees it. Members are numbered from 0. */
export interface Cluster {
  readonly name: string
  /** Null if the system cannot move its leader without a stop. */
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
  /** Resolves after one attempt, even if it failed. */
  connect(member: number): Promise<void>
  /** Resolves with false if the write ended without a result. */
  write(): Promise<boolean>
  close(): Promise<void>
}

export const MEMBERS = 3
export const CLIENTS = 64
export const PAYLOAD_BYTES = 100
