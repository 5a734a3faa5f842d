// The runtime of a client's process on a machine.

import type { ClientRuntime, Transport, TransportConnection, TransportHandler, TransportTarget } from '@tskeeper/client'
import type { NetworkConnection } from '@tskeeper/server'
import type { Machine } from './machine.ts'
import { machineClock, machineRandom, machineTimers } from './machine-runtime.ts'
import type { VirtualNetwork } from './virtual-network.ts'
import { systemError } from './virtual-socket.ts'

/** The client has its own, shorter connect timeout. This one only cleans up attempts that the client has abandoned. */
const CONNECT_TIMEOUT_MS = 60_000

export function machineClientRuntime(machine: Machine, network: VirtualNetwork): ClientRuntime {
  return {
    clock: machineClock(machine),
    timers: machineTimers(machine),
    random: machineRandom(machine),
    transport: asDirectTransport(new VirtualTransport(machine, network)),
    resolver: {
      resolve: (host, done) => {
        const address = network.addressOf(machine, host)
        if (address === null) done(systemError('ENOTFOUND'), [])
        else done(null, [address])
      },
    },
  }
}

/** Lets the client probe silent servers through this transport, as it does through Node's. */
export function asDirectTransport(transport: Transport): Transport {
  return Object.assign(transport, { [Symbol.for('tskeeper.directConnect')]: Reflect.get(transport, 'connect') })
}

export class VirtualTransport implements Transport {
  private readonly machine: Machine
  private readonly network: VirtualNetwork

  constructor(machine: Machine, network: VirtualNetwork) {
    this.machine = machine
    this.network = network
  }

  /** `onEnd` reports the server's end of the stream, which precedes the close. */
  connect(target: TransportTarget, handler: TransportHandler & { onEnd?(): void }): TransportConnection {
    let connection: NetworkConnection | null = null
    let isClosed = false
    const close = (error: Error | null): void => {
      if (isClosed) return
      isClosed = true
      handler.onClose(error)
    }
    const attempt = this.network.of(this.machine).connect(
      { host: target.address, port: target.port, timeoutMs: CONNECT_TIMEOUT_MS, noDelay: true, keepAlive: false },
      {
        onData: (bytes, view, length) => handler.onData(bytes, view, length),
        onDrain: () => handler.onDrain(),
        onEnd: () => {
          handler.onEnd?.()
          connection?.end()
        },
        onClose: close,
      },
      (error, made) => {
        connection = made
        if (error !== null) close(error)
        else handler.onOpen()
      },
    )
    return {
      write: (bytes, length) => connection?.write(bytes, length) ?? true,
      destroy: () => {
        if (connection !== null) connection.destroy()
        else {
          attempt.cancel()
          this.machine.after(0, () => close(null))
        }
      },
    }
  }
}
