import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatNumber } from '../../../core/numbers.ts'
import { pluralize } from '../format/numbers.ts'
import { notice, showFailure } from '../store/notice.ts'
import type { BulkProgress } from '../store/run-batches.ts'
import { useBulkRun } from '../store/use-bulk-run.ts'
import { useCount } from '../store/use-count.ts'
import type { CountState } from '../store/use-count.ts'
import {
  BulkFields,
  initialInput,
  RelatedJobs,
  requestFields,
  runningText,
} from './bulk-fields.tsx'
import { leftOutText, progressText, reorderText, resultText, VERBS } from './bulk-verbs.ts'
import type { Bulk } from './bulk-verbs.ts'
import { showDialog } from './dialog-host.tsx'
import { Dialog } from './dialog.tsx'
import { ErrorMessage, filledFields, ReasonField } from './fields.tsx'

export function showBulkDialog(bulk: Bulk): void {
  showDialog((close) => <BulkDialog {...bulk} close={close} />)
}

/**
 * Runs a bulk action: counts the jobs, asks for confirmation, and then works in batches that can be stopped.
 * Stopping does not undo earlier batches.
 */
export function BulkDialog({ close, ...first }: Bulk & { readonly close: () => void }): VNode {
  // The list behind the dialog goes on changing, and the selection must not change with it.
  const [{ bulk, round }, setRound] = useState({ bulk: first, round: 0 })
  const follow = (next: Bulk): void =>
    setRound({ bulk: { ...next, selected: undefined }, round: round + 1 })
  return <Round key={round} bulk={bulk} close={close} follow={follow} />
}

interface RoundProps {
  readonly bulk: Bulk
  readonly close: () => void
  /** Starts another action in this dialog. */
  readonly follow: (bulk: Bulk) => void
}

function Round({ bulk, close, follow }: RoundProps): VNode {
  const { verb } = bulk
  const { path } = VERBS[verb]
  const selection = asFilter(bulk.selection)
  const [input, setInput] = useState(() => initialInput(bulk))
  const [why, setWhy] = useState('')
  const counting = useCount(path, {
    ...selection,
    ...(verb === 'Retry' && { force: input.force }),
    ...(verb === 'Delete' && { descendants: input.descendants }),
    ...(verb === 'Reschedule' && { at: new Date(0).toISOString() }),
  })
  const { count } = counting
  const run = useBulkRun(path)
  const { phase, done } = run
  const rest = useCount(path, verb === 'Delete' && phase === 'finished' ? selection : null)
  const fields = requestFields(bulk, input, count)
  const isRequest = verb === 'Cancel' && !input.force && count?.running !== undefined
  const isOffered = counting.error === null && count?.matched !== 0
  // Every state allows a deletion, so a selected job that was not counted has changed.
  const intended = (verb === 'Delete' ? bulk.selected : undefined) ?? count?.matched ?? 0
  const describe = (progress: BulkProgress, isFinished: boolean): string => {
    const missed = isFinished ? intended - progress.matched : 0
    const text = resultText(verb, progress, { isRequest, missed })
    const leftOut = count === null || verb === 'Delete' ? null : leftOutText(bulk, count)
    return leftOut === null ? text : `${text} ${leftOut}`
  }

  async function start(event: Event): Promise<void> {
    event.preventDefault()
    if (count === null || fields === null || !isOffered) return
    const end = await run.start({ ...selection, ...fields, ...filledFields({ why }) }, count)
    if (end === null) return
    const closes = bulk.closesWhenDone === true && end.isFinished && end.done.left === undefined
    const text = describe(end.done, end.isFinished)
    if (end.isClosed && end.error !== null)
      showFailure(end.done.applied === 0 ? end.error : `${end.error} Before that: ${text}`)
    else if (closes || end.isClosed)
      notice.set({ text: end.isFinished ? text : `Stopped. ${text}` })
    if (closes) close()
    bulk.changed?.(end.done)
  }

  const jobs = count === null || count.matched === 0 ? 'jobs' : pluralize(count.matched, 'job')
  const main = verb === 'Delete' ? 'main danger' : 'main'
  const reordering = count === null ? null : reorderText(verb, count)
  const isStarted = phase !== 'confirming'
  return (
    <Dialog title={`${verb} ${isStarted ? 'jobs' : jobs}`} close={close}>
      <form onSubmit={(event) => void start(event)}>
        <p>{bulk.description}</p>
        {!isStarted && isOffered ? (
          <>
            {reordering === null ? null : <p class="retrying">{reordering}</p>}
            <BulkFields
              {...{ bulk, count, input }}
              set={(part) => setInput({ ...input, ...part })}
            />
            <ReasonField value={why} set={setWhy} />
          </>
        ) : null}
        {isStarted ? (
          <progress value={done.matched} max={count?.matched ?? 1} aria-label="Done" />
        ) : null}
        <p role="status">
          {phase === 'running' ? progressText(done, count?.matched ?? 0) : null}
          {phase === 'stopped' ? `${describe(done, false)} Stopped before the end.` : null}
          {phase === 'finished' ? describe(done, true) : null}
          {count === null || isStarted ? null : leftOutText(bulk, count)}
          {count === null && isOffered ? countingText(counting) : null}
        </p>
        {verb === 'Delete' && phase === 'finished' ? (
          <Remains rest={rest} bulk={bulk} hasMissed={done.matched < intended} />
        ) : null}
        {isStarted ? <RelatedJobs progress={done} /> : null}
        <ErrorMessage>{counting.error ?? run.error ?? rest.error}</ErrorMessage>
        <div class="actions">
          {!isStarted && isOffered ? (
            <button type="submit" class={main} disabled={count === null || fields === null}>
              {count === null ? 'Counting…' : `${verb} ${jobs}`}
            </button>
          ) : null}
          {counting.error === null ? null : (
            <button type="button" onClick={counting.recount}>
              Try again
            </button>
          )}
          {phase === 'stopped' ? (
            <button type="submit" class={main}>
              Continue
            </button>
          ) : null}
          {/* One button for both, so that the focus stays in the dialog. */}
          <button
            key="close"
            type="button"
            ref={(button) => (isStarted ? focusIfLost(button) : undefined)}
            onClick={(event) => {
              // The second click of a double click lands here when the first has removed its button.
              if (event.detail > 1) return
              if (phase === 'running') run.stop()
              else close()
            }}
          >
            {phase === 'running' ? 'Stop' : 'Close'}
          </button>
          {verb === 'Cancel' && phase !== 'running' && done.applied > 0 ? (
            <button type="button" onClick={() => follow(retryOf(bulk, done))}>
              Retry them
            </button>
          ) : null}
          {(rest.count?.matched ?? 0) > 0 ? (
            <button
              type="button"
              class="danger"
              onClick={() => follow({ ...bulk, withDescendants: input.descendants })}
            >
              Delete the rest
            </button>
          ) : null}
        </div>
      </form>
    </Dialog>
  )
}

function focusIfLost(button: HTMLElement | null): void {
  if (document.activeElement?.matches('dialog input, dialog button') !== true) button?.focus()
}

/** A dry run counts all ids that exist, but of a filter only the jobs whose state allows the change. */
function asFilter(selection: Bulk['selection']): Bulk['selection'] {
  const { ids, from } = selection
  return ids === undefined || from !== undefined ? selection : { filter: { id: ids } }
}

function countingText({ partial }: CountState): string {
  return partial === 0 ? '' : `${formatNumber(partial)} counted so far.`
}

/** This is no undo: a retry forgets failures and expiries, and hooks may have run. */
function retryOf(cancel: Bulk, { changedAfter = '', changedBefore = '' }: BulkProgress): Bulk {
  const times = { finishedAfter: changedAfter, finishedBefore: changedBefore }
  return {
    ...cancel,
    verb: 'Retry',
    isForced: false,
    selection: { filter: { ...asFilter(cancel.selection).filter, state: ['cancelled'], ...times } },
    description: 'The jobs that were just cancelled. Each is due when it would have been.',
  }
}

interface RemainsProps {
  readonly rest: CountState
  readonly bulk: Bulk
  /** Jobs have changed, so they may still exist although the count no longer finds them. */
  readonly hasMissed: boolean
}

/** What a new count finds after a deletion. */
function Remains({ rest, bulk, hasMissed }: RemainsProps): VNode | null {
  const { count, error } = rest
  if (count === null) return error === null ? <p class="dim">Checking what remains…</p> : null
  const { matched, running } = count
  const isSearch = SEARCH_FIELDS.some((name) => name in (bulk.selection.filter ?? {}))
  return (
    <div role="status">
      {matched === 0 ? (
        hasMissed ? null : (
          <p>
            {bulk.selected === undefined ? 'No matching job remains.' : 'No selected job remains.'}
          </p>
        )
      ) : (
        <p class="retrying">
          {pluralize(matched, 'matching job')} {matched === 1 ? 'remains' : 'remain'}.{' '}
          {running === undefined
            ? ''
            : `${runningText(running)} Wait for the end, or cancel first. `}
          {running === matched
            ? ''
            : 'Jobs also remain if they are newer than the count, if their hook has not run yet, or if a child job to delete is running.'}
        </p>
      )}
      {isSearch ? (
        <p class="dim">
          If you are erasing a person: only inputs and keys were searched, without redacted values.
          Results, logs, follow-up jobs, schedules and streams may still have their data.
        </p>
      ) : null}
    </div>
  )
}

const SEARCH_FIELDS = ['search', 'dedupKey']
