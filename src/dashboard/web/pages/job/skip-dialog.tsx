import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { HaltedKeyResponse } from '../../../api-types/outboxes.ts'
import { showDialog } from '../../components/dialog-host.tsx'
import { FormDialog } from '../../components/dialog.tsx'
import { filledFields, ReasonField } from '../../components/fields.tsx'
import { Name } from '../../components/labels.tsx'
import { pluralize } from '../../format/numbers.ts'
import { mutate } from '../../store/mutate.ts'

type Halt = Pick<HaltedKeyResponse, 'outbox' | 'id'> & Partial<HaltedKeyResponse>

/** Skipping a dead message cannot be undone, so it needs a confirmation. */
export function showSkipDialog(halt: Halt): void {
  showDialog((close) => <SkipDialog halt={halt} close={close} />)
}

function SkipDialog({ halt, close }: { halt: Halt; close: () => void }): VNode {
  const { outbox, key = null, id, waiting } = halt
  const [why, setWhy] = useState('')
  const skip = (): Promise<unknown> =>
    mutate('outboxes/skip', { outbox, id, ...filledFields({ why }) }, () => ({
      text: 'The message was skipped. The next one follows.',
    }))
  return (
    <FormDialog title="Skip the dead message" action="Skip the message" submit={skip} close={close}>
      <p>
        The message {id} of <Name>{outbox}</Name>
        {key === null ? null : (
          <>
            {' '}
            with the key <Name>{key}</Name>
          </>
        )}{' '}
        will not be delivered.
        {waiting === undefined ? null : ` It blocks ${pluralize(waiting, 'later message')}.`}
      </p>
      <ReasonField value={why} set={setWhy} />
    </FormDialog>
  )
}
