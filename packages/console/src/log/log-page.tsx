import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { NoReply, OutdatedAlert } from '../layout/error-message.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { useAllMembersQuery } from '../members/use-all-members-query.tsx'
import { EscapedText } from '../text/escaped-text.tsx'
import { timeText } from '../text/quantities.ts'

const REFRESH_MS = 3000

const LEVELS = { warn: 'warning', error: 'error' } as const

/** Shows the recent log lines of all members, newest first. */
export function LogPage(): JSX.Element {
  const [isShort, setShort] = useState(false)
  const [filter, setFilter] = useState('')
  const { reply, error, chosen, choice } = useAllMembersQuery('log', {}, REFRESH_MS)
  if (reply === null) return <NoReply error={error} />
  const lines = chosen
    .flatMap(({ server, reply: log }) => log.lines.map((line) => ({ ...line, server })))
    .filter(({ level, text }) => (!isShort || level !== 'info') && text.toLowerCase().includes(filter.toLowerCase()))
    .sort((left, right) => right.timeMs - left.timeMs)
  return (
    <>
      <header class="page-head">
        <h1>{choice === null ? 'Server log' : 'Server logs'}</h1>
        <p>The most recent lines that each server has logged since it started.</p>
      </header>
      <OutdatedAlert error={error} />
      <AbsentMembers absent={reply.absent} missing="log lines" />
      <section class="panel">
        <form class="filters" onSubmit={(event) => event.preventDefault()}>
          <label>
            <span>Find</span>
            <input type="search" value={filter} onInput={({ currentTarget }) => setFilter(currentTarget.value)} />
          </label>
          <label>
            <input type="checkbox" checked={isShort} onChange={({ currentTarget }) => setShort(currentTarget.checked)} />
            <span>Warnings and errors only</span>
          </label>
          {choice}
        </form>
        {lines.length === 0 && <p class="nothing">No matching lines.</p>}
        <ol class="plain log">
          {lines.map(({ timeMs, level, text, server }, index) => (
            <li key={index}>
              <div>
                <time>{timeText(timeMs)}</time> {server !== null && <b class="tag">server {server}</b>}
              </div>
              <span>
                {level !== 'info' && <b class={level}>{LEVELS[level]}</b>} <EscapedText text={text} hasLines />
              </span>
            </li>
          ))}
        </ol>
      </section>
    </>
  )
}
