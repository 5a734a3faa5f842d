import type { ClientView } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'

/** Shows the users and address of a session. The id of a live session is a link. */
export function ClientName({ client, isAlive }: { readonly client: ClientView; readonly isAlive: boolean }): JSX.Element {
  const { session, address, users, server } = client
  const id = <code>{session}</code>
  return (
    <>
      {users.length > 0 && (
        <b>
          <EscapedText text={users.join(', ')} />{' '}
        </b>
      )}
      {address !== null && `${address}${server === null ? '' : ` on server ${server}`} · `}
      session {isAlive ? <a href={routeHash({ page: 'sessions', id: session })}>{id}</a> : id}
    </>
  )
}
