// Bugs in the recovery of writes whose replies were lost. The client's classes are private, so its bugs rewrite its frames.

import type { TransportConnection, TransportHandler, TransportTarget } from '@tskeeper/client'
import { WriteOutcomes } from '@tskeeper/core'
import { ByteWriter, Op } from '@tskeeper/protocol/server'
import { SessionHandshakeHandler } from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import type { Machine } from '../world/machine.ts'
import { VirtualTransport } from '../world/machine-client-runtime.ts'
import { type Mutant, methodMutant } from './mutant.ts'

/** The offsets in a request's frame. */
const XID_AT = 4
const OP_AT = 8
const BODY_AT = 12

export const RETRY_MUTANTS: readonly Mutant[] = [
  {
    name: 'asks-without-fence',
    description: 'a client asks for outcomes without a fence, and a server resumes a session before its old writes are applied',
    breaks: ['writes happen once', 'outcomes are true'],
    maskedBy: ['connections are kept'],
    plantControl: resumeAtOnce,
    plant: () => {
      const undos = [rewriteFrames(answeringFence), resumeAtOnce()]
      return () => {
        for (const undo of undos) undo()
      }
    },
  },
  methodMutant(
    'gap-taken-as-complete',
    'a server reports its outcomes as complete although it has dropped some',
    ['writes happen once', 'outcomes are true'],
    WriteOutcomes,
    'buildReply',
    (original) =>
      function (this: object, ...call: [bigint, number, unknown, ByteWriter]): void {
        const out = call[3]
        const start = out.position
        original.apply(this, call)
        if (out.position > start) out.bytes[start] = 1
      },
  ),
  methodMutant(
    'outcomes-not-reported',
    'a server does not report the outcomes that it has',
    ['outcomes are known'],
    WriteOutcomes,
    'buildReply',
    () => () => {},
  ),
  {
    name: 'resends-out-of-order',
    description: 'a client swaps the first two writes that it sends again',
    breaks: [/^session order: .* (in the wrong order|before the earlier call)/],
    plant: () => rewriteFrames(swappingRepeats),
  },
  methodMutant(
    'old-connection-stays',
    "a learner keeps a session's old connection open while it asks the leader about the session",
    ['writes happen once', 'outcomes are true'],
    SessionHandshakeHandler,
    'requestRevalidation',
    (original) =>
      function (this: object, ...call: never[]): void {
        whileReplaced(
          this,
          'closeOldConnection',
          () => {},
          () => original.apply(this, call),
        )
      },
  ),
]

/** Replaces a method of one object while `action` runs. */
function whileReplaced(owner: object, name: string, method: (...call: never[]) => void, action: () => void): void {
  Object.assign(owner, { [name]: method })
  action()
  Reflect.deleteProperty(owner, name)
}

/** Makes servers resume a session without waiting for its old writes, because that wait would hide a missing fence. */
function resumeAtOnce(): () => void {
  return patchMethod(
    SessionHandshakeHandler,
    'attachSession',
    (original) =>
      function (this: { readonly context: { readonly writes: object } }, ...call: never[]): void {
        whileReplaced(
          this.context.writes,
          'whenApplied',
          (done: () => void) => done(),
          () => original.apply(this, call.slice(0, 3)),
        )
      },
  )
}

/** Creates the function that changes the frames of each write to one connection. `receive` passes bytes to the client. */
type Rewriter = (receive: (bytes: Uint8Array) => void) => (frames: Buffer[]) => Buffer[]

function rewriteFrames(rewriter: Rewriter): () => void {
  return patchMethod(
    VirtualTransport,
    'connect',
    (original) =>
      function (this: { readonly machine: Machine }, target: TransportTarget, handler: TransportHandler): TransportConnection {
        const connection = original.call(this, target, handler) as TransportConnection
        const rewrite = rewriter((bytes) => {
          this.machine.after(0, () => handler.onData(bytes, new DataView(bytes.buffer, bytes.byteOffset), bytes.length))
        })
        const write = (bytes: Uint8Array, length: number): boolean => {
          const rewritten = new Uint8Array(Buffer.concat(rewrite(framesOf(Buffer.from(bytes.subarray(0, length))))))
          return rewritten.length === 0 || connection.write(rewritten, rewritten.length)
        }
        return { write, destroy: () => connection.destroy() }
      },
  )
}

function framesOf(bytes: Buffer): Buffer[] {
  const frames = []
  for (let at = 0; at < bytes.length; at += 4 + bytes.readInt32BE(at))
    frames.push(bytes.subarray(at, at + 4 + bytes.readInt32BE(at)))
  return frames
}

/** Drops the client's fence request and forges the reply. In the counter workload, only the fence multi begins with a check. */
function answeringFence(receive: (bytes: Uint8Array) => void): (frames: Buffer[]) => Buffer[] {
  return (frames) => {
    const fence = frames.find((frame) => frame.readInt32BE(OP_AT) === Op.multi && frame.readInt32BE(BODY_AT) === Op.check)
    if (fence !== undefined) receive(fenceReply(fence.readInt32BE(XID_AT)))
    return frames.filter((frame) => frame !== fence)
  }
}

function fenceReply(xid: number): Uint8Array {
  const out = new ByteWriter()
  // The length, the xid, a zxid of 0 in two halves, and the error code.
  for (const field of [0, xid, 0, 0, 0]) out.writeInt(field)
  for (const op of [Op.check, Op.error]) {
    out.writeInt(op)
    out.writeBoolean(op === Op.error)
    out.writeInt(0)
  }
  out.view.setInt32(0, out.position - 4)
  return out.toBytes()
}

/** Swaps the first two writes resent after a setWatches. The counter workload has no watches, so each setWatches is an outcome query. */
function swappingRepeats(): (frames: Buffer[]) => Buffer[] {
  let hasAsked = false
  return (frames) => {
    const isRepeating = hasAsked
    hasAsked = frames.some((frame) => frame.readInt32BE(OP_AT) === Op.setWatches)
    return isRepeating ? [...frames.slice(0, 2).reverse(), ...frames.slice(2)] : frames
  }
}
