// The types of the console's HTTP API. The web page is compiled against this file.
//
// Zxids are numbers. Session ids are hex strings such as `0x100000dfeea0010`, because a JSON number cannot hold 64 bits. Times
// are in milliseconds, and timestamps count from 1970.

import type { AbsentMember } from './api/members.ts'

export { shellQuote } from '@tskeeper/protocol/basics'
export { HistoryField } from '../../telemetry/metrics/series-fields.ts'
export { type ClientLoad, type SubtreeSize, type TopReport, type TopView, TopViewer } from '../../telemetry/top/top-view.ts'
export type * from './api/edits.ts'
export type * from './api/history.ts'
export type * from './api/members.ts'
export type * from './api/overview.ts'
export type * from './api/recipes.ts'
export type * from './api/server.ts'
export type * from './api/sessions.ts'
export type * from './api/tree.ts'

// Sign-in, and the identities of the signed-in operator.

/** The server and the operator's session, as shown in the page header. */
export interface VisitReply {
  /** The tskeeper version. */
  readonly version: string
  readonly hostName: string
  /** Null for a standalone server. */
  readonly serverId: number | null
  /** Differs after a sign-out, which a hidden tab may have missed. It grants no access. */
  readonly signInId: string
  /** When the operator last removed the users; 0 if not since the server started. */
  readonly usersRemovedMs: number
  /** Changes with the users and their passwords. `identities` does not show a new password. */
  readonly usersVersion: number
  /** The identities used to read the tree, in addition to `world:anyone`. */
  readonly identities: readonly IdentityView[]
  /** `skipACL=yes`: everybody may read everything. */
  readonly isAclSkipped: boolean
  /**
   * `off`: editing is disabled in the configuration. `unknown`: the operator may not edit, because no ACL names any of the
   * operator's identities. Quickstart's server needs no such identity.
   */
  readonly editing: 'on' | 'off' | 'unknown'
}

export interface IdentityView {
  readonly scheme: string
  readonly user: string
}

/** A short-lived token for signing in to another member's console. */
export interface PassReply {
  /** The sign-in token, which replaces the password; null if the members have no shared password. */
  readonly pass: string | null
}

export interface SignInRequest {
  readonly password: string
}

export interface SignOutReply {
  /** The members at which the sign-in may still be valid. */
  readonly absent: readonly AbsentMember[]
}

/** Like `addauth digest user:password`, for this console session only. */
export interface AddIdentityRequest {
  readonly user: string
  readonly password: string
}

/** The body of an error response. */
export interface Refusal {
  readonly error: RefusalCode
  /** A human-readable sentence. */
  readonly message: string
}

export type RefusalCode =
  | 'signed out'
  | 'wrong password'
  | 'too many attempts'
  | 'no such node'
  | 'not allowed'
  | 'not serving'
  | 'bad request'
  | 'too long'
  | 'conflict'
  | 'busy'
  | 'no history'
