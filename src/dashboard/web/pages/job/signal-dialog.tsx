import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { ChangeResponse, JobResponse, StepResponse } from '../../../api-types/jobs.ts'
import { showDialog } from '../../components/dialog-host.tsx'
import { FormDialog } from '../../components/dialog.tsx'
import { JsonEditor, validateOptionalJson } from '../../components/json-editor.tsx'
import { mutateOnce } from '../../store/mutate-once.ts'
import { filledFields, ReasonField, TextField } from '../../components/fields.tsx'
import { sendableSignals } from '../../../sendable-signals.ts'

interface SignalProps {
  readonly job: JobResponse
  readonly steps: readonly StepResponse[]
}

/** It is the main action while the workflow waits for a signal. */
export function SignalButton({ job, steps }: SignalProps): VNode {
  const isAwaited = job.waiting === 'suspended' && sendableSignals(steps).length > 0
  return (
    <button
      type="button"
      class={isAwaited ? 'main' : ''}
      data-key="s"
      onClick={() => showDialog((close) => <SignalDialog job={job} steps={steps} close={close} />)}
    >
      Send a signal
    </button>
  )
}

function SignalDialog({ job, steps, close }: SignalProps & { close: () => void }): VNode {
  const awaited = sendableSignals(steps)
  // Between `approved` and `rejected` the viewer must choose.
  const [typedName, setName] = useState(awaited.length === 1 ? (awaited[0] ?? '') : '')
  const name = awaited.includes(typedName) ? typedName : typedName.trim()
  const [data, setData] = useState('')
  const [why, setWhy] = useState('')
  const error = validateOptionalJson(data)
  const isAwaited = awaited.includes(name)
  const isEnded =
    !isAwaited &&
    steps.some((step) => step.type === 'signal' && step.signals === undefined && step.name === name)
  const send = (): Promise<unknown> =>
    mutateOnce<ChangeResponse>({
      path: 'jobs/signal',
      kind: job.kind,
      subject: `${job.id} ${name}`,
      body: { id: job.id, name, ...filledFields({ data, why }) },
      idField: 'signalId',
      isUnchanged: ({ isRepeat }) => isRepeat === true,
      describe({ applied, stored, isRepeat }) {
        if (isRepeat) return { text: `The signal “${name}” had been sent already.` }
        if (applied > 0) return { text: `The signal “${name}” was sent.` }
        if (stored === undefined) throw new Error('Nothing was sent: the job has ended')
        return { text: 'The job has ended. It receives the signal if it is retried.' }
      },
    })
  return (
    <FormDialog
      title={`Send a signal to ${job.kind}`}
      close={close}
      submit={send}
      action="Send"
      isDisabled={name === '' || isEnded || error !== null}
    >
      <p class="dim">
        A signal cannot be undone. This page cannot check that the data is what the handler expects.
      </p>
      <TextField label="Name" value={typedName} set={setName} suggestions={awaited} />
      <p role="status" class="retrying">
        {isEnded ? 'This wait has ended, so the job would ignore the signal.' : null}
        {!isAwaited && !isEnded && name !== ''
          ? 'No recent step waits for this name. The signal is kept until one does.'
          : null}
      </p>
      <JsonEditor
        rows={4}
        label="Data as JSON (optional)"
        value={data}
        set={setData}
        error={error}
      />
      <ReasonField value={why} set={setWhy} />
    </FormDialog>
  )
}
