import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { Dialog } from '../../components/dialog.tsx'
import { pauseQueue } from '../job/job-actions.ts'

export function PauseDialog({ queue, close }: { queue: string; close: () => void }): VNode {
  const [why, setWhy] = useState('')
  const send = (event: Event): void => {
    event.preventDefault()
    close()
    void pauseQueue(queue, why)
  }
  return (
    <Dialog title={`Pause ${queue}`} close={close}>
      <form onSubmit={send}>
        <p>
          Workers take no more jobs from it. Running jobs continue, and new ones can be enqueued.
        </p>
        <label>
          Reason, shown while it is paused
          <input value={why} onInput={(event) => setWhy(event.currentTarget.value)} />
        </label>
        <div class="actions">
          <button type="submit" class="main">
            Pause queue
          </button>
          <button type="button" onClick={close}>
            Close
          </button>
        </div>
      </form>
    </Dialog>
  )
}
