/**
 * @deprecated `@tskeeper/server/text-file` remains for existing programs, and gains no exports.
 * @packageDocumentation
 */

export { readText, readTextAsBytes, TextError, type TextLine, textLines } from '@tskeeper/storage/disk/text-file'
