import type { VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { zone } from '../store/settings.ts'
import { useValue } from '../store/value.ts'
import { dateTimeInputText, parseDateTimeInput } from '../format/moment.ts'

interface MomentInputProps {
  readonly label: string
  readonly at: number | null
  readonly set: (at: number | null) => void
}

/** A date and time input in the page's time zone. */
export function MomentInput({ label, at, set }: MomentInputProps): VNode {
  const timeZone = useValue(zone)
  const input = useRef<HTMLInputElement>(null)
  const read = ({ value, validity }: HTMLInputElement): number | null =>
    validity.valid ? parseDateTimeInput(value, timeZone) : null
  // Setting the value erases a time that is half typed, so only a change from outside does that.
  useLayoutEffect(() => {
    if (input.current === null || read(input.current) === at) return
    input.current.value = at === null ? '' : dateTimeInputText(at, timeZone)
  }, [at, timeZone])
  return (
    <label>
      {label}, {timeZone === 'utc' ? 'UTC' : 'local time'}
      <input
        ref={input}
        type="datetime-local"
        step="1"
        // The year 2027 passes through 2, 20 and 202 while it is typed.
        min="1970-01-01T00:00"
        max="9999-12-31T23:59"
        onChange={(event) => set(read(event.currentTarget))}
      />
    </label>
  )
}
