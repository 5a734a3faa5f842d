import type { PastChange, PastDeed } from '@tskeeper/server/internal/admin/console/api'
import type { ComponentChildren, JSX } from 'preact'
import { routeHash } from '../route.ts'
import { aclText } from '../text/acl-text.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { bytesOfBase64, textOfBytes } from '../text/node-data.ts'
import { bytesText, exactTimeText, zxidText } from '../text/quantities.ts'
import { ClientName } from './client-name.tsx'

const PREVIEW_LENGTH = 200
const TONES: Readonly<Record<PastDeed['type'], string>> = {
  created: 'good',
  set: 'neutral',
  'acl-set': 'warning',
  deleted: 'bad',
}
const DELETIONS = { request: 'Deleted', session: 'Deleted with its session', servers: 'Deleted by the servers' } as const
const AUTHORS = { servers: 'by the servers', unknown: 'author unknown: the change is older than the logs' } as const

interface ChangeItemProps {
  readonly change: PastChange
  readonly hasPath?: boolean
  /** The action buttons for this change. */
  readonly children?: ComponentChildren
}

/** Shows one change with its time and author. */
export function ChangeItem({ change, hasPath = false, children }: ChangeItemProps): JSX.Element {
  const { path, timeMs, zxid, deed: mutation, author } = change
  return (
    <li class={TONES[mutation.type]}>
      <div>
        <p class="event-head">
          <b>{mutationText(mutation)}</b>
          {hasPath && (
            <a href={routeHash({ page: 'history', path })}>
              <code>
                <EscapedText text={path} />
              </code>
            </a>
          )}
          <small>
            <time>{exactTimeText(timeMs)}</time> · <code>{zxidText(zxid)}</code>
          </small>
        </p>
        <Content deed={mutation} />
        <small>
          {typeof author === 'string' ? (
            AUTHORS[author]
          ) : (
            <>
              <ClientName client={author} isAlive={author.ending === null} />
              {author.ending !== null && `, ${author.ending}`}
            </>
          )}
        </small>
      </div>
      {children}
    </li>
  )
}

function mutationText(mutation: PastDeed): string {
  switch (mutation.type) {
    case 'created':
      return mutation.kind === 'persistent' ? 'Created' : `Created, ${mutation.kind}`
    case 'set':
      return `Version ${mutation.version}`
    case 'acl-set':
      return 'Access changed'
    case 'deleted':
      return DELETIONS[mutation.by]
  }
}

function Content({ deed: mutation }: { readonly deed: PastDeed }): JSX.Element | null {
  if (mutation.type === 'acl-set') {
    return (
      <p>
        <EscapedText text={aclText(mutation.acl)} />
      </p>
    )
  }
  if (mutation.type === 'deleted' || mutation.dataLength === 0) return null
  const bytes = bytesOfBase64(mutation.data ?? '')
  const text = textOfBytes(bytes, bytes.length === mutation.dataLength)
  if (text === null) return <p class="faint">{bytesText(mutation.dataLength)} of binary data</p>
  return (
    <code class="preview">
      <EscapedText text={Array.from(text).slice(0, PREVIEW_LENGTH).join('')} hasLines />
    </code>
  )
}
