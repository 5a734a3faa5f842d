import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { routeHash } from '../route.ts'
import { searchRouteOf } from './search-route.ts'

/** A field that opens a path, or searches the whole tree for any other text. The / key focuses it. */
export function FindBox({ text: given }: { readonly text: string }): JSX.Element {
  const field = useRef<HTMLInputElement>(null)
  const [text, setText] = useState(given)
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      const isTyping = event.target instanceof HTMLElement && event.target.matches('input, textarea, select')
      if (event.key !== '/' || isTyping || event.ctrlKey || event.metaKey || event.altKey) return
      event.preventDefault()
      field.current?.select()
    }
    addEventListener('keydown', focus)
    return () => removeEventListener('keydown', focus)
  }, [])
  const go = (event: Event): void => {
    event.preventDefault()
    const target = searchRouteOf(text)
    if (target === null) return
    location.hash = routeHash(target)
    if (target.page === 'tree') setText('')
  }
  return (
    <form class="find-box" role="search" onSubmit={go}>
      <input
        ref={field}
        type="search"
        aria-label="Go to a path, or search the whole tree"
        placeholder="/path, or text to find"
        aria-keyshortcuts="/"
        spellcheck={false}
        autocapitalize="off"
        value={text}
        onInput={({ currentTarget }) => setText(currentTarget.value)}
      />
      <button type="submit">{text.trimStart().startsWith('/') ? 'Go' : 'Find'}</button>
    </form>
  )
}
