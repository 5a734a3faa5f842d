import { maskAcl } from '@tskeeper/core'
import type { HistoryResult } from '@tskeeper/history/merge-member-results'
import type { AnswerItem, HistoryQuery } from '@tskeeper/history/query'
import { formatResultLine, parseAnswerLine } from '@tskeeper/history/result-json'
import type { ConsoleDeps, ReadOnlyCall } from '../api-call.ts'
import { Refused } from '../refused-error.ts'
import { checkedPath } from '../request-body.ts'
import { requireLogin } from '../tree-access.ts'

export const CHANGES_PER_PAGE = 50
/** The data bytes sent with each change. That is enough to compare most versions without another call. */
export const HISTORY_DATA_BYTES_MAX = 4096

/** The kinds of query that are answered with a single item. The item's type has the same name as the query. */
type SingleItemQueryKind = 'page' | 'version' | 'story' | 'journal' | 'ensemble'
export type HistoryResultItem<Kind extends SingleItemQueryKind> = Extract<AnswerItem, { readonly item: Kind }>

/** Queries this server's history with the operator's permissions. Throws `Refused`. */
export async function queryLocalHistory<Kind extends SingleItemQueryKind>(
  deps: ConsoleDeps,
  historyQuery: HistoryQuery & { readonly ask: Kind },
  readOnlyCall: ReadOnlyCall,
): Promise<HistoryResultItem<Kind>> {
  return historyResultOrThrow(historyQuery.ask, await queryLocalHistoryOrFailure(deps, historyQuery, readOnlyCall))
}

/** Answers a history query from another member, as lines. */
export async function handleMemberHistoryQuery(deps: ConsoleDeps, readOnlyCall: ReadOnlyCall): Promise<string[]> {
  const historyQuery = JSON.parse(readOnlyCall.query.get('question') ?? '') as HistoryQuery
  if (historyQuery.ask !== 'page' && historyQuery.ask !== 'version' && historyQuery.ask !== 'story')
    throw new Refused('bad request', 'A member may only ask for a page, a version or an explanation.')
  checkedPath(historyQuery.path)
  if (
    historyQuery.ask === 'page' &&
    !(historyQuery.countMax <= CHANGES_PER_PAGE && historyQuery.dataBytesMax <= HISTORY_DATA_BYTES_MAX)
  )
    throw new Refused(
      'bad request',
      `A page has at most ${CHANGES_PER_PAGE} changes, with ${HISTORY_DATA_BYTES_MAX} bytes of data each.`,
    )
  return (await queryLocalHistoryOrFailure(deps, historyQuery, readOnlyCall)).map((each) => formatResultLine(withoutHashes(each)))
}

/** Removes an ACL that contains password hashes. Knowing the console's password must not be enough to read them. */
function withoutHashes(item: AnswerItem): AnswerItem {
  if (item.item !== 'version' || item.version === null) return item
  const acl = item.version.shape?.acl ?? []
  const hasHashes = maskAcl(acl).some(({ id }, index) => id !== acl[index]?.id)
  return hasHashes ? { ...item, version: { ...item.version, shape: null } } : item
}

/** Queries this server. If it cannot answer now, the result is a failure item, so that the caller can try other members. */
export async function queryLocalHistoryOrFailure(
  { historyQueryGate, accessControl }: ConsoleDeps,
  historyQuery: HistoryQuery,
  { identities, remoteAddress, ended }: ReadOnlyCall,
): Promise<HistoryResult> {
  const access = accessControl.of(identities, remoteAddress)
  if (historyQuery.ask !== 'journal' && historyQuery.ask !== 'ensemble') requireLogin(access)
  const lines = historyQueryGate.submit(historyQuery, { access, isVisitor: true, ended })
  if ('error' in lines) {
    const message = `The history is not available: ${lines.error}.`
    if (lines.status === 429) throw new Refused('busy', message)
    return [{ item: 'failure', message, begin: null }]
  }
  let text = ''
  for await (const batch of lines) text += batch
  return text.split('\n').flatMap((line): AnswerItem[] => {
    if (line === '') return []
    const item = parseAnswerLine(line)
    return [item.item === 'failure' ? { ...item, message: `The history cannot be read: ${item.message}` } : item]
  })
}

export function historyResultOrThrow<Kind extends SingleItemQueryKind>(
  ask: Kind,
  result: HistoryResult,
): HistoryResultItem<Kind> {
  const item = result.at(-1)
  if (item?.item === 'failure') throw new Refused('no history', item.message)
  if (item?.item === 'denied') throw new Refused('not allowed', `The ACLs do not let you read the history of ${item.path}.`)
  if (item?.item !== ask) throw new Refused('no history', 'The history query was aborted.')
  return item as HistoryResultItem<Kind>
}
