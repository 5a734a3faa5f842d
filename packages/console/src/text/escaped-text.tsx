import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import { splitAtHiddenCharacters } from './hidden-characters.ts'

interface EscapedTextProps {
  readonly text: string
  /** True to leave tabs and line breaks as they are. */
  readonly hasLines?: boolean
}

/** Renders untrusted text. Hidden characters appear as code points, and the text's direction does not affect its surroundings. */
export function EscapedText({ text, hasLines = false }: EscapedTextProps): JSX.Element {
  const textSpans = useMemo(() => splitAtHiddenCharacters(text, hasLines), [text, hasLines])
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
