import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { CopiedAnswer } from '../../../api-types/requests.ts'
import type { JobDetailsAnswer } from '../../../api-types/jobs.ts'
import { Dialog } from '../../components/dialog.tsx'
import { JsonEditor, jsonFault } from '../../components/json-editor.tsx'
import { act } from '../../store/act.ts'
import { go } from '../../store/place.ts'
import { fragmentOf } from '../../format/fragment.ts'
import { indentJson } from '../../format/indent-json.ts'

/** Enqueues a copy of a job, optionally with an edited input. */
export function CopyDialog({ job, close }: { job: JobDetailsAnswer; close: () => void }): VNode {
  const stored = job.input?.text ?? null
  const begin = stored === null ? '' : indentJson(stored)
  const [input, setInput] = useState(begin)
  const fault = input === begin ? null : faultOf(input)
  const send = async (): Promise<void> => {
    close()
    // If the input is unchanged, the server copies the stored one, including what this page does not show.
    const body = input === begin ? { id: job.id } : { id: job.id, input }
    const copied = await act<CopiedAnswer>('jobs/copy', body, {
      text: `A copy of ${job.kind} was enqueued.`,
    })
    if (copied !== null) go(fragmentOf('jobs', copied.id))
  }
  return (
    <Dialog title={`Enqueue a copy of ${job.kind}`} close={close}>
      <p class="dim">
        It has the options of this job, but no key, and is due now. Unless you change the input, it
        is copied as it is stored.
      </p>
      {stored === null ? (
        <p>It has the stored input, which this page does not show.</p>
      ) : (
        <JsonEditor label="Input" value={input} set={setInput} fault={fault} />
      )}
      <div class="acts">
        <button type="button" class="main" disabled={fault !== null} onClick={() => void send()}>
          Enqueue
        </button>
        <button type="button" onClick={close}>
          Close
        </button>
      </div>
    </Dialog>
  )
}

function faultOf(text: string): string | null {
  // A copy with the placeholder instead of a secret would fail later, with no hint of the cause.
  const isHidden = /: "hidden"/.test(text)
  return jsonFault(text) ?? (isHidden ? 'Replace "hidden" with the real value.' : null)
}
