import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { RemoveScheduleResponse } from '../../../api-types/actions.ts'
import { FormDialog } from '../../components/dialog.tsx'
import { Checkbox, ErrorMessage, filledFields, ReasonField } from '../../components/fields.tsx'
import { Moment } from '../../components/time.tsx'
import { pluralize } from '../../format/numbers.ts'
import { formatError, sendAction } from '../../store/mutate.ts'
import { notice } from '../../store/notice.ts'
import { sendAllBatches, useCount } from '../../store/use-count.ts'
import { refetchAll } from '../../store/use-query.ts'

const PATH = 'schedules/remove'

export function RemoveDialog({ name, close }: { name: string; close: () => void }): VNode {
  const [signs, setSigns] = useState<RemoveScheduleResponse | null>(null)
  const [error, setError] = useState<string | null>(null)
  // Not a query: after the removal, its refresh would fail.
  useEffect(() => {
    sendAction<RemoveScheduleResponse>(PATH, { name, dryRun: true }).then(setSigns, (cause) =>
      setError(formatError(cause)),
    )
  }, [])
  const [cancels, setCancels] = useState(true)
  const [why, setWhy] = useState('')
  const filter = { schedule: name, state: ['pending'] }
  const waiting = useCount('jobs/cancel', { filter })
  const count = waiting.count?.matched
  const isCounting = count === undefined && waiting.error === null
  return (
    <FormDialog
      title={`Remove the schedule ${name}`}
      close={close}
      submit={() => remove(name, cancels ? filter : null, filledFields({ why }))}
      action="Remove schedule"
      isDangerous
      isDisabled={(signs ?? error) === null || (cancels && isCounting)}
    >
      <p>
        It enqueues no more jobs. If your code still declares it with <code>mill.schedule()</code>,
        it comes back at the next start. A pause would last.
      </p>
      <p role="status">{signs === null ? '\u00A0' : <Signs {...signs} />}</p>
      <Checkbox isChecked={cancels} set={setCancels}>
        Cancel its waiting jobs
        {isCounting ? ' (counting…)' : null}
        {count === undefined ? null : ` (now ${pluralize(count, 'job')})`}
      </Checkbox>
      <ReasonField value={why} set={setWhy} />
      <ErrorMessage>{error ?? waiting.error}</ErrorMessage>
    </FormDialog>
  )
}

function Signs({ removedBefore = null, hasWorker }: RemoveScheduleResponse): VNode {
  if (removedBefore !== null) {
    return (
      <span class="retrying">
        That has happened before: it was removed at <Moment at={removedBefore} /> and declared
        again.
      </span>
    )
  }
  return hasWorker === true ? (
    <span class="retrying">A live worker handles its kind, so the code may still declare it.</span>
  ) : (
    <>No live worker handles its kind, so it may be left over from earlier code.</>
  )
}

/** The jobs are cancelled afterwards, so that those which it enqueued during the dialog are included. */
async function remove(name: string, filter: object | null, reason: object): Promise<void> {
  let text = ''
  try {
    const { removed } = await sendAction<RemoveScheduleResponse>(PATH, { name, ...reason })
    text = `The schedule ${name} ${removed ? 'was removed' : 'had been removed already'}. `
    const { applied = 0 } =
      filter === null ? {} : await sendAllBatches('jobs/cancel', { filter, ...reason })
    if (applied > 0)
      text += `${pluralize(applied, 'waiting job')} ${applied === 1 ? 'was' : 'were'} cancelled.`
    notice.set({ text })
  } catch (cause) {
    if (text === '') throw cause
    throw new Error(`${text}Cancelling its jobs failed: ${formatError(cause)}`, { cause })
  } finally {
    void refetchAll()
  }
}
