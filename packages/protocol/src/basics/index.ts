// Platform-independent utilities that all packages share. They depend neither on the protocol's records nor on other packages.

export { addressText } from './address.ts'
export { AssertionError, assert } from './assert.ts'
export { NO_BYTES, NO_VIEW } from './bytes.ts'
export { asError, messageOf } from './caught-errors.ts'
export { escapeControls, shellQuote, shownLines, shownText } from './escape-text.ts'
export { bareHexText, bytesAsHex, hexText } from './hex.ts'
export { numberAt, setNumberAt } from './int64.ts'
export { JAVA_INTEGER_MAX, JAVA_INTEGER_MIN, parseJavaInteger } from './java-integer.ts'
export { type LogFields, type Logger, silentLogger } from './logger.ts'
export { editDistance, isMisspelling, nearestName } from './nearest-name.ts'
export type { Random } from './random.ts'
export { Ring } from './ring-buffer.ts'
export * as rules from './rules/index.ts'
export { SeededRandom } from './seeded-random.ts'
export type { Clock, TimerHandle, Timers } from './time.ts'
export { isCertificateFor, isIpAddress, serverNameOption } from './tls-names.ts'
export { makeUuid, TimeUuids } from './uuid.ts'
export {
  COUNTER_EXHAUSTED,
  counterOf,
  EPOCH_MAX,
  epochEnd,
  epochOf,
  epochStart,
  isEpochStart,
  isSuccessor,
  ZXID_MAX,
} from './zxid.ts'
