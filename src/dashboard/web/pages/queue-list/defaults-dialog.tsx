import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { QueueAnswer } from '../../../api-types/operations.ts'
import { Dialog } from '../../components/dialog.tsx'
import { JsonEditor, jsonFault } from '../../components/json-editor.tsx'
import { act } from '../../store/act.ts'

interface DefaultsDialogProps {
  readonly queue: string
  readonly defaults: QueueAnswer['defaults']
  readonly close: () => void
}

export function DefaultsDialog({ queue, defaults, close }: DefaultsDialogProps): VNode {
  const before = defaults ?? {}
  const [text, setText] = useState(JSON.stringify(before, null, 2))
  const fault = jsonFault(text)
  const save = async (wanted: object): Promise<void> => {
    await act(
      'queues/defaults',
      { queue, defaults: wanted },
      {
        text: `New jobs of ${queue} have these defaults.`,
        back: { label: 'Undo', run: () => void save(before) },
      },
    )
  }
  const send = (event: Event): void => {
    event.preventDefault()
    close()
    void save(JSON.parse(text))
  }
  return (
    <Dialog title={`Defaults for new jobs of ${queue}`} close={close}>
      <form onSubmit={send}>
        <p class="dim">
          They apply where neither the kind nor the call sets the option: <code>priority</code>,{' '}
          <code>retry</code>, <code>timeout</code> and others of <code>defineJob</code>.
        </p>
        <JsonEditor label="Defaults" value={text} set={setText} fault={fault} />
        <div class="acts">
          <button type="submit" class="main" disabled={fault !== null}>
            Save
          </button>
          <button type="button" onClick={close}>
            Close
          </button>
        </div>
      </form>
    </Dialog>
  )
}
