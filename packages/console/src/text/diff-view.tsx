import type { JSX } from 'preact'
import { EscapedText } from './escaped-text.tsx'
import type { DiffLine } from './line-diff.ts'
import { pluralize } from './quantities.ts'

/** The most diff lines to render. More would freeze the page for seconds. */
const LINES_MAX = 5000

const SIGNS: Readonly<Record<DiffLine['kind'], string>> = { same: ' ', old: '−', new: '+' }

/** Shows a diff. Carriage returns are made visible in changed lines, since they may be the only difference. */
export function DiffView({ lines }: { readonly lines: readonly DiffLine[] }): JSX.Element {
  if (lines.length === 0) return <p class="nothing">No changes.</p>
  return (
    <pre class="difference" tabIndex={0} aria-label="Difference">
      {lines.slice(0, LINES_MAX).map(({ kind, text }, index) => (
        <span key={index} class={kind}>
          {SIGNS[kind]} <EscapedText text={text} hasLines={kind === 'same' || !text.includes('\r')} />
          {'\n'}
        </span>
      ))}
      {lines.length > LINES_MAX && <span>… and {pluralize(lines.length - LINES_MAX, 'more line')}</span>}
    </pre>
  )
}
