// Health checks for load balancers and probes, which look only at the HTTP status.
//
// `/health/live` reports that the process responds. It succeeds without a quorum too, because a restart would not restore one.
// `/health/ready` reports whether clients can read and write here.
//
// In Kubernetes the pods also query each other's `/health/member` before one of them starts or stops.

import { formatMembership } from '@tskeeper/core'
import type { HttpHandler, HttpResponse } from '../../runtime/http.ts'
import type { ServerView } from '../../status/server-view.ts'
import { readinessProblem } from '../why-not-serving.ts'
import type { AdminContext } from './admin-context.ts'
import { type JsonObject, jsonText } from './json-format.ts'
import { errorPage } from './router.ts'

const HEALTH_PATH = '/health'

export function healthHandler({ view, runtime: { intent } }: AdminContext): HttpHandler {
  return ({ method, path }) => {
    const isMember = intent !== undefined && path === `${HEALTH_PATH}/member`
    if (!isMember && path !== `${HEALTH_PATH}/live` && path !== `${HEALTH_PATH}/ready`) return errorPage(404, 'Not Found')
    // HAProxy checks with `OPTIONS` by default, and needs the same status.
    if (method !== 'GET' && method !== 'OPTIONS') return errorPage(405, 'Method Not Allowed')
    if (isMember) return memberState(view, intent())
    return path.endsWith('live') ? healthResponse(200, { live: true }) : readiness(view)
  }
}

function readiness(view: ServerView): HttpResponse {
  const reason = whyNotReady(view)
  return reason === null
    ? healthResponse(200, { ready: true, server_state: view.mode, reason })
    : healthResponse(503, { ready: false, server_state: null, reason })
}

function memberState(view: ServerView, intent: string): HttpResponse {
  const { ensemble } = view
  const membership = ensemble === null ? null : formatMembership(ensemble.membership)
  const reason = whyNotReady(view)
  return healthResponse(200, { server_id: ensemble?.serverId ?? null, membership, reason, intent, tree: treeState(view) })
}

function treeState(view: ServerView): 'used' | 'awaits restore' | null {
  if (view.awaitsRestore) return 'awaits restore'
  return view.isTreeUsed ? 'used' : null
}

function whyNotReady(view: ServerView): string | null {
  if (view.servingState === 'read-only') return 'The server has no leader and serves only clients that allow read-only mode.'
  return readinessProblem(view)
}

/** The response describes the current moment, so proxies must not cache it. */
function healthResponse(status: number, fields: JsonObject): HttpResponse {
  return { status, headers: { 'Content-Type': 'application/json', 'Cache-Control': 'no-store' }, body: `${jsonText(fields)}\n` }
}
