/** A snapshot is unusable. Recovery then tries an older one. */
export class CorruptSnapshotError extends Error {
  readonly file: string
  /** The parser or a decompressor has met the end of the file too early. */
  readonly isCutShort: boolean

  constructor(file: string, what: string, options?: { readonly cause?: unknown }) {
    super(`corrupt snapshot ${file}: ${what}`, options)
    this.name = 'CorruptSnapshotError'
    this.file = file
    this.isCutShort = /\bends\b|truncated|unexpected end/.test(what)
  }
}
