import type { ComponentChildren, JSX } from 'preact'

export { EscapedText } from '../../../console/src/text/escaped-text.tsx'

interface SelectProps {
  readonly label: string
  readonly value: string | number
  readonly options: readonly (readonly [value: string | number, text: string])[]
  readonly onChange: (value: string) => unknown
}

export function Select({ label, value, options, onChange }: SelectProps): JSX.Element {
  return (
    <select aria-label={label} value={value} onChange={({ currentTarget }) => onChange(currentTarget.value)}>
      {options.map(([one, text]) => (
        <option key={one} value={one}>
          {text}
        </option>
      ))}
    </select>
  )
}

type ButtonProps = { readonly run: () => unknown; readonly children: ComponentChildren } & Readonly<Record<string, unknown>>

export function Button({ run, ...attributes }: ButtonProps): JSX.Element {
  return <button type="button" {...attributes} onClick={() => void run()} />
}

export function MarkupParagraph({ text }: { readonly text: string }): JSX.Element {
  const pieces = text.split(/(\*[^*]+\*|`[^`]+`)/)
  return (
    <p>
      {pieces.map((one, at) =>
        at % 2 === 0 ? one : one[0] === '*' ? <dfn>{one.slice(1, -1)}</dfn> : <code>{one.slice(1, -1)}</code>,
      )}
    </p>
  )
}
