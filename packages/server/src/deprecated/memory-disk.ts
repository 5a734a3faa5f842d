/**
 * @deprecated `@tskeeper/server/memory-disk` remains for existing programs, and gains no exports.
 * @packageDocumentation
 */

export { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
