// `/history?question=...`: the history queries of commands such as `tskeeper why --admin`. The caller sees only what
// `change-access-filter.ts` in the history package allows.

import type { Moment } from '@tskeeper/history/point-in-time'
import type { HistoryQuery } from '@tskeeper/history/query'
import { validatePath } from '@tskeeper/protocol/server'
import type { HttpResponse } from '../../runtime/http.ts'
import type { HistoryQueryGate } from '../history-query-gate.ts'
import { commandFailure } from './command.ts'
import type { RouteHandler } from './router.ts'

const NAME = 'history'

export function historyHandler(admission: HistoryQueryGate): RouteHandler {
  return (request, access): HttpResponse => {
    const historyQuery = parseQuestion(request.query.get('question') ?? '')
    if (historyQuery === null)
      return commandFailure(NAME, 'question must be a valid history query in JSON, as tskeeper history sends it', 400)
    const body = admission.submit(historyQuery, { access, isVisitor: false, ended: request.ended })
    if ('error' in body) return commandFailure(NAME, body.error, body.status)
    // Spaces are a safe filler, because JSON allows leading whitespace.
    return { status: 200, headers: { 'Content-Type': 'application/x-ndjson' }, body, filler: ' ' }
  }
}

/** Returns null if the text is not a valid query. */
function parseQuestion(text: string): HistoryQuery | null {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    return null
  }
  if (typeof value !== 'object' || value === null) return null
  const field = (name: string): unknown => Reflect.get(value, name) ?? null
  const isJournal = field('ask') === 'journal'
  const path = field('path') ?? (isJournal ? '/' : null)
  if (typeof path !== 'string' || validatePath(path) !== null) return null
  const sessions = field('sessions') ?? undefined
  if (sessions !== undefined && !isStringArray(sessions)) return null
  if (isJournal) return sessions === undefined ? null : { ask: 'journal', sessions, path }
  const moments = ['since', 'until', 'at', 'from', 'to'].map((name) => field(name))
  if (!moments.every((moment) => moment === null || isMoment(moment))) return null
  const [since = null, until = null, at = null, from = null, to = null] = moments
  const countMax = field('countMax')
  const pruned = field('pruned') ?? []
  const jobs = field('jobs') ?? undefined
  if (!isStringArray(pruned)) return null
  if (jobs !== undefined && jobs !== 'names' && jobs !== 'none') return null
  switch (field('ask')) {
    case 'changes':
      if (countMax !== null && !Number.isSafeInteger(countMax)) return null
      return {
        ask: 'changes',
        path,
        isRecursive: field('isRecursive') === true,
        since,
        until,
        countMax: countMax as number | null,
        pruned,
        jobs,
        sessions,
      }
    case 'story':
      return { ask: 'story', path, until }
    case 'tree':
      return { ask: 'tree', path, isDeep: field('isDeep') === true, at, pruned, jobs }
    case 'difference':
      return from === null ? null : { ask: 'difference', path, from, to }
    default:
      return null
  }
}

function isStringArray(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((each) => typeof each === 'string')
}

function isMoment(value: unknown): value is Moment {
  if (typeof value !== 'object' || value === null) return false
  return Number.isFinite(Reflect.get(value, 'zxid')) || Number.isFinite(Reflect.get(value, 'timeMs'))
}
