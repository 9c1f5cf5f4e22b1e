import type { ComponentChildren, VNode } from 'preact'
import { useId } from 'preact/hooks'
import { capitalized } from '../../../core/format/sentence.ts'

interface TextFieldProps {
  readonly label: string
  readonly value: string
  readonly set: (value: string) => void
  readonly placeholder?: string | undefined
  readonly suggestions?: readonly string[] | undefined
}

export function TextField({ label, value, set, placeholder, suggestions }: TextFieldProps): VNode {
  const id = useId()
  return (
    <label>
      {label}
      <input
        value={value}
        placeholder={placeholder}
        list={suggestions === undefined ? undefined : id}
        autocomplete="off"
        spellcheck={false}
        onInput={(event) => set(event.currentTarget.value)}
      />
      {suggestions === undefined ? null : (
        <datalist id={id}>
          {suggestions.map((each) => (
            <option key={each} value={each} />
          ))}
        </datalist>
      )}
    </label>
  )
}

export function ReasonField(props: Pick<TextFieldProps, 'value' | 'set'>): VNode {
  return <TextField label="Reason, shown in the audit log" placeholder="Optional" {...props} />
}

interface CheckboxProps {
  readonly isChecked: boolean
  readonly set: (isChecked: boolean) => void
  readonly children: ComponentChildren
}

export function Checkbox({ isChecked, set, children }: CheckboxProps): VNode {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={isChecked}
        onChange={(event) => set(event.currentTarget.checked)}
      />
      <span>{children}</span>
    </label>
  )
}

export function ErrorMessage({ children }: { children: string | null }): VNode | null {
  return children === null ? null : (
    <p role="alert" class="dead">
      {capitalized(children)}
    </p>
  )
}

/** The fields of a request that are not empty. */
export function filledFields(fields: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value.trim() !== ''))
}
