import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { JobPageAnswer } from '../../../api-types/jobs.ts'
import { useSeen } from '../../components/time.tsx'
import { To } from '../../components/words.tsx'
import { useMayOperate } from '../../store/session.ts'
import { CopyDialog } from './copy-dialog.tsx'
import { cancel, force, remedyOf, retry } from './job-actions.ts'
import type { Remedy } from './job-actions.ts'
import { RescheduleDialog } from './reschedule-dialog.tsx'
import { RetryButton } from './retry-button.tsx'
import { SignalButton } from './signal-dialog.tsx'

type Answer = Pick<JobPageAnswer, 'job' | 'explain'>

const FULL = new Set(['no-worker', 'kind-at-cap', 'queue-at-cap', 'worker-full'])

/** The actions for a job. Those that remove the reason why it waits come first. */
export function Actions({
  job,
  explain,
  steps,
  hasHook,
}: Answer & Pick<JobPageAnswer, 'steps'> & { hasHook: boolean }): VNode {
  const { now } = useSeen()
  const [open, setOpen] = useState<'reschedule' | 'copy' | null>(null)
  const mayOperate = useMayOperate()
  const other = explain.reasons.find((reason) => reason.job !== null)?.job ?? null
  const hasRetryDialog = job.finishedAt !== null && (steps.items.length > 0 || hasHook)
  const buttons =
    mayOperate && !hasRetryDialog ? buttonsOf({ job, explain }, new Date(now).toISOString()) : []
  const close = (): void => setOpen(null)
  return (
    <div class="acts">
      {mayOperate && job.finishedAt === null && steps.items.length > 0 ? (
        <SignalButton job={job} steps={steps.items} />
      ) : null}
      {hasRetryDialog ? <RetryButton job={job} /> : null}
      {buttons.map(({ label, run }, at) => (
        <button
          key={label}
          type="button"
          class={at === 0 && label !== 'Cancel' ? 'main' : ''}
          data-key={KEYS[label]}
          onClick={() => void run()}
        >
          {label}
        </button>
      ))}
      {mayOperate && job.state === 'pending' && job.waiting !== 'suspended' ? (
        <button type="button" onClick={() => setOpen('reschedule')}>
          Reschedule
        </button>
      ) : null}
      {mayOperate ? (
        <button type="button" onClick={() => setOpen('copy')}>
          Enqueue a copy
        </button>
      ) : null}
      {other === null ? null : (
        <To page="jobs" of={other}>
          Open the other job
        </To>
      )}
      {explain.reasons.some(({ code }) => FULL.has(code)) ? (
        <To page="workers">Show workers</To>
      ) : null}
      {open === 'reschedule' ? <RescheduleDialog job={job} close={close} /> : null}
      {open === 'copy' ? <CopyDialog job={job} close={close} /> : null}
    </div>
  )
}

const KEYS: Readonly<Record<string, string>> = { Retry: 'r', 'Run now': 'r', Cancel: 'c' }

function buttonsOf({ job, explain }: Answer, now: string): readonly Remedy[] {
  const stop = { label: 'Cancel', run: () => cancel(job) }
  if (job.state === 'pending') {
    const remedies = explain.reasons.map((reason) => remedyOf(job, reason, now))
    return [...remedies.filter((remedy) => remedy !== null), stop]
  }
  if (job.state === 'running') {
    return job.cancelRequestedAt === null ? [stop] : [{ label: 'Force', run: () => force(job) }]
  }
  return job.state === 'completed' ? [] : [{ label: 'Retry', run: () => retry(job) }]
}
