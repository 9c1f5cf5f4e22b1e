import type { VNode } from 'preact'

interface SelectProps {
  readonly label: string
  readonly value: string
  readonly of: readonly (readonly [value: string, text: string])[]
  readonly set: (value: string) => void
}

export function Select({ label, value, of, set }: SelectProps): VNode {
  // A URL may set a value that is not offered. It applies, so it must be visible.
  const options = of.some(([name]) => name === value) ? of : [...of, [value, value]]
  return (
    <label>
      {label}
      <select value={value} onChange={(event) => set(event.currentTarget.value)}>
        {options.map(([name, text]) => (
          <option key={name} value={name}>
            {text}
          </option>
        ))}
      </select>
    </label>
  )
}
