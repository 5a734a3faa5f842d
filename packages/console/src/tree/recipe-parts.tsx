// The pieces that the views of all recipes share.

import type { Contender, Gathered, SessionAddresses } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useAllMembersQuery } from '../members/use-all-members-query.tsx'
import { routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { agoText, countText, timeText } from '../text/quantities.ts'

export const REFRESH_MS = 2000
export const HIDDEN: JSX.Element = <i>hidden by its ACL</i>

export function Head({ columns }: { readonly columns: readonly string[] }): JSX.Element {
  return (
    <thead>
      <tr>
        {columns.map((column) => (
          <th key={column} scope="col">
            {column}
          </th>
        ))}
      </tr>
    </thead>
  )
}

export function knownCount(count: number | null): string {
  return count === null ? 'unknown' : countText(count)
}

export function ago(timeMs: number | null, nowMs: number): JSX.Element {
  return timeMs === null ? <>–</> : <time title={timeText(timeMs)}>{agoText(timeMs, nowMs)}</time>
}

export function useAddresses(contenders: readonly Pick<Contender, 'session'>[]): Gathered<SessionAddresses> | null {
  const ids = [...new Set(contenders.flatMap(({ session }) => session ?? []))].sort().join(' ')
  return useAllMembersQuery('addresses', { ids }, REFRESH_MS).reply
}

export function Session({
  contender,
  addresses,
}: {
  readonly contender: Pick<Contender, 'session' | 'isReadable'>
  readonly addresses: Gathered<SessionAddresses> | null
}): JSX.Element {
  const { session, isReadable } = contender
  if (session === null) return isReadable ? <b class="tag">none: the node is persistent</b> : <>–</>
  const { answers = [], absent = [] } = addresses ?? {}
  const connected = answers.find(({ reply }) => typeof reply[session] === 'string')
  const isDisconnected = absent.length === 0 && answers.length > 0 && answers.every(({ reply }) => reply[session] === null)
  return (
    <span class="recipe-parts">
      <a href={routeHash({ page: 'sessions', id: session })}>
        <code>{session}</code>
      </a>
      {connected !== undefined && <code>{connected.reply[session]}</code>}
      {connected?.server != null && <b class="tag">server {connected.server}</b>}
      {isDisconnected && <b class="tag disconnected">not connected</b>}
    </span>
  )
}

export function NodeLink({ path, text }: { readonly path: string; readonly text: string }): JSX.Element {
  return (
    <a href={routeHash({ page: 'tree', path })}>
      <EscapedText text={text} />
    </a>
  )
}
