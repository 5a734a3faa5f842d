import type { Gathered, MemberAnswer, MemberReplies } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { type QueryState, useQuery } from '../api/use-query.ts'
import { RadioGroup } from '../layout/radio-group.tsx'
import { serverName } from './server-names.ts'

interface MembersState<Reply> extends QueryState<Gathered<Reply>> {
  /** The ids of all members, including absent ones. */
  readonly servers: readonly (number | null)[]
  /** The answers of the selected member, or of all members. */
  readonly chosen: readonly MemberAnswer<Reply>[]
  readonly isOneChosen: boolean
  /** The control that selects a member. Null for a standalone server. */
  readonly choice: JSX.Element | null
}

/** Polls all members through this server. */
export function useAllMembersQuery<Name extends keyof MemberReplies>(
  name: Name,
  query: Readonly<Record<string, string>>,
  intervalMs: number,
): MembersState<MemberReplies[Name]> {
  const [wanted, setWanted] = useState<number | null>(null)
  const state = useQuery<Gathered<MemberReplies[Name]>>(`members/${name}`, query, intervalMs)
  const { answers = [], absent = [] } = state.reply ?? {}
  const servers = [...answers, ...absent].map(({ server }) => server).sort((left, right) => (left ?? 0) - (right ?? 0))
  const value = servers.includes(wanted) ? wanted : null
  const options = [[null, 'All'] as const, ...servers.map((server) => [server, serverName(server)] as const)]
  return {
    ...state,
    servers,
    chosen: answers.filter(({ server }) => value === null || server === value),
    isOneChosen: value !== null,
    choice: servers.length > 1 ? <RadioGroup label="Members" options={options} value={value} onChoose={setWanted} /> : null,
  }
}
