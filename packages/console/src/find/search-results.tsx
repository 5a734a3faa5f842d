import type { FoundNode, SearchReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useQuery } from '../api/use-query.ts'
import { ErrorMessage } from '../layout/error-message.tsx'
import { routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { countText, pluralize } from '../text/quantities.ts'

/** Searches the whole tree for a text. Leaving the page cancels the search on the server. */
export function SearchResults({ text }: { readonly text: string }): JSX.Element {
  const { reply, error } = useQuery<SearchReply>('search', { text }, null)
  return (
    <section class="search-results" aria-live="polite">
      <h1 tabIndex={-1} data-takes-focus="true">
        Nodes with “<EscapedText text={text} />”
      </h1>
      {error !== null && <ErrorMessage error={error} />}
      {error === null && (reply === null ? <p class="waiting">Searching…</p> : <Found reply={reply} />)}
    </section>
  )
}

function Found({ reply }: { readonly reply: SearchReply }): JSX.Element {
  const { found, nodeCount, lockedCount, isComplete } = reply
  return (
    <>
      <p class="hint">
        {isComplete
          ? `Found in the name or data of ${countText(found.length)} of ${pluralize(nodeCount, 'node')}.`
          : `Showing the first ${countText(found.length)} matches. Enter a longer text to narrow the search.`}
        {lockedCount > 0 && ` ACLs hide ${pluralize(lockedCount, 'subtree')} from you. You can add a user under “Reading as”.`}
      </p>
      {found.length > 0 && (
        <ul class="panel found">
          {found.map((node) => (
            <FoundRow key={node.path} node={node} />
          ))}
        </ul>
      )}
    </>
  )
}

function FoundRow({ node: { path, excerpt } }: { readonly node: FoundNode }): JSX.Element {
  return (
    <li>
      <a href={routeHash({ page: 'tree', path })}>
        <code>
          <EscapedText text={path} />
        </code>
      </a>
      {excerpt !== null && (
        <code class="excerpt">
          <EscapedText text={excerpt.replace(/\s+/g, ' ')} />
        </code>
      )}
    </li>
  )
}
