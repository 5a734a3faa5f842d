import { expect, test } from 'vitest'
import { fromEditorText, jsonErrorIntroducedByEdit, toEditorText } from '../../src/edit/editor-text.ts'

test.each(['', 'a', 'a\r\n', '\uFEFFa\r\nb\nc\rd', '\n\r\n\r'])(
  'saving an unedited draft of %j does not change the text',
  (text) => {
    expect(fromEditorText(toEditorText(text), text)).toBe(text)
  },
)

test.each([
  ['a\r\nb\nc\r\n', 'a\nB\nc\n', 'a\r\nB\nc\r\n'],
  ['a\r\nb\nc\r\n', 'new\na\nb\nc\nlast', 'new\r\na\r\nb\nc\r\nlast'],
  ['a\r\nb\nc\rd', 'b\nc\nd', 'b\nc\rd'],
  ['a\r\nb', 'a\nb\nc', 'a\r\nb\r\nc'],
  ['\uFEFFa\n', 'b', '\uFEFFb'],
])('%j edited to %j keeps its line ends and its byte-order mark', (original, draft, expected) => {
  expect(fromEditorText(draft, original)).toBe(expected)
})

test('an error is reported only if valid JSON becomes invalid', () => {
  expect(jsonErrorIntroducedByEdit('\uFEFF{"a":1}', '\uFEFF{"a":1,}')).toMatch(/JSON/)
  expect(jsonErrorIntroducedByEdit('{"a":1}', '')).toMatch(/JSON/)
  expect(jsonErrorIntroducedByEdit('{"a":1}', '[2]')).toBeNull()
  expect(jsonErrorIntroducedByEdit('a=1', '{')).toBeNull()
})
