// Paces TLS handshakes. Each takes milliseconds, and Node would process all pending ones in a single turn of the event loop, so
// thousands of them would block the thread for seconds.
//
// This queue starts one handshake per turn. The clients' responses are just as expensive, and usually return at the same rate. If
// too many handshakes end in one turn, the other sockets are suspended, and resumed a few per turn.
//
// A client joins the queue with its first bytes, and the queue never waits for a response. So slow or silent clients do not delay
// others.
//
// Accepting goes before handshakes, so that clients wait here and not in the kernel. The kernel's queue hides which clients have left,
// and yields the oldest, which is about to give up.

import type { Socket } from 'node:net'
import { clearTimeout, setTimeout } from 'node:timers'
import { type Steps, YIELD_TO_EVENT_LOOP } from '@tskeeper/core'
import { type Task, TaskPriority } from '../scheduler.ts'
import type { TcpHandle } from './accepted-connection.ts'
import { nodeScheduler } from './node-timers.ts'
import { supportsNativeHandles } from './stream-binding.ts'

/**
 * A waiting socket is read up to this length (one TLS record), to notice if its client disconnects. Further input stays in the
 * kernel.
 */
const HELD_BYTES_MAX = 16 * 1024
const ENDS_PER_TURN_MAX = 4
const RESUMED_PER_TURN = 2
/** While connections keep arriving, only one handshake starts per this many accepted connections. */
const ACCEPTS_PER_START = 8
/**
 * Up to this length the queue is FIFO. Beyond it, the newest goes first, but one start in `OLDEST_EVERY` goes to the oldest, so that no
 * handshake starves.
 */
const IN_ORDER_MAX = 32
const OLDEST_EVERY = 4

type ReadSwitch = Pick<TcpHandle, 'readStart' | 'readStop'>

export class TlsHandshakeQueue {
  /** The functions that start the waiting handshakes, in the order of arrival. */
  private readonly waiting: (() => void)[] = []
  /** Handshakes in progress. The sockets in `running` are being read, and those in `suspended` are not. */
  private readonly running: Set<Socket> = new Set()
  private readonly suspended: Set<Socket> = new Set()
  /** The number of handshakes that have ended in this turn. */
  private endCount = 0
  private startCount = 0
  private acceptCount = 0
  private isAccepting = false
  private task: Task | null = null
  private readonly mayUseHandles: boolean

  constructor(mayUseHandles: boolean = supportsNativeHandles(process.versions)) {
    this.mayUseHandles = mayUseHandles
  }

  /** Call for each connection that the port accepts. */
  accepted(): void {
    nodeScheduler.recordNewClient()
    this.isAccepting = ++this.acceptCount % ACCEPTS_PER_START !== 0
  }

  /**
   * Calls `begin` when the handshake may start, with the socket paused and its input unread. Closes a socket that is silent for
   * `timeoutMs`.
   */
  add(socket: Socket, timeoutMs: number, begin: (input: Buffer) => void): void {
    const chunks: Buffer[] = []
    const timer = setTimeout(() => socket.destroy(new Error(`the client has sent nothing for ${timeoutMs} ms`)), timeoutMs)
    const hold = (chunk: Buffer): void => {
      clearTimeout(timer)
      chunks.push(chunk)
      if (socket.bytesRead > HELD_BYTES_MAX) socket.pause()
      if (chunks.length === 1) this.waiting.push(start)
      this.schedule()
    }
    const leave = (): void => {
      clearTimeout(timer)
      const index = this.waiting.indexOf(start)
      if (index >= 0) this.waiting.splice(index, 1)
      socket.off('data', hold).off('close', leave)
    }
    const start = (): void => {
      leave()
      if (!socket.readable) return
      const input = Buffer.concat(chunks)
      socket.pause().unshift(input)
      this.running.add(socket)
      begin(input)
    }
    socket.on('data', hold).on('close', leave).resume()
  }

  /** The socket's handshake has succeeded or failed. */
  ended(socket: Socket): void {
    if (this.suspended.has(socket)) this.resume(socket)
    if (!this.running.delete(socket)) return
    this.schedule()
    if (++this.endCount < ENDS_PER_TURN_MAX) return
    for (const other of this.running) {
      this.handleOf(other)?.readStop()
      this.suspended.add(other)
    }
    this.running.clear()
  }

  private resume(socket: Socket): void {
    this.suspended.delete(socket)
    this.running.add(socket)
    this.handleOf(socket)?.readStart()
  }

  /**
   * Returns the socket's native handle, because TLS reads from it directly and ignores `socket.pause()`. Null if the socket is closed, or
   * if using handles is untested on this runtime.
   */
  private handleOf(socket: Socket): ReadSwitch | null {
    if (!this.mayUseHandles || socket.destroyed) return null
    const { _handle: handle } = socket as unknown as { _handle?: Partial<ReadSwitch> | null }
    return typeof handle?.readStart === 'function' && typeof handle.readStop === 'function' ? (handle as ReadSwitch) : null
  }

  private startNext(): void {
    const isOldest = this.waiting.length <= IN_ORDER_MAX || ++this.startCount % OLDEST_EVERY === 0
    this.waiting.at(isOldest ? 0 : -1)?.()
  }

  private schedule(): void {
    if (!this.task?.isActive) this.task = nodeScheduler.run(this.admitAll(), TaskPriority.HIGH)
  }

  /**
   * Starts or resumes one handshake per turn. The scheduler's time budget cannot limit handshakes, because their work happens
   * later. Suspended handshakes go first, because their timeout is running.
   */
  private *admitAll(): Steps {
    for (;;) {
      nodeScheduler.recordNewClient()
      this.endCount = 0
      if (this.suspended.size === 0 && !this.isAccepting) this.startNext()
      this.isAccepting = false
      let count = 0
      for (const socket of this.suspended) {
        if (count++ === RESUMED_PER_TURN) break
        this.resume(socket)
      }
      if (this.waiting.length + this.suspended.size === 0) return
      yield YIELD_TO_EVENT_LOOP
    }
  }
}
