// The public API without a platform: programs that import this module pass a `runtime`.

export { type Acl, CREATOR_ALL_ACL, OPEN_ACL, Perm, READ_ACL } from '@tskeeper/protocol'
export { type LogFields, type Logger, makeUuid, silentLogger } from '@tskeeper/protocol/basics'
export { whenAborted } from './abort-listeners.ts'
export { type DataInput, decodeJson, decodeText, encodeJson, encodeText } from './data-encoding.ts'
export { digestMd5 } from './digest-md5.ts'
export {
  afterChange,
  type ErrorCategory,
  type ErrorCode,
  isZooKeeperError,
  TransactionError,
  ZooKeeperError,
} from './errors.ts'
export type * from './options.ts'
export { type FieldsFirstLogger, fromPino } from './pino.ts'
export type * from './results.ts'
export { type BoundedRetryOptions, retries } from './retry.ts'
export { afterDeadline, type DeadlineRuntime } from './runtime/deadline.ts'
export type * from './runtime/runtime.ts'
export type { SaslExchange, SaslMechanism, SaslServer } from './sasl.ts'
export type { ConnectOptions } from './session/until-connected.ts'
export type { Stat } from './stat.ts'
export type { ClientState, StateChange } from './state.ts'
export * from './transaction.ts'
export type { Pem, TlsOptions } from './transport/tls-options.ts'
export type * from './transport/transport.ts'
export type * from './watch/watch-event.ts'
export { connect, ZooKeeper } from './zookeeper.ts'
