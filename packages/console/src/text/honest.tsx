import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import { honestPieces } from './honest-text.ts'

interface HonestProps {
  readonly text: string
  /** True to leave tabs and line breaks as they are. */
  readonly hasLines?: boolean
}

/** Renders untrusted text. Hidden characters appear as code points, and the text's direction does not affect its surroundings. */
export function Honest({ text, hasLines = false }: HonestProps): JSX.Element {
  const textSpans = useMemo(() => honestPieces(text, hasLines), [text, hasLines])
  return (
    <bdi>
      {textSpans.map((textSpan, index) =>
        textSpan.isNumber ? (
          <mark key={index} title="invisible character">
            {textSpan.text}
          </mark>
        ) : (
          textSpan.text
        ),
      )}
    </bdi>
  )
}
