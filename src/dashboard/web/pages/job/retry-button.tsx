import type { VNode } from 'preact'
import type { JobResponse, StepResponse } from '../../../api-types/jobs.ts'
import { BulkDialog } from '../../components/bulk-dialog.tsx'
import { showDialog } from '../../components/dialog-host.tsx'
import { notice } from '../../store/notice.ts'
import { useMayOperate } from '../../store/session.ts'
import { expectedOf, retriedText, selectionOf } from './job-actions.ts'

interface RetryProps {
  readonly job: JobResponse
  /** The first step to repeat. Without it only the failure is repeated. */
  readonly from?: StepResponse
  readonly hasParentEnded?: boolean
}

const STEPS_STAY =
  'A workflow repeats the failure that ended it; completed steps and handled failures stay recorded.'
const PARENT_ENDED =
  'Its parent has ended, and does not continue. Check that the parent has not compensated for this job, or retry the parent instead.'

/** Retries a workflow or a child, after a dialog has shown what that means for its steps. */
export function RetryButton({ job, from, hasParentEnded = false }: RetryProps): VNode | null {
  const mayOperate = useMayOperate()
  if (!mayOperate || (job.state !== 'dead' && job.state !== 'cancelled')) return null
  const open = (): void =>
    showDialog((close) => (
      <BulkDialog
        verb="Retry"
        selection={
          from === undefined
            ? selectionOf(job)
            : { ids: [job.id], from: from.entry, expected: expectedOf(job) }
        }
        description={
          from === undefined
            ? `The job runs again. ${hasParentEnded ? PARENT_ENDED : STEPS_STAY}`
            : `The workflow discards the step “${from.name}” and all later ones.`
        }
        close={close}
        changed={({ applied, job: after }) => {
          // Otherwise the dialog says what blocks the retry.
          if (applied === 0) return
          notice.set({ text: retriedText(job, after) })
          close()
        }}
      />
    ))
  return from === undefined ? (
    <button type="button" class="main" data-key="r" onClick={open}>
      Retry
    </button>
  ) : (
    <button type="button" class="retry-from" onClick={open}>
      Retry from here
    </button>
  )
}
