/**
 * @deprecated `@tskeeper/server/time-text` remains for existing programs, and gains no exports.
 * @packageDocumentation
 */

export { readDuration, readTime, TimeError, timeText } from '../offline/time-format.ts'
