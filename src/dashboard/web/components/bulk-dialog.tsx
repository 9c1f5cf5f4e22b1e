import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { formatNumber } from '../../../core/numbers.ts'
import type { ChangeResponse } from '../../api-types/jobs.ts'
import type { RetryRequest } from '../../api-types/requests.ts'
import { formatError } from '../store/mutate.ts'
import { fetchApi } from '../store/fetch-api.ts'
import { queryCache } from '../store/use-query.ts'
import { runBatches } from '../store/run-batches.ts'
import type { BulkProgress } from '../store/run-batches.ts'
import { pluralize } from '../format/numbers.ts'
import { Dialog } from './dialog.tsx'
import { MomentInput } from './moment-input.tsx'
import { RetryPreview } from './retry-preview.tsx'

export type BulkVerb = 'Retry' | 'Cancel' | 'Reschedule'

export interface Bulk {
  readonly verb: BulkVerb
  readonly selection: Pick<RetryRequest, 'ids' | 'filter' | 'from'>
  /** Describes the jobs: `all dead jobs of kind charge-card`. */
  readonly description: string
}

const PATHS = { Retry: 'jobs/retry', Cancel: 'jobs/cancel', Reschedule: 'jobs/reschedule' } as const
const DONE = { Retry: 'retried', Cancel: 'cancelled', Reschedule: 'rescheduled' } as const
const NONE: BulkProgress = { matched: 0, applied: 0, next: null }

interface BulkDialogProps extends Bulk {
  readonly close: () => void
  /** Called after jobs were changed. */
  readonly changed?: () => void
}

/**
 * Runs a bulk action: counts the jobs, prompts for a reason, and then works in batches that can be stopped.
 * Stopping does not undo earlier batches.
 */
export function BulkDialog({
  verb,
  selection,
  description,
  close,
  changed,
}: BulkDialogProps): VNode {
  const [count, setCount] = useState<BulkProgress | null>(null)
  const [done, setDone] = useState<BulkProgress | null>(null)
  const [phase, setPhase] = useState<'confirming' | 'running' | 'finished'>('confirming')
  const [errorText, setErrorText] = useState<string | null>(null)
  const [why, setWhy] = useState('')
  const [at, setAt] = useState<number | null>(null)
  const [isForced, setForced] = useState(false)
  const isCounted = useRef(false)
  const isStopped = useRef(false)

  const runBatch =
    (more: object) =>
    async (cursor: string | null): Promise<ChangeResponse> => {
      const body = {
        ...selection,
        ...more,
        ...(isForced && { force: true }),
        ...(cursor === null ? {} : { cursor }),
      }
      const { data } = await fetchApi<ChangeResponse>(PATHS[verb], { body })
      return data ?? { matched: 0, applied: 0, next: null }
    }

  useEffect(() => {
    const time = verb === 'Reschedule' ? { at: new Date(0).toISOString() } : {}
    let isStale = false
    const control = {
      onBatch: (progress: BulkProgress) => (isStale ? undefined : setCount(progress)),
      isStopped: () => isStale || isCounted.current,
    }
    setCount(null)
    runBatches(runBatch({ ...time, dryRun: true }), NONE, control).catch((error: unknown) => {
      if (!control.isStopped()) setErrorText(`Could not count the jobs: ${formatError(error)}`)
    })
    return () => {
      isStale = true
      isStopped.current = true
    }
  }, [isForced])

  async function run(from: BulkProgress): Promise<void> {
    // Changed jobs no longer match, so a count that continued would be wrong.
    isCounted.current = true
    isStopped.current = false
    setPhase('running')
    setErrorText(null)
    const time = at === null ? {} : { at: new Date(at).toISOString() }
    const more = { ...time, ...(why === '' ? {} : { why }) }
    try {
      setDone(from)
      await runBatches(runBatch(more), from, {
        onBatch: setDone,
        isStopped: () => isStopped.current,
      })
    } catch (error) {
      setErrorText(`The action stopped: ${formatError(error)}`)
    }
    setPhase('finished')
    queryCache.refetch()
    changed?.()
  }

  const isCounting = count === null || count.next !== null
  const jobs =
    count === null ? 'jobs' : pluralize({ value: count.matched, exact: !isCounting }, 'job')
  return (
    <Dialog title={phase === 'confirming' ? `${verb} ${jobs}` : `${verb} jobs`} close={close}>
      <p>{description}</p>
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
        <ProgressLine
          {...{ verb, done: done ?? NONE, count: isCounting ? null : (count?.matched ?? null) }}
        />
      )}
      {errorText === null ? null : (
        <p role="alert" class="dead">
          {errorText}
        </p>
      )}
      <div class="actions">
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
        {phase === 'finished' && done !== null && (done.next !== null || errorText !== null) ? (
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

interface ProgressLineProps {
  readonly verb: BulkVerb
  readonly done: BulkProgress
  readonly count: number | null
}

function ProgressLine({ verb, done, count }: ProgressLineProps): VNode {
  const unchanged = done.matched - done.applied
  return (
    <>
      {count === null ? null : (
        <progress value={done.matched} max={Math.max(count, 1)} aria-label="Done" />
      )}
      <p role="status">
        {pluralize(done.applied, 'job')} {done.applied === 1 ? 'was' : 'were'} {DONE[verb]}.
        {unchanged > 0
          ? ` ${formatNumber(unchanged)} ${done.blocked === undefined ? 'had a different state' : 'did not change'}.`
          : ''}
      </p>
    </>
  )
}
