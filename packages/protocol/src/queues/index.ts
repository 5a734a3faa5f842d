// How a queue's jobs are ordered, counted and chosen. Servers and clients share it, so both hand out the same jobs in the same order.

export * from './claim-transaction.ts'
export * from './job-choice.ts'
export * from './job-handle.ts'
export * from './job-index.ts'
export * from './job-listing.ts'
export * from './job-queries.ts'
export * from './queue-extension.ts'
export type * from './queue-maintenance.ts'
export * from './rate-log.ts'
export { DueSearch } from './row-list.ts'
export { firstIndex } from './sorting.ts'
