import type { AbsentMember } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { EscapedText } from '../text/escaped-text.tsx'
import { serverName } from './server-names.ts'

const STATES: Readonly<Record<AbsentMember['state'], readonly [words: string, dot: string]>> = {
  down: ['is down', 'bad'],
  hanging: ['is hung or unreachable', 'bad'],
  apache: ['runs Apache ZooKeeper', 'unknown'],
  closed: ['cannot be queried', 'unknown'],
  refusing: ['returned an error', 'warning'],
}

interface AbsentMembersProps {
  readonly absent: readonly AbsentMember[]
  /** A plural noun for the information that is missing, for use in the message. */
  readonly missing: string
}

/** Lists the members that did not answer, so that the user knows that the page is incomplete. */
export function AbsentMembers({ absent, missing }: AbsentMembersProps): JSX.Element | null {
  if (absent.length === 0) return null
  return (
    <ul class="absent">
      {absent.map(({ server, state, problem }) => (
        <li key={server}>
          <span class={`dot ${STATES[state][1]}`} aria-hidden="true" />
          <p>
            <b>{`${serverName(server)} ${STATES[state][0]}`}</b>, so its {missing} are missing.{' '}
            <small>
              <EscapedText text={problem.charAt(0).toUpperCase() + problem.slice(1)} />
            </small>
          </p>
        </li>
      ))}
    </ul>
  )
}
