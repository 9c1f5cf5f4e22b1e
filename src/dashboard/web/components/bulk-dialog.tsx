import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { formatNumber } from '../../../core/numbers.ts'
import type { ChangedAnswer } from '../../api-types/jobs.ts'
import type { RetryRequest } from '../../api-types/requests.ts'
import { faultText } from '../store/act.ts'
import { ask } from '../store/ask.ts'
import { looks } from '../store/page-looks.ts'
import { runSteps } from '../store/run-steps.ts'
import type { Steps } from '../store/run-steps.ts'
import { someText } from '../format/numbers.ts'
import { Dialog } from './dialog.tsx'
import { MomentInput } from './moment-input.tsx'
import { RetryPreview } from './retry-preview.tsx'

export type BulkVerb = 'Retry' | 'Cancel' | 'Reschedule'

export interface Bulk {
  readonly verb: BulkVerb
  readonly which: Pick<RetryRequest, 'ids' | 'filter' | 'from'>
  /** Describes the jobs: `all dead jobs of kind charge-card`. */
  readonly words: string
}

const PATHS = { Retry: 'jobs/retry', Cancel: 'jobs/cancel', Reschedule: 'jobs/reschedule' } as const
const DONE = { Retry: 'retried', Cancel: 'cancelled', Reschedule: 'rescheduled' } as const
const NONE: Steps = { matched: 0, applied: 0, next: null }

interface BulkDialogProps extends Bulk {
  readonly close: () => void
  /** Called after jobs were changed. */
  readonly changed?: () => void
}

/**
 * Runs a bulk action: counts the jobs, prompts for a reason, and then works in batches that can be stopped.
 * Stopping does not undo earlier batches.
 */
export function BulkDialog({ verb, which, words, close, changed }: BulkDialogProps): VNode {
  const [count, setCount] = useState<Steps | null>(null)
  const [done, setDone] = useState<Steps | null>(null)
  const [phase, setPhase] = useState<'confirming' | 'running' | 'finished'>('confirming')
  const [fault, setFault] = useState<string | null>(null)
  const [why, setWhy] = useState('')
  const [at, setAt] = useState<number | null>(null)
  const [isForced, setForced] = useState(false)
  const isCounted = useRef(false)
  const isStopped = useRef(false)

  const step =
    (more: object) =>
    async (cursor: string | null): Promise<ChangedAnswer> => {
      const body = {
        ...which,
        ...more,
        ...(isForced && { force: true }),
        ...(cursor === null ? {} : { cursor }),
      }
      const { data } = await ask<ChangedAnswer>(PATHS[verb], { body })
      return data ?? { matched: 0, applied: 0, next: null }
    }

  useEffect(() => {
    const time = verb === 'Reschedule' ? { at: new Date(0).toISOString() } : {}
    let isStale = false
    const control = {
      onStep: (sum: Steps) => (isStale ? undefined : setCount(sum)),
      isStopped: () => isStale || isCounted.current,
    }
    setCount(null)
    runSteps(step({ ...time, dryRun: true }), NONE, control).catch((error: unknown) => {
      if (!control.isStopped()) setFault(`Could not count the jobs: ${faultText(error)}`)
    })
    return () => {
      isStale = true
      isStopped.current = true
    }
  }, [isForced])

  async function run(from: Steps): Promise<void> {
    // Changed jobs no longer match, so a count that continued would be wrong.
    isCounted.current = true
    isStopped.current = false
    setPhase('running')
    setFault(null)
    const time = at === null ? {} : { at: new Date(at).toISOString() }
    const more = { ...time, ...(why === '' ? {} : { why }) }
    try {
      setDone(from)
      await runSteps(step(more), from, { onStep: setDone, isStopped: () => isStopped.current })
    } catch (error) {
      setFault(`The action stopped: ${faultText(error)}`)
    }
    setPhase('finished')
    looks.again()
    changed?.()
  }

  const isCounting = count === null || count.next !== null
  const jobs =
    count === null ? 'jobs' : someText({ value: count.matched, exact: !isCounting }, 'job')
  return (
    <Dialog title={phase === 'confirming' ? `${verb} ${jobs}` : `${verb} jobs`} close={close}>
      <p>{words}</p>
      {phase === 'confirming' ? (
        <>
          <RetryPreview count={count} isForced={isForced} setForced={setForced} />
          {verb === 'Reschedule' ? <MomentInput label="Run at" at={at} set={setAt} /> : null}
          <label>
            Reason, kept in the history of each job
            <input value={why} onInput={(event) => setWhy(event.currentTarget.value)} />
          </label>
        </>
      ) : (
        <DoneLine
          {...{ verb, done: done ?? NONE, count: isCounting ? null : (count?.matched ?? null) }}
        />
      )}
      {fault === null ? null : (
        <p role="alert" class="dead">
          {fault}
        </p>
      )}
      <div class="acts">
        {phase === 'confirming' ? (
          <button
            type="button"
            class="main"
            disabled={
              count === null || count.matched === 0 || (verb === 'Reschedule' && at === null)
            }
            onClick={() => void run(NONE)}
          >
            {verb} {jobs}
          </button>
        ) : null}
        {phase === 'running' ? (
          <button type="button" onClick={() => (isStopped.current = true)}>
            Stop
          </button>
        ) : null}
        {phase === 'finished' && done !== null && (done.next !== null || fault !== null) ? (
          <button type="button" class="main" onClick={() => void run(done)}>
            Continue
          </button>
        ) : null}
        {phase === 'running' ? null : (
          <button type="button" onClick={close}>
            Close
          </button>
        )}
      </div>
    </Dialog>
  )
}

interface DoneLineProps {
  readonly verb: BulkVerb
  readonly done: Steps
  readonly count: number | null
}

function DoneLine({ verb, done, count }: DoneLineProps): VNode {
  const left = done.matched - done.applied
  return (
    <>
      {count === null ? null : (
        <progress value={done.matched} max={Math.max(count, 1)} aria-label="Done" />
      )}
      <p role="status">
        {someText(done.applied, 'job')} {done.applied === 1 ? 'was' : 'were'} {DONE[verb]}.
        {left > 0
          ? ` ${formatNumber(left)} ${done.blocked === undefined ? 'had a different state' : 'did not change'}.`
          : ''}
      </p>
    </>
  )
}
