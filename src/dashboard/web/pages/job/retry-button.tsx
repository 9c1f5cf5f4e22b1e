import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { JobResponse, StepResponse } from '../../../api-types/jobs.ts'
import { BulkDialog } from '../../components/bulk-dialog.tsx'
import { useMayOperate } from '../../store/session.ts'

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
  const [isOpen, setOpen] = useState(false)
  const mayOperate = useMayOperate()
  if (!mayOperate || (job.state !== 'dead' && job.state !== 'cancelled')) return null
  const close = (): void => setOpen(false)
  return (
    <>
      {from === undefined ? (
        <button type="button" class="main" data-key="r" onClick={() => setOpen(true)}>
          Retry
        </button>
      ) : (
        <button type="button" class="retry-from" onClick={() => setOpen(true)}>
          Retry from here
        </button>
      )}
      {isOpen ? (
        <BulkDialog
          verb="Retry"
          selection={{ ids: [job.id], ...(from !== undefined && { from: from.entry }) }}
          description={
            from === undefined
              ? `The job runs again. ${hasParentEnded ? PARENT_ENDED : STEPS_STAY}`
              : `The workflow discards the step “${from.name}” and all later ones.`
          }
          close={close}
        />
      ) : null}
    </>
  )
}
