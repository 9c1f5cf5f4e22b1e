import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { Dialog } from '../../components/dialog.tsx'
import { pause, targetText } from './queue-actions.ts'
import type { QueueTarget } from './queue-actions.ts'

export function PauseDialog({ target, close }: { target: QueueTarget; close: () => void }): VNode {
  const [why, setWhy] = useState('')
  const isGroup = target.group !== undefined
  const send = (event: Event): void => {
    event.preventDefault()
    close()
    void pause(target, why)
  }
  return (
    <Dialog title={`Pause ${isGroup ? targetText(target) : target.queue}`} close={close}>
      <form onSubmit={send}>
        <p>
          Workers take no more jobs from it. Running jobs continue, and new ones can be enqueued.
        </p>
        <label>
          Reason, shown {isGroup ? 'under Recent changes' : 'while it is paused'}
          <input value={why} onInput={(event) => setWhy(event.currentTarget.value)} />
        </label>
        <div class="actions">
          <button type="submit" class="main">
            Pause {isGroup ? 'group' : 'queue'}
          </button>
          <button type="button" onClick={close}>
            Close
          </button>
        </div>
      </form>
    </Dialog>
  )
}
