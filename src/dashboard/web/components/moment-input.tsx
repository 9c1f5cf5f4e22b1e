import type { VNode } from 'preact'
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
  return (
    <label>
      {label}, {timeZone === 'utc' ? 'UTC' : 'local time'}
      <input
        type="datetime-local"
        step="1"
        value={at === null ? '' : dateTimeInputText(at, timeZone)}
        onChange={(event) => set(parseDateTimeInput(event.currentTarget.value, timeZone))}
      />
    </label>
  )
}
