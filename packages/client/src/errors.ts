import { type ErrorName, errorEntry, parentPath } from '@tskeeper/protocol'
import { inspected } from './callback-errors.ts'

/** Error codes that originate in the client. No server sends them. */
export type ClientErrorCode =
  /** The deadline passed before the reply arrived. */
  | 'TIMEOUT'
  /** The caller's signal was aborted. */
  | 'ABORTED'
  /** The client has been closed. */
  | 'CLOSED'
  /** The request is longer than servers accept. */
  | 'REQUEST_TOO_LARGE'
  /** The reply is longer than `maxReplyBytes`. */
  | 'REPLY_TOO_LARGE'
  /** A task under a lock finished, but the lock was lost meanwhile. The error has the task's `result`. */
  | 'LEASE_LOST'
  /** The job of a queue's `call` has finally failed. */
  | 'JOB_FAILED'
  /** The job of a queue's `call` was cancelled. */
  | 'JOB_CANCELLED'
  /** The job of a queue's `call` has ended, but no usable result has arrived. */
  | 'NO_RESULT'
  /** A server sent a code that this client does not know; `wireCode` has it. */
  | 'UNKNOWN_ERROR'

/** The protocol's error codes that a client can receive. */
export type WireErrorCode = Exclude<ErrorName, 'OK' | 'API_ERROR'>

/** Every code that a `ZooKeeperError` can have. */
export type ErrorCode = WireErrorCode | ClientErrorCode

/**
 * The kind of an error.
 *
 * - `connection`: the connection was lost, or the answer did not arrive: `mayHaveBeenApplied` says whether a write may have taken
 *   effect.
 * - `session`: the session is over (expired, closed, refused): a new client is needed.
 * - `server`: a server refused the operation.
 * - `usage`: the call itself is wrong or exceeds a size limit, or the caller cancelled it.
 * - `lease`: a task ran to its end, but perhaps not exclusively. Repeating it would repeat its work.
 * - `job`: the job of a queue's `call` has ended without a result. Repeating the call would put a new job.
 */
export type ErrorCategory = 'connection' | 'session' | 'server' | 'usage' | 'lease' | 'job'

/** The properties of an error other than its code and message. */
export interface ErrorDetails {
  readonly path?: string | null
  readonly wireCode?: number | null
  readonly mayHaveBeenApplied?: boolean
  readonly cause?: unknown
}

/**
 * These symbols identify the error classes across copies of this package: a project may have both `tskeeper` and
 * `@tskeeper/client`.
 */
const brand = Symbol.for('@tskeeper/client.ZooKeeperError')
const transactionBrand = Symbol.for('@tskeeper/client.TransactionError')

/** The client always rejects with this class or a subclass. Branch on `code`, not on the message. */
export class ZooKeeperError extends Error {
  override readonly name: string = 'ZooKeeperError'
  readonly code: ErrorCode
  /** The number in the protocol, or null for the client's own codes. */
  readonly wireCode: number | null
  /** The path of the operation, as the caller wrote it; null if it had none. */
  readonly path: string | null
  readonly category: ErrorCategory
  /** Whether a retry of the same call may succeed. */
  readonly isRetryable: boolean
  /**
   * Whether the failed call may have changed data. True if a write got no reply, or if a call that makes several requests
   * completed some of them (the message says which). If false, the call changed nothing.
   */
  readonly mayHaveBeenApplied: boolean

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause })
    this.code = code
    this.wireCode = details.wireCode ?? null
    this.path = details.path ?? null
    this.category = code === 'BAD_ARGUMENTS' && this.wireCode === null ? 'usage' : categoryOf(code)
    this.isRetryable = isRetryableCode(code)
    this.mayHaveBeenApplied = details.mayHaveBeenApplied ?? false
  }
}

mark(ZooKeeperError, brand)

/** A transaction that failed: `code` and `path` are those of the failed operation, and no operation has taken effect. */
export class TransactionError extends ZooKeeperError {
  /** Index of the failed operation, counted from 0. */
  readonly failedIndex: number
  /** The result of every operation: `OK` before the failed one, `RUNTIME_INCONSISTENCY` (not tried) after it. */
  readonly partCodes: readonly (ErrorCode | 'OK')[]

  constructor(
    code: ErrorCode,
    message: string,
    details: ErrorDetails,
    failedIndex: number,
    partCodes: readonly (ErrorCode | 'OK')[],
  ) {
    super(code, message, details)
    this.failedIndex = failedIndex
    this.partCodes = partCodes
  }
}

mark(TransactionError, transactionBrand)

/** Whether `error` is a `ZooKeeperError`, and has this `code` if you pass one. It narrows the type of `error`. */
export function isZooKeeperError<Code extends ErrorCode = ErrorCode>(
  error: unknown,
  code?: Code,
): error is ZooKeeperError & { readonly code: Code } & (Code extends 'LEASE_LOST' ? { readonly result: unknown } : unknown) {
  if (!hasBrand(error, brand)) return false
  const { code: own, wireCode, mayHaveBeenApplied } = error as ZooKeeperError
  if (code === undefined || code === own) return true
  // The caller spelled the code as other clients do, such as `NoNode` or -101, so its branch for this error would never run.
  if (letters(code) === letters(own) || (wireCode !== null && (code as unknown) === wireCode)) {
    const message = `isZooKeeperError: the code ${code} matches no error; write '${own}'`
    throw new ZooKeeperError('BAD_ARGUMENTS', message, { cause: error, mayHaveBeenApplied })
  }
  return false
}

function letters(code: unknown): string {
  return String(code)
    .toLowerCase()
    .replace(/^z|_|(?:error|exception)$/g, '')
}

/**
 * Returns a copy of the error with `mayHaveBeenApplied` set and `change` appended to the message. Use it when earlier requests of
 * a failed call may have changed data.
 */
export function afterChange(error: unknown, change: string): unknown {
  if (!isZooKeeperError(error)) return error
  const message = `${error.message}; ${change}`
  const details = { path: error.path, wireCode: error.wireCode, mayHaveBeenApplied: true, cause: error.cause }
  return error instanceof TransactionError
    ? new TransactionError(error.code, message, details, error.failedIndex, error.partCodes)
    : new ZooKeeperError(error.code, message, details)
}

/** Makes `instanceof` recognize errors from another copy of this package. Users' subclasses keep the default behaviour. */
function mark(errorClass: { readonly prototype: Error }, name: symbol): void {
  Object.defineProperty(errorClass.prototype, name, { value: true })
  Object.defineProperty(errorClass, Symbol.hasInstance, {
    value(this: unknown, error: unknown): boolean {
      return this === errorClass
        ? hasBrand(error, name)
        : Function.prototype[Symbol.hasInstance].call(this as typeof Error, error)
    },
  })
}

/** Tests for the brand symbol. Uses `typeof`, because `instanceof Object` fails for errors from another realm, as in Jest. */
function hasBrand(value: unknown, name: symbol): boolean {
  return typeof value === 'object' && value !== null && inspected(() => Reflect.get(value, name) === true, false)
}

/** The stack trace API of V8, which other engines may lack. */
export const stackApi: {
  readonly name: string
  stackTraceLimit?: number
  captureStackTrace?(target: object, above: unknown): void
} = Error

/** The errors of `withoutFrames` that have no stack trace yet. */
export const framelessErrors: WeakSet<Error> = new WeakSet()

/** Creates an error without the cost of a stack trace. `withCallerFrames` adds one if the error reaches the program. */
export function withoutFrames<T extends Error>(create: () => T): T {
  const limit = stackApi.stackTraceLimit
  // An assignment would throw under `--frozen-intrinsics`.
  if (stackApi.captureStackTrace === undefined || !Reflect.set(stackApi, 'stackTraceLimit', 0)) return create()
  try {
    const error = create()
    framelessErrors.add(error)
    return error
  } finally {
    Reflect.set(stackApi, 'stackTraceLimit', limit)
  }
}

/** Converts a numeric protocol error code to its name. */
export function errorCodeOf(wireCode: number): ErrorCode | 'OK' {
  const name = errorEntry(wireCode)?.name as ErrorName | undefined
  return name === undefined || name === 'API_ERROR' ? 'UNKNOWN_ERROR' : name
}

/** Creates the error for a reply with an error code. `kind` is the protocol's name of the operation, if `operation` is not. */
export function errorFromWire(
  wireCode: number,
  operation: string,
  path: string | null,
  kind: string = operation,
): ZooKeeperError {
  const code = errorCodeOf(wireCode)
  const meaning = errorEntry(wireCode)?.meaning ?? `the server answered with the unknown code ${wireCode}`
  const subject = path === null ? operation : `${operation} ${path}`
  const advice = code === 'NO_AUTH' ? neededPermission(kind, path) : adviceFor(code, kind, path, kind === operation)
  const message = `${subject}: ${meaning}${advice === null ? '' : `; ${advice}`} (${code})`
  return withoutFrames(() => new ZooKeeperError(code === 'OK' ? 'UNKNOWN_ERROR' : code, message, { wireCode, path }))
}

/** The first ZooKeeper release that supports each of the newer operations. */
const RELEASES: Readonly<Record<string, string>> = {
  addWatch: '3.6',
  getAllChildrenNumber: '3.6',
  getEphemerals: '3.6',
  multiRead: '3.6',
  reconfig: '3.5',
  removeWatches: '3.5',
  whoAmI: '3.7',
}

/** The permission that each operation needs. A create and a delete need it on the parent. */
const PERMISSIONS: Readonly<Record<string, string>> = {
  create: 'create',
  delete: 'delete',
  setData: 'write',
  setACL: 'admin',
  check: 'read',
  exists: 'read',
  getData: 'read',
  getChildren: 'read',
  getChildren2: 'read',
}

function neededPermission(operation: string, path: string | null): string | null {
  const permission = PERMISSIONS[operation]
  if (permission === undefined || path === null) return null
  const isOfParent = permission === operation
  return isOfParent && path === '/' ? null : `it needs the permission ${permission} on ${isOfParent ? parentPath(path) : path}`
}

/** Returns a hint for errors whose cause is not obvious from the code, or null. */
function adviceFor(code: ErrorCode | 'OK', operation: string, path: string | null, isPlainCall: boolean): string | null {
  if (code === 'NO_NODE' && operation === 'create' && path !== null) {
    // A part of a transaction has no such option.
    return `its parent ${parentPath(path)} is missing${isPlainCall ? ', and the option withParents creates it' : ''}`
  }
  if (code !== 'UNIMPLEMENTED') return null
  const release = RELEASES[operation]
  if (release !== undefined) return `it needs servers of release ${release} or newer`
  if (operation !== 'create') return null
  return 'containers need servers of release 3.5.1 or newer, and TTL nodes need release 3.5.3 or newer and the server setting extendedTypesEnabled=true'
}

function categoryOf(code: ErrorCode): ErrorCategory {
  switch (code) {
    case 'CONNECTION_LOSS':
    case 'TIMEOUT':
    case 'OPERATION_TIMEOUT':
    case 'REQUEST_TIMEOUT':
      return 'connection'
    case 'SESSION_EXPIRED':
    case 'SESSION_MOVED':
    case 'UNKNOWN_SESSION':
    case 'AUTH_FAILED':
    case 'SESSION_CLOSED_REQUIRE_SASL_AUTH':
    case 'CLOSED':
      return 'session'
    case 'ABORTED':
    case 'REQUEST_TOO_LARGE':
    case 'REPLY_TOO_LARGE':
      return 'usage'
    case 'LEASE_LOST':
      return 'lease'
    case 'JOB_FAILED':
    case 'JOB_CANCELLED':
    case 'NO_RESULT':
      return 'job'
    default:
      return 'server'
  }
}

function isRetryableCode(code: ErrorCode): boolean {
  switch (code) {
    case 'CONNECTION_LOSS':
    case 'TIMEOUT':
    case 'OPERATION_TIMEOUT':
    case 'REQUEST_TIMEOUT':
    case 'THROTTLED_OP':
    case 'NOT_READ_ONLY':
    case 'SESSION_MOVED':
    case 'RECONFIG_IN_PROGRESS':
    case 'NEW_CONFIG_NO_QUORUM':
      return true
    default:
      return false
  }
}
