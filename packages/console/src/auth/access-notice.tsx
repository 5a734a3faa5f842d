import type { JSX } from 'preact'
import { serverName } from '../members/server-names.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import type { Notice } from './use-access.ts'

/** Tells the user that the sign-in or its identities are not what they expect. */
export function AccessNotice({ notice }: { readonly notice: Notice }): JSX.Element {
  return (
    <div class="problem-box access-notice" role="alert">
      {paragraphsOf(notice).map((text) => (
        <p key={text}>
          <EscapedText text={text} />
        </p>
      ))}
    </div>
  )
}

function paragraphsOf(notice: Notice): string[] {
  switch (notice.kind) {
    case 'problem':
    case 'token refused':
      return [notice.text]
    case 'signing out':
      return ['Signing out…']
    case 'partly signed out':
      return [
        'You are signed out here, but not every member has confirmed it. If you used one of these consoles, sign out there too.',
        ...notice.absent.map(({ server, problem }) => `${serverName(server)}: ${problem}`),
      ]
    case 'users forgotten':
      return [
        `You are no longer reading as ${notice.users.join(', ')}: the server has restarted, or another tab has signed out or removed the user. Add the user again under “Reading as”.`,
      ]
  }
}
