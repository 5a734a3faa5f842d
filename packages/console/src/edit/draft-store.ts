// The unsaved edits of one tab, and the rules for when they end. A draft may hold secrets, so it is never written to the browser's storage.
//
// Signing out or removing the users discards all drafts. If the sign-in ends otherwise, as a restart ends that of a token, somebody else
// may sign in next. So only the drafts that were written without a user stay: the token alone gave access to their nodes.

import type { VisitReply } from '@tskeeper/server/internal/admin/console/api'
import { toEditorText } from './editor-text.ts'

/** A node's data with the fields that tell whether it has changed. */
export interface NodeText {
  readonly text: string
  readonly version: number
  readonly czxid: number
}

export interface Draft {
  /** The data that the edit replaces. */
  readonly base: NodeText
  readonly typed: string
  /** The data of the last attempt to save, which may have been applied although its reply was lost. */
  readonly sent?: string
}

export interface StoredDraft {
  readonly path: string
  readonly draft: Draft
  /** The sign-in in which the edit began. */
  readonly signInId: string
  /** Whether a user was added at any change of the draft, so that it may contain protected data. */
  readonly isProtected: boolean
}

export interface DraftStore {
  readonly drafts: readonly StoredDraft[]
  /** Whether the end of a sign-in has discarded edits, and the user has not dismissed the message yet. */
  readonly hasDiscarded: boolean
}

export const NO_DRAFTS: DraftStore = { drafts: [], hasDiscarded: false }

export function isChanged({ draft }: StoredDraft): boolean {
  return draft.typed !== toEditorText(draft.base.text)
}

/** Null removes the node's draft. */
export function withDraft(store: DraftStore, path: string, draft: Draft | null, visit: VisitReply): DraftStore {
  const others = store.drafts.filter((each) => each.path !== path)
  if (draft === null) return { ...store, drafts: others }
  const before = store.drafts.find((each) => each.path === path)
  const signInId = before?.signInId ?? visit.signInId
  const isProtected = before?.isProtected === true || visit.identities.length > 0
  return { ...store, drafts: [...others, { path, draft, signInId, isProtected }] }
}

/** A restart that keeps the sign-in forgets the users, but keeps the drafts: the operator adds the user again, and saves. */
export function afterVisitChange(store: DraftStore, before: VisitReply | 'out', now: VisitReply | 'out'): DraftStore {
  if (before === 'out') return store
  if (now !== 'out' && now.signInId === before.signInId) return now.usersRemovedMs > before.usersRemovedMs ? NO_DRAFTS : store
  const changed = store.drafts.filter(isChanged)
  const drafts = changed.filter(({ isProtected }) => !isProtected)
  return { drafts, hasDiscarded: store.hasDiscarded || drafts.length < changed.length }
}
