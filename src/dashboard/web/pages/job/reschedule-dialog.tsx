import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { JobResponse } from '../../../api-types/jobs.ts'
import { FormDialog } from '../../components/dialog.tsx'
import { MomentInput } from '../../components/moment-input.tsx'
import { useTimeContext } from '../../components/time.tsx'
import { setTime } from './job-actions.ts'

const DELAYS = [
  ['In 5 min', 5],
  ['In 1 h', 60],
  ['In 1 day', 1_440],
] as const

/** Sets a new due time for one job, with a reason. */
export function RescheduleDialog({ job, close }: { job: JobResponse; close: () => void }): VNode {
  const { now } = useTimeContext()
  const [at, setAt] = useState<number | null>(job.dueAt === null ? now : Date.parse(job.dueAt))
  const [why, setWhy] = useState('')
  const send = (): void => {
    if (at === null) return
    close()
    void setTime(job, new Date(at).toISOString(), why)
  }
  return (
    <FormDialog
      title={`Reschedule ${job.kind}`}
      close={close}
      submit={send}
      action="Reschedule"
      isDisabled={at === null}
    >
      <MomentInput label="Runs at" at={at} set={setAt} />
      <div class="actions">
        {DELAYS.map(([text, minutes]) => (
          <button key={text} type="button" onClick={() => setAt(now + minutes * 60_000)}>
            {text}
          </button>
        ))}
      </div>
      <label>
        Reason, kept in its history
        <input value={why} onInput={(event) => setWhy(event.currentTarget.value)} />
      </label>
    </FormDialog>
  )
}
