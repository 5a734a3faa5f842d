// The first click of a double click often changes what is under the pointer: "Kill" becomes "Start", and "Review" becomes "Save". So
// buttons and links ignore the further clicks. A button that users press several times in a row is marked `data-repeats`.

export function ignoreDoubleClicks(): void {
  document.addEventListener('click', ignoreIfRepeated, { capture: true })
}

function ignoreIfRepeated(event: MouseEvent): void {
  // `detail` counts the clicks in a row. It is 0 for a key press.
  if (event.detail < 2 || !(event.target instanceof Element)) return
  const control = event.target.closest('button, a')
  if (control === null || control.hasAttribute('data-repeats')) return
  event.preventDefault()
  event.stopPropagation()
}
