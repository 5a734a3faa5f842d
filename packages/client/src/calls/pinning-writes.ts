// Pins a container that a `set` or a transaction has given its first value, so that servers do not delete the value with the container.
//
// The reply to the write names such containers (see the protocol's `pin-request.ts`). So all other writes cost no further request and
// settle in order, and a server without the extension causes no pin. The leader keeps the container while it waits for the pin.

import { type Acl, childPath, hasMaskedPasswordHash, Op, PIN_NAME, READ_ACL, withoutTemporaryEntries } from '@tskeeper/protocol'
import { whenAborted } from '../abort-listeners.ts'
import { PRECEDES_CLOSE_OPTION } from '../connection/request.ts'
import { afterChange, type ErrorCode, isZooKeeperError, ZooKeeperError } from '../errors.ts'
import { type MultiOp, multi } from '../operations/multi-operations.ts'
import type { Operation } from '../operations/operation.ts'
import { exists, getAcl } from '../operations/read-operations.ts'
import { create2, type SetDataBody, setData } from '../operations/write-operations.ts'
import type { TransactionResult } from '../results.ts'
import { afterDeadline } from '../runtime/deadline.ts'
import type { Session } from '../session/session.ts'
import type { Stat } from '../stat.ts'
import { pinAdvice, untilPinned } from './pin-refusals.ts'
import { abortableSleep, type CallLimits } from './retry-loop.ts'

/** What a write needs to add pins. */
export interface PinContext {
  readonly session: Session
  /** The call's deadline and signal. They end its wait for a pin, but not the attempts to create one. */
  readonly limits: CallLimits | null
}

interface Container {
  readonly path: string
  readonly serverPath: string
}

const RETRY_DELAY_MS = 100
const PIN_OPTIONS = { deadlineMs: Number.POSITIVE_INFINITY, [PRECEDES_CLOSE_OPTION]: true } as const
const SESSION_END_CODES: readonly ErrorCode[] = ['SESSION_EXPIRED', 'AUTH_FAILED', 'CLOSED']

/** `setData`, whose result waits for the pin if the server asks for one. */
export const pinningSetData: Operation<SetDataBody & PinContext, Stat> = {
  ...setData,
  mayNeedPin: true,
  decode: (input, request) => {
    const stat = setData.decode(input, request)
    if (input.remaining() === 0 || !request.body.session.settings.addsPins) return stat
    return afterPins(request.body, [{ path: request.path ?? '', serverPath: request.serverPath }], stat)
  },
}

/** `multi`, whose result waits for the pins that the server asks for. */
export function pinningMulti(context: PinContext): Operation<readonly MultiOp[], TransactionResult[]> {
  return {
    ...multi,
    mayNeedPin: true,
    decode: (input, request) => {
      const results = multi.decode(input, request)
      if (input.remaining() === 0 || !context.session.settings.addsPins) return results
      const containers = new Map<string, Container>()
      const indexes = new Set<number>()
      while (input.remaining() > 0) indexes.add(input.readInt())
      for (const [index, part] of request.body.entries()) {
        if (indexes.has(index)) containers.set(part.serverPath, part)
        else if (part.op === Op.delete) containers.delete(part.serverPath)
      }
      return afterPins(context, [...containers.values()], results)
    },
  }
}

/** Returns a promise in place of `result`. The request's own promise adopts it, which spares all other writes a wrapper. */
function afterPins<T>({ session, limits }: PinContext, containers: readonly Container[], result: T): T {
  const path = containers[0]?.path ?? null
  const { signal, deadlineMs } = limits?.remaining() ?? {}
  return new Promise<T>((resolve, reject) => {
    const fail = (error: unknown): void => {
      stop()
      reject(afterChange(error, `the write was carried out, but ${pinProblem(error, path)}`))
    }
    const giveUp = (code: 'TIMEOUT' | 'ABORTED'): void =>
      fail(new ZooKeeperError(code, `the call ended while it waited for a pin (${code})`, { path, cause: signal?.reason }))
    const timer = afterDeadline(session.settings.runtime, deadlineMs, () => giveUp('TIMEOUT'))
    const stopListening = whenAborted(signal, () => giveUp('ABORTED'))
    const stop = (): void => {
      timer?.cancel()
      stopListening()
    }
    Promise.all(containers.map((container) => pin(session, container))).then(() => {
      stop()
      resolve(result)
    }, fail)
  }) as T
}

function pinProblem(error: unknown, path: string | null): string {
  if (isZooKeeperError(error, 'NO_NODE'))
    return 'a server or another client deleted the container, with its value, before it could be pinned'
  if (!isZooKeeperError(error) || error.category !== 'server')
    return `the container ${path} may lack the pin that keeps its value`
  return `without this pin its value vanishes with the container's last child: ${pinAdvice(error)}, and write again`
}

/** Call it while the write's reply is decoded, so that it notices the deletes that follow the write, and precedes `close`. */
async function pin(session: Session, container: Container): Promise<void> {
  const releaseClose = session.holdClose()
  const deletes = session.deletedPaths.track([container.serverPath])
  const deleteCount = deletes.writeCount()
  try {
    // Continue in a microtask, because the connection is still reading the reply.
    await Promise.resolve()
    await createPin(session, container, () => deletes.writeCount() !== deleteCount)
  } finally {
    deletes.stop()
    releaseClose()
  }
}

/**
 * Rejects if the pin is refused, if the session has ended or may have, or if the container is gone although this client has not deleted it.
 */
async function createPin(session: Session, { path, serverPath }: Container, isDeletedByUs: () => boolean): Promise<void> {
  for (;;) {
    try {
      const body = { data: new Uint8Array(0), acl: await pinAcl(session, path, serverPath), flags: 0, ttlMs: null }
      // A node at this path would be a successor.
      if (isDeletedByUs()) return
      const pinPaths = [childPath(path, PIN_NAME), childPath(serverPath, PIN_NAME)] as const
      return await untilPinned(session.request(create2, ...pinPaths, body, null, PIN_OPTIONS), () =>
        session.request(exists, ...pinPaths, undefined, null, PIN_OPTIONS),
      )
    } catch (error) {
      if (isDeletedByUs()) return
      if (!isZooKeeperError(error) || SESSION_END_CODES.includes(error.code) || error.code === 'NO_NODE') throw error
      if (error.code === 'CONNECTION_LOSS' && session.isSuspect) throw error
      if (error.code === 'NODE_EXISTS') return
      if (!error.isRetryable) throw error
    }
    await abortableSleep(session.settings.runtime, RETRY_DELAY_MS)
  }
}

/** The container's ACL, as far as this client may see it. The pin has no data, and deleting it needs only its parent's permission. */
async function pinAcl(session: Session, path: string, serverPath: string): Promise<readonly Acl[]> {
  try {
    const { acl } = await session.request(getAcl, path, serverPath, undefined, null, PIN_OPTIONS)
    const isMasked = acl.some(hasMaskedPasswordHash)
    return isMasked ? READ_ACL : withoutTemporaryEntries(acl)
  } catch (error) {
    if (isZooKeeperError(error, 'NO_AUTH')) return READ_ACL
    throw error
  }
}
