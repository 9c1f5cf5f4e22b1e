import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { FormDialog } from '../../components/dialog.tsx'
import { pause, targetText } from './queue-actions.ts'
import type { QueueTarget } from './queue-actions.ts'

export function PauseDialog({ target, close }: { target: QueueTarget; close: () => void }): VNode {
  const [why, setWhy] = useState('')
  const isGroup = target.group !== undefined
  return (
    <FormDialog
      title={`Pause ${isGroup ? targetText(target) : target.queue}`}
      close={close}
      submit={() => pause(target, why)}
      action={isGroup ? 'Pause group' : 'Pause queue'}
    >
      <p>Workers take no more jobs from it. Running jobs continue, and new ones can be enqueued.</p>
      <label>
        Reason, shown {isGroup ? 'under Recent changes' : 'while it is paused'}
        <input value={why} onInput={(event) => setWhy(event.currentTarget.value)} />
      </label>
    </FormDialog>
  )
}
