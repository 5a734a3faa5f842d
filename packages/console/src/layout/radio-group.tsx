import type { JSX } from 'preact'
import { useId } from 'preact/hooks'

interface ChoiceProps<Value> {
  /** The group's name for screen readers. */
  readonly label: string
  readonly options: readonly (readonly [value: Value, name: string])[]
  readonly value: Value
  readonly onChoose: (value: Value) => void
}

/** A row of radio buttons. */
export function RadioGroup<Value>({ label, options, value, onChoose }: ChoiceProps<Value>): JSX.Element {
  const group = useId()
  return (
    <fieldset class="choice">
      <legend>{label}</legend>
      {options.map(([each, name]) => (
        <label key={name}>
          <input type="radio" name={group} checked={each === value} onChange={() => onChoose(each)} />
          <span>{name}</span>
        </label>
      ))}
    </fieldset>
  )
}
