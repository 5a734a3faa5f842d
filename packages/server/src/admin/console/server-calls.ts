// The API calls for the status, sessions, log and configuration of this server and of all members.

import type { MemberReplies } from './api.ts'
import { type Calls, type ConsoleDeps, inquiryOf, json } from './call.ts'
import { describeConfiguration } from './configuration-view.ts'
import { LiveFeed } from './live-feed.ts'
import { LOCAL_QUERY_HANDLERS } from './members/local-query-handlers.ts'
import type { Members } from './members/members.ts'
import { Refused } from './refused.ts'
import { feedResponse } from './responses.ts'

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

export function serverCalls(deps: ConsoleDeps, members: Members): Calls {
  const { config, view, runtime, series } = deps
  const feed = new LiveFeed(series, () => members.survey(), runtime.timers)
  return {
    'GET live': ({ ended }) => {
      if (feed.isFull) throw new Refused('busy', 'Too many pages of this console are open.')
      return feedResponse(feed.follow(ended))
    },
    'GET configuration': json(() => describeConfiguration(config, view)),
    'GET sessions': json((call) => LOCAL_QUERY_HANDLERS.sessions(deps, inquiryOf(call))),
    'GET session': json(async (call) => {
      const session = await LOCAL_QUERY_HANDLERS.session(deps, inquiryOf(call))
      if (session === null) throw new Refused('no such node', 'This session has ended.')
      return session
    }),
    'GET log': json((call) => LOCAL_QUERY_HANDLERS.log(deps, inquiryOf(call))),
    ...Object.fromEntries(GATHERED.map((name) => [`GET members/${name}`, json((call) => members.gather(name, call))])),
  }
}
