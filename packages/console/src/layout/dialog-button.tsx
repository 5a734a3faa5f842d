import type { ComponentChildren, JSX } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'

interface DialogButtonProps {
  /** The text of the button. */
  readonly label: string
  /** The name for screen readers, if several buttons have the same text. */
  readonly fullLabel?: string
  readonly title: ComponentChildren
  readonly isWide?: boolean
  /** False hides the button. An open dialog stays, so that the user can still read the result of a request. */
  readonly isOffered?: boolean
  /** Renders the content, which starts with fresh state each time the dialog opens. */
  readonly children: (close: () => void) => ComponentChildren
}

/** A button that opens a dialog. */
export function DialogButton({
  label,
  fullLabel,
  title,
  isWide = false,
  isOffered = true,
  children,
}: DialogButtonProps): JSX.Element {
  const [isOpen, setOpen] = useState(false)
  const close = (): void => setOpen(false)
  return (
    <>
      {isOffered && (
        <button type="button" aria-label={fullLabel} onClick={() => setOpen(true)}>
          {label}
        </button>
      )}
      {isOpen && (
        <OpenDialog title={title} isWide={isWide} onClose={close}>
          {children(close)}
        </OpenDialog>
      )}
    </>
  )
}

interface OpenDialogProps {
  readonly title: ComponentChildren
  readonly isWide: boolean
  readonly onClose: () => void
  readonly children: ComponentChildren
}

function OpenDialog({ title, isWide, onClose, children }: OpenDialogProps): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null)
  const titleId = useId()
  useLayoutEffect(() => {
    const { current } = dialog
    current?.showModal()
    // Closing the dialog returns the focus to the button, but only while the dialog is still in the document.
    return () => current?.close()
  }, [])
  return (
    <dialog ref={dialog} class={isWide ? 'tall wide' : 'tall'} aria-labelledby={titleId} onClose={onClose}>
      <h2 id={titleId}>{title}</h2>
      {children}
    </dialog>
  )
}
