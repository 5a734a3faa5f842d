/** The kinds of wrong replies that the generator detects. Any of them invalidates the benchmark. */
export type ViolationKind =
  | 'frame length'
  | 'reply order'
  | 'unexpected reply'
  | 'error code'
  | 'zxid order'
  | 'handshake'
  | 'payload'
  | 'stat'
  | 'version order'
  | 'stale read'
  | 'path'
  | 'children'
  | 'watch event'
  | 'final state'

/** The index of the control session, which prepares a run and checks its result. */
export const CONTROL_SESSION_INDEX = -1

/** A reply that no correct server sends. It ends the run, because the figures of such a server mean nothing. */
export class Violation extends Error {
  readonly kind: ViolationKind
  /** The index of the session that saw it, or `CONTROL_SESSION_INDEX`. */
  readonly sessionIndex: number

  constructor(kind: ViolationKind, sessionIndex: number, detail: string) {
    super(`${kind}, session ${sessionIndex}: ${detail}`)
    this.name = 'Violation'
    this.kind = kind
    this.sessionIndex = sessionIndex
  }
}
