import { combineAnswers, isWhole } from '@tskeeper/history/merge-member-results'
import type { HistoryQuery } from '@tskeeper/history/query'
import { parseAnswerLine } from '@tskeeper/history/result-json'
import { type ApiCall, type ConsoleDeps, readOnlyCallOf } from '../api-call.ts'
import type { MemberQueryClient } from '../members/member-query-client.ts'
import { type HistoryResultItem, historyResultOrThrow, queryLocalHistoryOrFailure } from './query-local-history.ts'

/**
 * Like `queryLocalHistory`, but also queries the other members if this server's history is incomplete. Each member verifies the
 * operator's credentials itself. `isUnreached` is set if no responding member is known to have all transactions up to the queried
 * time.
 */
export async function queryEnsembleHistory<Kind extends 'page' | 'version' | 'story'>(
  deps: ConsoleDeps,
  members: MemberQueryClient,
  historyQuery: HistoryQuery & { readonly ask: Kind },
  call: ApiCall,
): Promise<HistoryResultItem<Kind> & { readonly isUnreached: boolean }> {
  let result = await queryLocalHistoryOrFailure(deps, historyQuery, readOnlyCallOf(call))
  if (!isWhole(historyQuery, result) && deps.view.ensemble !== null) {
    const query = new URLSearchParams({ question: JSON.stringify(historyQuery) })
    const { answers } = await members.gather('past', { ...call, query }, { skipsSelf: true })
    result = combineAnswers(historyQuery, [result, ...answers.map(({ reply }) => reply.map(parseAnswerLine))])
  }
  const isUnreached = result.some(
    (each) => each.item === 'moment' && (each.moment.missing === 'gap' || each.moment.missing === 'end'),
  )
  return { ...historyResultOrThrow(historyQuery.ask, result), isUnreached }
}
