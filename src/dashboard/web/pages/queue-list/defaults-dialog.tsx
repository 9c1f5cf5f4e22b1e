import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { QueueResponse, QueueStateResponse } from '../../../api-types/queues.ts'
import { FormDialog } from '../../components/dialog.tsx'
import { ReasonField } from '../../components/fields.tsx'
import { JsonEditor, validateJson } from '../../components/json-editor.tsx'
import { useSeen } from '../../store/use-seen.ts'
import { setDefaults } from './queue-actions.ts'

interface DefaultsDialogProps {
  readonly queue: string
  readonly defaults: QueueResponse['defaults']
  readonly close: () => void
}

export function DefaultsDialog({ queue, defaults, close }: DefaultsDialogProps): VNode {
  const [seen, watch] = useSeen<Pick<QueueStateResponse, 'defaults'>>({ defaults: defaults ?? {} })
  const [text, setText] = useState(JSON.stringify(seen.defaults, null, 2))
  const [why, setWhy] = useState('')
  const error = validateJson(text)
  return (
    <FormDialog
      title={`Defaults for new jobs of ${queue}`}
      close={close}
      submit={() =>
        watch(setDefaults(queue, { defaults: JSON.parse(text), seen: seen.defaults, why }))
      }
      action="Save"
      isDisabled={error !== null}
    >
      <p class="dim">
        They apply where neither the kind nor the call sets the option: <code>priority</code>,{' '}
        <code>retry</code>, <code>timeout</code> and others of <code>defineJob</code>.
      </p>
      <JsonEditor label="Defaults" value={text} set={setText} error={error} />
      <ReasonField value={why} set={setWhy} />
    </FormDialog>
  )
}
