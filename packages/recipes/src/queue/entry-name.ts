// The names of queue entries. They are described in `layouts`, which the console shares.

import { type checks, layouts } from '../arguments.ts'

export type EntryName = checks.layouts.EntryName
export const RANK_MAX: number = layouts.RANK_MAX
export const compareEntries: typeof layouts.compareEntries = layouts.compareEntries
export const entryKind: typeof layouts.entryPrefix = layouts.entryPrefix
export const isDelayed: typeof layouts.isDelayed = layouts.isDelayed
export const isRepeater: typeof layouts.isRepeatedRetry = layouts.isRepeatedRetry
export const keyMark: typeof layouts.keyPrefix = layouts.keyPrefix
export const keyMarkOf: typeof layouts.keyPrefixOf = layouts.keyPrefixOf
export const nameBeforeFailure: typeof layouts.nameBeforeFailure = layouts.nameBeforeFailure
export const parseEntryName: typeof layouts.parseEntryName = layouts.parseEntryName
export const retryName: typeof layouts.retryName = layouts.retryName
