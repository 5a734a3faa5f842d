import type { RequestView } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { durationText, pluralize } from '../text/quantities.ts'
import { fullOperationName } from './operation-text.ts'

interface RequestTableProps {
  readonly requests: readonly RequestView[]
  /** The number of all outstanding requests, including reads. */
  readonly count: number
}

/** Shows the outstanding requests. The list is collapsed, so that updates do not move the content below it. */
export function RequestTable({ requests, count }: RequestTableProps): JSX.Element {
  const oldestMs = requests[0]?.ageMs
  return (
    <details class="panel requests">
      <summary>
        {count === 0 ? 'No outstanding requests' : pluralize(count, 'outstanding request')}
        {oldestMs !== undefined && <small>the oldest write has waited {durationText(oldestMs)}</small>}
      </summary>
      {requests.length === 0 ? (
        <p class="nothing">Writes are listed here while they wait for the disks and for the other servers.</p>
      ) : (
        <table class="cards">
          <thead>
            <tr>
              <th scope="col">Request</th>
              <th scope="col">Path</th>
              <th scope="col" class="number">
                Waiting for
              </th>
              <th scope="col">Session</th>
            </tr>
          </thead>
          <tbody>
            {requests.map(({ session, operation, path, ageMs }, index) => (
              <tr key={index}>
                <th scope="row">{fullOperationName(operation)}</th>
                <td data-label="Path">
                  {path !== null && (
                    <code>
                      <EscapedText text={path} />
                    </code>
                  )}
                </td>
                <td class="number" data-label="Waiting for">
                  {durationText(ageMs)}
                </td>
                <td data-label="Session">
                  <a href={routeHash({ page: 'sessions', id: session })}>
                    <code>{session}</code>
                  </a>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </details>
  )
}
