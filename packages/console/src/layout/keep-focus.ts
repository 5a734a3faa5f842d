// A browser drops the focus to the page's body when the focused element is removed, and a keyboard user must then start from the
// top. Here it moves to the nearest element that is marked `data-takes-focus`, but never out of the surrounding section, dialog or main
// region. Without such an element, that region takes the focus.

export function keepFocus(): void {
  /** The focused element and its ancestors, as they were when it got the focus. */
  let chain: Element[] = []
  document.addEventListener('focusin', (event) => {
    chain = event.composedPath().filter((each) => each instanceof Element)
  })
  new MutationObserver(() => {
    if (document.activeElement !== document.body) return
    const lost = chain
    chain = []
    // If the element is still there, the user has moved the focus away.
    if (lost[0]?.isConnected === false) successorIn(lost)?.focus({ preventScroll: true })
  }).observe(document.body, { childList: true, subtree: true })
}

function successorIn(chain: readonly Element[]): HTMLElement | null {
  for (const ancestor of chain.filter(({ isConnected }) => isConnected)) {
    if (ancestor instanceof HTMLElement && ancestor.matches('dialog, main')) return ancestor
    const marked = ancestor.querySelector<HTMLElement>('[data-takes-focus=true]')
    if (marked !== null) return marked
    if (ancestor instanceof HTMLElement && ancestor.matches('section')) {
      ancestor.tabIndex = -1
      return ancestor
    }
  }
  return null
}
