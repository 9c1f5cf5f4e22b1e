import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { RemoveScheduleResponse } from '../../../api-types/actions.ts'
import { FormDialog } from '../../components/dialog.tsx'
import { Checkbox, ErrorMessage, filledFields, ReasonField } from '../../components/fields.tsx'
import { Moment } from '../../components/time.tsx'
import { pluralize } from '../../format/numbers.ts'
import { fetchApi } from '../../store/fetch-api.ts'
import { formatError } from '../../store/mutate.ts'
import { notice } from '../../store/notice.ts'
import { sendAllBatches, useCount } from '../../store/use-count.ts'
import { refetchAll } from '../../store/use-query.ts'

const PATH = 'schedules/remove'

export function RemoveDialog({ name, close }: { name: string; close: () => void }): VNode {
  const [signs, setSigns] = useState<RemoveScheduleResponse | null>(null)
  const [error, setError] = useState<string | null>(null)
  const [cancels, setCancels] = useState(true)
  const [why, setWhy] = useState('')
  const filter = { schedule: name, state: ['pending'] }
  const waiting = useCount('jobs/cancel', { filter })
  const count = waiting.count?.matched
  useEffect(() => {
    fetchApi<RemoveScheduleResponse>(PATH, { body: { name, dryRun: true } }).then(
      ({ data }) => setSigns(data),
      (cause: unknown) => setError(formatError(cause)),
    )
  }, [name])
  const send = (): void => {
    close()
    void remove(name, cancels ? filter : null, filledFields({ why }))
  }
  return (
    <FormDialog
      title={`Remove the schedule ${name}`}
      close={close}
      submit={send}
      action={error === null ? 'Remove schedule' : null}
      isDangerous
      isDisabled={signs === null || (cancels && count === undefined)}
    >
      {error === null ? (
        <>
          <p>
            It enqueues no more jobs. If your code still declares it with{' '}
            <code>mill.schedule()</code>, it comes back at the next start. A pause would last.
          </p>
          <p role="status">{signs === null ? '\u00A0' : <Signs {...signs} />}</p>
          <Checkbox isChecked={cancels} set={setCancels}>
            Cancel its waiting jobs (
            {count === undefined ? 'counting…' : `now ${pluralize(count, 'job')}`})
          </Checkbox>
          <ReasonField value={why} set={setWhy} />
        </>
      ) : null}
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
    await fetchApi(PATH, { body: { name, ...reason } })
    text = `The schedule ${name} was removed. `
    const { applied = 0 } =
      filter === null ? {} : await sendAllBatches('jobs/cancel', { filter, ...reason })
    if (applied > 0)
      text += `${pluralize(applied, 'waiting job')} ${applied === 1 ? 'was' : 'were'} cancelled.`
    notice.set({ text })
  } catch (error) {
    const what = text === '' ? 'The action' : 'Cancelling its jobs'
    notice.set({ text: `${text}${what} failed: ${formatError(error)}`, isError: true })
  }
  void refetchAll()
}
