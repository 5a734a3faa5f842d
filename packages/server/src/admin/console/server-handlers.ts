// The API calls for the status, sessions, log and configuration of this server and of all members.

import type { MemberReplies } from './api.ts'
import { type ApiHandlers, type ConsoleDeps, jsonHandler, readOnlyCallOf } from './api-call.ts'
import { describeConfiguration } from './configuration-view.ts'
import { LiveMetricsFeed } from './live-metrics-feed.ts'
import { LOCAL_QUERY_HANDLERS } from './members/local-query-handlers.ts'
import type { MemberQueryClient } from './members/member-query-client.ts'
import { Refused } from './refused-error.ts'
import { eventStreamResponse } from './responses.ts'

const GATHERED: readonly (keyof MemberReplies)[] = [
  'samples',
  'sessions',
  'session',
  'addresses',
  'watches',
  'log',
  'top',
  'restorable',
]

export function serverHandlers(deps: ConsoleDeps, members: MemberQueryClient): ApiHandlers {
  const { config, view, runtime, series } = deps
  const feed = new LiveMetricsFeed(series, () => members.survey(), runtime.timers)
  return {
    'GET live': ({ ended }) => {
      if (feed.isFull) throw new Refused('busy', 'Too many pages of this console are open.')
      return eventStreamResponse(feed.follow(ended))
    },
    'GET configuration': jsonHandler(() => describeConfiguration(config, view)),
    'GET sessions': jsonHandler((call) => LOCAL_QUERY_HANDLERS.sessions(deps, readOnlyCallOf(call))),
    'GET session': jsonHandler(async (call) => {
      const session = await LOCAL_QUERY_HANDLERS.session(deps, readOnlyCallOf(call))
      if (session === null) throw new Refused('no such node', 'This session has ended.')
      return session
    }),
    'GET log': jsonHandler((call) => LOCAL_QUERY_HANDLERS.log(deps, readOnlyCallOf(call))),
    ...Object.fromEntries(GATHERED.map((name) => [`GET members/${name}`, jsonHandler((call) => members.gather(name, call))])),
  }
}
