import type { JSX } from 'preact'
import { Button } from '../layout/button.tsx'
import { ErrorMessage, NoReply } from '../layout/error-message.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { pluralize, timeText } from '../text/quantities.ts'
import type { HistoryState } from './use-history.ts'

/** The footer of a list of changes: the button for older changes, and notes on missing ones. */
export function HistoryFooter({ reply, error, isReading, isExtended, readOlder }: HistoryState): JSX.Element {
  if (reply === null) return <NoReply error={error} text="Reading the logs…" />
  const { changes, next, hiddenCount, hasGaps, reachMs, absent } = reply
  const hasNameless = changes.some(({ author }) => typeof author !== 'string' && author.address === null)
  return (
    <div class="history-end">
      {error !== null && <ErrorMessage error={error} />}
      {/* The button stays after the last page, so that it keeps the focus. */}
      {(next !== null || isExtended) && (
        <Button aria-busy={isReading} isDisabled={next === null} onClick={readOlder}>
          Show older changes
        </Button>
      )}
      <p class="hint">
        {changes.length === 0 && hiddenCount === 0 && 'No changes found. '}
        {hiddenCount > 0 &&
          `Earlier ACLs hide ${pluralize(hiddenCount, 'change')} from you. You can add a user under “Reading as”. `}
        {reachMs === null ? 'The logs are empty.' : `The logs go back to ${timeText(reachMs)}.`}
        {hasGaps && ' They have gaps, so changes may be missing.'}
      </p>
      {hasNameless && <AbsentMembers absent={absent} missing="client names" />}
    </div>
  )
}
