import { participants, serverNames } from '@tskeeper/core'
import type { EnsembleView, ServerView } from '../status/server-view.ts'
import { NOT_SERVING_TEXT } from './four-letter-word-definition.ts'

export const AWAITS_RESTORE_TEXT =
  'No client is admitted until the data is restored: run tskeeper restore. To start without a restore, remove awaitRestore from each zoo.cfg, and restart the members. In Kubernetes, use the commands in the log of the first pod instead.'

/**
 * The reason why this server would serve no new client, even in read-only mode; null if it would serve one. All readiness checks
 * of the admin port use this function.
 */
export function readinessProblem(view: ServerView): string | null {
  if (view.servingState === 'not serving') return whyNotServing(view) ?? NOT_SERVING_TEXT
  if (view.awaitsRestore) return AWAITS_RESTORE_TEXT
  return view.areClientPortsOpen ? null : 'A client port is not open. If that lasts, the log has the reason.'
}

/** Explains to operators why an ensemble member is not serving. Null while it serves, and for a standalone server. */
export function whyNotServing({ servingState, ensemble }: Pick<ServerView, 'servingState' | 'ensemble'>): string | null {
  if (servingState !== 'not serving' || ensemble === null) return null
  const { serverId, waitingFor } = ensemble
  return waitingFor === null
    ? phaseText(ensemble)
    : `Server ${serverId} waits for ${waitingFor}${/[.?]$/.test(waitingFor) ? '' : '.'}`
}

function phaseText({ serverId, isArchive, leaderId, phase, membership }: EnsembleView): string {
  const others = serverNames(
    participants(membership)
      .map(({ id }) => id)
      .filter((id) => id !== serverId),
  )
  if (leaderId === null || phase === 'election')
    return `Server ${serverId} looks for a leader, which takes a quorum. Do ${others} run, and can the servers reach each other?`
  if (leaderId === serverId)
    return `Server ${serverId} is elected and waits until a quorum follows. Can ${others} reach its quorum port?`
  if (phase === 'broadcast' && isArchive)
    return `Server ${serverId} is an archive, and serves no clients. It follows server ${leaderId}.`
  if (phase === 'broadcast') return `Server ${serverId} is about to serve, with server ${leaderId} as its leader.`
  return `Server ${serverId} has found its leader, server ${leaderId}, which brings it up to date.`
}
