// Bugs in the signals and tokens of leases. The client's classes are private, so its bugs forge replies to its pings.

import type { TransportConnection, TransportHandler, TransportTarget } from '@tskeeper/client'
import { REPLY_HEADER_SIZE, Xid } from '@tskeeper/protocol'
import { type Lease, type MultiLease, MultiLock, ReadWriteLock } from '@tskeeper/recipes'
import type { OriginalMethod } from '../probe/patch-method.ts'
import { RecipeFactory } from '../workload/recipe-factory.ts'
import { VirtualTransport } from '../world/machine-client-runtime.ts'
import { type Mutant, methodMutant } from './mutant.ts'

const XID_AT = 4

export const LEASE_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'ping-confirms-later-ping',
    'the late reply to a ping also confirms the pings that were sent after it',
    ['exclusive locks'],
    VirtualTransport,
    'connect',
    (original) => confirmingPings(original, (xid) => xid === Xid.ping),
  ),
  methodMutant(
    'reply-confirms-later-ping',
    'the late reply to a request also confirms the pings that were sent after it',
    ['exclusive locks'],
    VirtualTransport,
    'connect',
    (original) => confirmingPings(original, (xid) => xid > 0),
  ),
  methodMutant(
    'downgrade-takes-new-token',
    "a downgraded lease has the zxid of its new node as its token, which exceeds a waiting writer's",
    ['fencing tokens grow'],
    RecipeFactory,
    'downgrade',
    (original) =>
      async function (this: object, ...call: Parameters<RecipeFactory['downgrade']>): Promise<Lease> {
        const reading = (await original.apply(this, call)) as Lease
        const stat = await call[0].exists(reading.path).catch(() => null)
        return Object.defineProperty(reading, 'fencingToken', { value: stat?.czxid ?? reading.fencingToken })
      },
  ),
  methodMutant(
    'downgrade-signals-late',
    "a writer's signal fires only when the reply to its downgrade arrives",
    ['exclusive locks'],
    ReadWriteLock,
    'downgrade',
    (original) =>
      function (this: object, ...call: Parameters<ReadWriteLock['downgrade']>): Promise<Lease> {
        const { signal } = call[0]
        // Node calls the listeners of a signal through its method `dispatchEvent`.
        Object.defineProperty(signal, 'dispatchEvent', { configurable: true, value: () => true })
        return (original.apply(this, call) as Promise<Lease>).finally(() => {
          Reflect.deleteProperty(signal, 'dispatchEvent')
          signal.dispatchEvent(new Event('abort'))
        })
      },
  ),
  methodMutant(
    'one-token-for-all-locks',
    'a multi-lock gives each of its locks the largest token',
    ['fencing tokens grow'],
    MultiLock,
    'acquire',
    (original) =>
      async function (this: object, ...call: Parameters<MultiLock['acquire']>): Promise<MultiLease> {
        const joint = (await original.apply(this, call)) as MultiLease
        const value = joint.leases.reduce((largest, { fencingToken }) => (fencingToken > largest ? fencingToken : largest), 0n)
        for (const lease of joint.leases) Object.defineProperty(lease, 'fencingToken', { value })
        return joint
      },
  ),
]

/** Injects a forged ping reply after each reply whose xid passes `isChosen`. The client matches it to its oldest unanswered ping. */
function confirmingPings(connect: OriginalMethod, isChosen: (xid: number) => boolean): VirtualTransport['connect'] {
  return function (this: object, target: TransportTarget, handler: TransportHandler): TransportConnection {
    let input = Buffer.alloc(0)
    const deliver = (frame: Buffer): void =>
      handler.onData(frame, new DataView(frame.buffer, frame.byteOffset, frame.length), frame.length)
    const forging: TransportHandler = {
      onOpen: () => handler.onOpen(),
      onDrain: () => handler.onDrain(),
      onClose: (error) => handler.onClose(error),
      onData(bytes, _view, length) {
        input = Buffer.concat([input, bytes.subarray(0, length)])
        while (input.length >= XID_AT && input.length >= XID_AT + input.readInt32BE(0)) {
          const frame = input.subarray(0, XID_AT + input.readInt32BE(0))
          input = input.subarray(frame.length)
          deliver(frame)
          if (!isChosen(frame.readInt32BE(XID_AT))) continue
          const forged = Buffer.from(frame.subarray(0, XID_AT + REPLY_HEADER_SIZE))
          forged.writeInt32BE(REPLY_HEADER_SIZE, 0)
          forged.writeInt32BE(Xid.ping, XID_AT)
          deliver(forged)
        }
      },
    }
    return connect.call(this, target, forging) as TransportConnection
  }
}
