// Converts between a node's data and the text in the editor. A text area turns every line ending into `\n`, and a byte-order mark
// is easily deleted by accident. Both are restored on saving, so that only the user's edits change the data.

import { diffLineRuns } from '../text/line-diff.ts'

const BYTE_ORDER_MARK = /^\uFEFF/
const LINE_END = /\r\n?|\n/g

export function toEditorText(text: string): string {
  return text.replace(BYTE_ORDER_MARK, '').replace(LINE_END, '\n')
}

/** Unchanged and edited lines keep their line endings. Added lines get the most frequent ending. */
export function fromEditorText(draft: string, original: string): string {
  const mark = BYTE_ORDER_MARK.exec(original)?.[0] ?? ''
  const ends: readonly string[] = original.match(LINE_END) ?? []
  const count = (wanted: string): number => ends.filter((end) => end === wanted).length
  const usual = ['\r\n', '\r'].reduce((best, end) => (count(end) > count(best) ? end : best), '\n')
  const pieces: string[] = []
  let oldIndex = 0
  for (const { old, fresh } of diffLineRuns(toEditorText(original).split('\n'), draft.split('\n'))) {
    for (const [index, line] of fresh.entries()) pieces.push(line, (index < old.length ? ends[oldIndex + index] : null) ?? usual)
    oldIndex += old.length
  }
  // The last line has no line ending.
  return mark + pieces.slice(0, -1).join('')
}

/** Returns the parser's error message if `original` is valid JSON and `text` is not. */
export function jsonErrorIntroducedByEdit(original: string, text: string): string | null {
  return jsonProblem(original) === null ? jsonProblem(text) : null
}

function jsonProblem(text: string): string | null {
  try {
    JSON.parse(text.replace(BYTE_ORDER_MARK, ''))
    return null
  } catch (error) {
    return error instanceof Error ? error.message : String(error)
  }
}
