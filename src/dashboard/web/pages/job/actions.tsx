import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { JobPageResponse, JobResponse } from '../../../api-types/jobs.ts'
import { clock } from '../../clock.ts'
import { ActionButton } from '../../components/action-button.tsx'
import { showDialog } from '../../components/dialog-host.tsx'
import { filledFields } from '../../components/fields.tsx'
import { Moment, useTimeContext } from '../../components/time.tsx'
import { Link } from '../../components/link.tsx'
import { useMayDelete, useMayOperate } from '../../store/session.ts'
import { useSeen } from '../../store/use-seen.ts'
import { CopyDialog } from './copy-dialog.tsx'
import {
  acknowledge,
  cancel,
  cancelAtOnce,
  force,
  isRestorable,
  remediesOf,
  remove,
  retry,
  setTime,
} from './job-actions.ts'
import type { Remedy } from './job-actions.ts'
import { RetryButton } from './retry-button.tsx'
import { SignalButton } from './signal-dialog.tsx'
import { FormDialog } from '../../components/dialog.tsx'
import { MomentInput } from '../../components/moment-input.tsx'

type ExplainedJob = Pick<JobPageResponse, 'job' | 'explain' | 'steps' | 'parent'>

const LIVE_STATES = new Set(['pending', 'running'])
const CAPACITY_REASONS = new Set(['no-worker', 'kind-at-cap', 'queue-at-cap', 'worker-full'])

/** The actions for a job. Those that remove the reason why it waits come first. */
export function Actions({
  job,
  explain,
  steps,
  parent,
  hasHook,
}: ExplainedJob & { hasHook: boolean }): VNode {
  const { now } = useTimeContext()
  const mayOperate = useMayOperate()
  const mayDelete = useMayDelete()
  const other = explain.reasons.find((reason) => reason.job !== null)?.job ?? null
  const hasRetryDialog =
    job.finishedAt !== null && (steps.items.length > 0 || hasHook || parent !== null)
  const buttons =
    mayOperate && !hasRetryDialog
      ? buttonsOf({ job, explain, steps, parent }, new Date(now).toISOString())
      : []
  const limited = explain.reasons.find(({ limit }) => limit !== undefined)
  return (
    <div class="actions">
      {mayOperate && job.finishedAt === null && steps.items.length > 0 ? (
        <SignalButton job={job} steps={steps.items} />
      ) : null}
      {hasRetryDialog ? (
        <RetryButton job={job} hasParentEnded={parent !== null && !LIVE_STATES.has(parent.state)} />
      ) : null}
      {buttons.map(({ label, run }, at) => (
        <ActionButton
          key={label}
          class={at === 0 && label !== 'Cancel' ? 'main' : ''}
          data-key={KEYS[label]}
          send={run}
        >
          {label}
        </ActionButton>
      ))}
      {mayOperate && job.state === 'pending' && job.waiting !== 'suspended' ? (
        <button
          type="button"
          onClick={() => showDialog((close) => <RescheduleDialog {...{ job, now, close }} />)}
        >
          Reschedule
        </button>
      ) : null}
      {mayOperate ? <AcknowledgeButton job={job} /> : null}
      {mayOperate ? (
        <button
          type="button"
          onClick={() => showDialog((close) => <CopyDialog job={job} close={close} />)}
        >
          Enqueue a copy
        </button>
      ) : null}
      {mayDelete && job.state !== 'running' ? (
        <button type="button" class="danger" onClick={() => remove(job)}>
          Delete
        </button>
      ) : null}
      {other === null ? null : (
        <Link page="jobs" of={other}>
          Open the other job
        </Link>
      )}
      {limited === undefined ? null : (
        <Link
          page="queues"
          of={job.queue}
          hidden={limited.ofGroup && job.group ? { group: job.group } : {}}
        >
          Show limits
        </Link>
      )}
      {explain.reasons.some(
        ({ code, limit }) => CAPACITY_REASONS.has(code) && limit === undefined,
      ) ? (
        <Link page="workers">Show workers</Link>
      ) : null}
    </div>
  )
}

function AcknowledgeButton({ job }: { job: JobResponse }): VNode | null {
  if (job.state !== 'dead' || job.acknowledged !== undefined) return null
  return (
    <button type="button" onClick={() => acknowledge(job)}>
      Acknowledge
    </button>
  )
}

const KEYS: Readonly<Record<string, string>> = { Retry: 'r', 'Run now': 'r', Cancel: 'c' }

function buttonsOf(page: ExplainedJob, now: string): readonly Remedy[] {
  const { job, explain } = page
  const stop = { label: 'Cancel', run: () => (isRestorable(page) ? cancelAtOnce : cancel)(job) }
  if (job.state === 'pending') return [...remediesOf(job, explain.reasons, now), stop]
  if (job.state === 'running') {
    return job.cancelRequestedAt === null ? [stop] : [{ label: 'Force', run: () => force(job) }]
  }
  return job.state === 'completed' ? [] : [{ label: 'Retry', run: () => retry(job) }]
}

const DELAYS = [
  ['In 5 min', 5],
  ['In 1 h', 60],
  ['In 1 day', 1_440],
] as const

interface RescheduleProps {
  readonly job: JobResponse
  /** The server's time. The browser's clock only measures how long the dialog has been open. */
  readonly now: number
  readonly close: () => void
}

/** Sets a new due time for one job, with a reason. */
function RescheduleDialog({ job, now, close }: RescheduleProps): VNode {
  const [offset] = useState(() => now - clock.now())
  const [at, setAt] = useState<number | null>(job.dueAt === null ? now : Date.parse(job.dueAt))
  const [why, setWhy] = useState('')
  const [{ dueAt }, watch] = useSeen<Pick<JobResponse, 'dueAt'>>(job)
  const send = async (): Promise<void> => {
    if (at === null) return
    const change = { at: new Date(at).toISOString(), dueAt, ...filledFields({ why }) }
    await watch(setTime({ ...job, dueAt }, change))
  }
  return (
    <FormDialog
      title={`Reschedule ${job.kind}`}
      close={close}
      submit={send}
      action="Reschedule"
      isDisabled={at === null}
    >
      {dueAt === null ? null : (
        <p>
          Its due time is <Moment at={dueAt} />.
        </p>
      )}
      <MomentInput label="Runs at" at={at} set={setAt} />
      <div class="actions">
        {DELAYS.map(([text, minutes]) => (
          <button
            key={text}
            type="button"
            onClick={() => setAt(clock.now() + offset + minutes * 60_000)}
          >
            {text}
          </button>
        ))}
      </div>
      <label>
        Reason, kept in its history
        <input value={why} onInput={(event) => setWhy(event.currentTarget.value)} />
      </label>
    </FormDialog>
  )
}
