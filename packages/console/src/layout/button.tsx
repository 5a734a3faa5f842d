import type { ComponentChildren, JSX } from 'preact'

interface ButtonProps {
  readonly isDisabled: boolean
  /** Without it, the button submits its form. */
  readonly onClick?: () => void
  readonly class?: 'main' | 'danger'
  readonly form?: string
  readonly children: ComponentChildren
}

/** A button that keeps the focus while it is disabled, which one with the `disabled` attribute does not. */
export function Button({ isDisabled, onClick, ...rest }: ButtonProps): JSX.Element {
  return (
    <button
      {...rest}
      type={onClick === undefined ? 'submit' : 'button'}
      aria-disabled={isDisabled}
      onClick={(event) => (isDisabled ? event.preventDefault() : onClick?.())}
    />
  )
}
