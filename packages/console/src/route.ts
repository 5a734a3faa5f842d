// Every view has its own URL. Routes are in the fragment, which browsers do not send to the server.

import type { JobState } from '@tskeeper/server/internal/admin/console/api'

/** The views of a node: its current state, its history, and the changes in its subtree. */
export type NodePage = 'tree' | 'history' | 'changes'

/** A page of a queue's jobs. */
export interface JobListChoice {
  readonly state: JobState
  /** Lists only the jobs of this group. */
  readonly group?: string | undefined
  /** For each earlier page, the name of its last job. */
  readonly cursors: readonly string[]
}

export type Route =
  | { readonly page: 'overview' }
  | { readonly page: NodePage; readonly path: string; readonly jobs?: JobListChoice }
  | { readonly page: 'search'; readonly text: string }
  | { readonly page: 'sessions'; readonly id: string | null }
  | { readonly page: 'top' }
  | { readonly page: 'timeline' }
  | { readonly page: 'log' }
  | { readonly page: 'configuration' }

const JOB_LIST = /^(#\/tree\/.*)\?jobs=(waiting|delayed|running|failed|all)(?:&group=([^&]+))?((?:&after=[^&]*)*)$/

/** Parses a fragment such as `#/tree/brokers/ids`. An unknown fragment leads to the overview. */
export function parseRoute(hash: string): Route {
  const [, node = hash, state, group, after = ''] = JOB_LIST.exec(hash) ?? []
  const cursors = after.split('&after=').slice(1).map(decoded)
  const jobs = state && { jobs: { state: state as JobState, ...(group && { group: decoded(group) }), cursors } }
  const [, page = '', ...names] = node.replace(/^#/, '').split('/')
  switch (page) {
    case 'tree':
    case 'history':
    case 'changes':
      return { page, path: `/${names.map(decoded).filter(Boolean).join('/')}`, ...jobs }
    case 'search':
      return { page, text: decoded(names.join('/')) }
    case 'sessions':
      return { page, id: names[0] === undefined || names[0] === '' ? null : decoded(names[0]) }
    case 'top':
    case 'timeline':
    case 'log':
    case 'configuration':
      return { page }
    default:
      return { page: 'overview' }
  }
}

export function routeHash(route: Route): string {
  switch (route.page) {
    case 'overview':
      return '#/'
    case 'tree':
    case 'history':
    case 'changes':
      return `#/${route.page}${route.path.split('/').map(encodeURIComponent).join('/')}${route.jobs ? jobListQuery(route.jobs) : ''}`
    case 'search':
      return `#/search/${encodeURIComponent(route.text)}`
    case 'sessions':
      return route.id === null ? '#/sessions' : `#/sessions/${encodeURIComponent(route.id)}`
    case 'top':
    case 'timeline':
    case 'log':
    case 'configuration':
      return `#/${route.page}`
  }
}

function jobListQuery({ state, group, cursors }: JobListChoice): string {
  // A group can hold half of a surrogate pair, at which `encodeURIComponent` throws.
  const filter = group === undefined ? '' : `&group=${encodeURIComponent(group.replace(/\p{Cs}/gu, '\ufffd'))}`
  return `?jobs=${state}${filter}${cursors.map((name) => `&after=${encodeURIComponent(name)}`).join('')}`
}

/** Percent-decodes the text, or returns it unchanged if it is malformed, as a URL typed by hand can be. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
