// Sockets that all read into one shared buffer. By default, Node allocates 64 KiB and a new object for each read.

import type { OnReadOpts, Socket } from 'node:net'

const BUFFER_BYTES = 64 * 1024

/** The input buffer of all sockets in this thread. A receiver must not use it after its callback has returned. */
export const sharedInputBytes: Uint8Array = new Uint8Array(BUFFER_BYTES)
export const sharedInputView: DataView = new DataView(sharedInputBytes.buffer)

/** Receives a socket's input as `bytes[0, length)`, which is valid only during the call. */
export type SocketDataCallback = (bytes: Uint8Array, view: DataView, length: number) => void

/** Passes the `data` events of a paused socket to `receive`. This does not use the shared buffer. */
export function forwardDataEvents(socket: Socket, receive: SocketDataCallback): Socket {
  socket.on('data', (chunk: Buffer) => receive(chunk, new DataView(chunk.buffer, chunk.byteOffset, chunk.length), chunk.length))
  socket.resume()
  return socket
}

/** The `onread` option of a socket that reads into the shared buffer. Its input goes to `receive` instead of `data` events. */
export function sharedBufferReader(receive: SocketDataCallback): OnReadOpts {
  const callback = (length: number): boolean => {
    receive(sharedInputBytes, sharedInputView, length)
    return true
  }
  return { buffer: sharedInputBytes, callback }
}
