import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { QueueResponse } from '../../../api-types/operations.ts'
import { FormDialog } from '../../components/dialog.tsx'
import { JsonEditor, validateJson } from '../../components/json-editor.tsx'
import { mutate } from '../../store/mutate.ts'

interface DefaultsDialogProps {
  readonly queue: string
  readonly defaults: QueueResponse['defaults']
  readonly close: () => void
}

export function DefaultsDialog({ queue, defaults, close }: DefaultsDialogProps): VNode {
  const before = defaults ?? {}
  const [text, setText] = useState(JSON.stringify(before, null, 2))
  const error = validateJson(text)
  const save = async (values: object): Promise<void> => {
    await mutate('queues/defaults', { queue, defaults: values }, () => ({
      text: `New jobs of ${queue} have these defaults.`,
      undo: { label: 'Undo', run: () => save(before) },
    }))
  }
  const send = (): void => {
    close()
    void save(JSON.parse(text))
  }
  return (
    <FormDialog
      title={`Defaults for new jobs of ${queue}`}
      close={close}
      submit={send}
      action="Save"
      isDisabled={error !== null}
    >
      <p class="dim">
        They apply where neither the kind nor the call sets the option: <code>priority</code>,{' '}
        <code>retry</code>, <code>timeout</code> and others of <code>defineJob</code>.
      </p>
      <JsonEditor label="Defaults" value={text} set={setText} error={error} />
    </FormDialog>
  )
}
