// Writes directly to a socket's native handle, bypassing its stream.
//
// The kernel accepts nearly every write at once. The stream's bookkeeping (a callback, a tick and several objects per write) is
// then most of the JavaScript work. Without it, an event for 10,000 clients takes half the time.

import type { Socket } from 'node:net'
import { assert } from '@tskeeper/core'
import { type StreamBinding, type StreamHandle, streamBinding, type WriteRequest } from './stream-binding.ts'

/** The socket's native handle if it can be written to directly, else null. */
export function directHandle(socket: Socket): StreamHandle | null {
  if (streamBinding === null) return null
  const { _handle: handle } = socket as unknown as { _handle?: unknown }
  return isStreamHandle(handle) ? handle : null
}

/** A request object for reuse. A write that completes synchronously leaves its request unchanged. */
let spareRequest: WriteRequest | null = null

/**
 * Writes all of `bytes`. Returns true if the array may be reused now; otherwise it may be reused once `complete` is called. If
 * the connection is broken, `complete` receives false, possibly before this function returns.
 */
export function writeDirectly(
  handle: StreamHandle,
  bytes: Uint8Array,
  complete: (isGood: boolean) => void,
  binding: StreamBinding | null = streamBinding,
): boolean {
  assert(binding !== null, 'the stream binding must exist if a native handle is in use')
  const request = spareRequest ?? new binding.WriteWrap()
  spareRequest = null
  if (handle.writeBuffer(request, bytes) !== 0) {
    complete(false)
    return true
  }
  if (binding.streamBaseState[binding.kLastWriteWasAsync] === 0) {
    spareRequest = request
    return true
  }
  request.buffer = bytes
  request.oncomplete = (status) => {
    request.buffer = null
    complete(status === 0)
  }
  return false
}

function isStreamHandle(handle: unknown): handle is StreamHandle {
  return typeof handle === 'object' && handle !== null && typeof (handle as Partial<StreamHandle>).writeBuffer === 'function'
}
