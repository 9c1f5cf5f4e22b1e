import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { JobDetailsResponse } from '../../../api-types/jobs.ts'
import { FormDialog } from '../../components/dialog.tsx'
import { JsonEditor, validateJson } from '../../components/json-editor.tsx'
import { enqueueOnce } from '../../store/mutate-once.ts'
import { navigate } from '../../store/route.ts'
import { routeUrl } from '../../format/route-url.ts'
import { indentJson } from '../../format/indent-json.ts'
import { Checkbox, filledFields, ReasonField, TextField } from '../../components/fields.tsx'

/** Enqueues a copy of a job, optionally with an edited input. */
export function CopyDialog({ job, close }: { job: JobDetailsResponse; close: () => void }): VNode {
  const stored = job.input?.text ?? null
  const initialInput = stored === null ? '' : indentJson(stored)
  const [input, setInput] = useState(initialInput)
  const [why, setWhy] = useState('')
  const [group, setGroup] = useState('')
  const haltsKey = job.state === 'dead' && job.messageOrder === 'blocking'
  const [isInPlace, setInPlace] = useState(haltsKey)
  const error = input === initialInput ? null : validateJson(input)
  const send = async (): Promise<void> => {
    // If the input is unchanged, the server copies the stored one, including what this page does not show.
    const body = {
      id: job.id,
      ...(input !== initialInput && { input }),
      ...(isInPlace && { position: 'original' }),
      ...filledFields({ group, why }),
    }
    const copied = await enqueueOnce({
      path: 'jobs/copy',
      kind: job.kind,
      subject: job.id,
      body,
      idField: 'newId',
      inserted: `A copy of ${job.kind} was enqueued.`,
    })
    navigate(routeUrl('jobs', copied.id))
  }
  return (
    <FormDialog
      title={`Enqueue a copy of ${job.kind}`}
      close={close}
      submit={send}
      action="Enqueue"
      isDisabled={error !== null}
    >
      <p class="dim">
        It is due now, and has the options of this job. If the dashboard has the kind's definition,
        it computes them again from an edited input.{' '}
        {job.messageOrder === undefined
          ? 'The copy takes its turn among the jobs of its dedup key.'
          : 'By default, the copy waits behind the messages of its key.'}{' '}
        Fields that you do not change keep their stored values, also hidden ones.
      </p>
      <p>
        A copy is a new job with new idempotency keys. It repeats all the work, including completed
        and compensated steps.
      </p>
      {stored === null ? (
        <p>It has the stored input, which this page does not show.</p>
      ) : (
        <JsonEditor label="Input" value={input} set={setInput} error={error} />
      )}
      {typeof job.group === 'string' ? (
        <TextField
          label="Group, if the copy is for another one"
          placeholder={job.group}
          value={group}
          set={setGroup}
        />
      ) : null}
      {haltsKey ? (
        <Checkbox isChecked={isInPlace} set={setInPlace}>
          Deliver it in place of this message, and resume its key
        </Checkbox>
      ) : null}
      <ReasonField value={why} set={setWhy} />
    </FormDialog>
  )
}
