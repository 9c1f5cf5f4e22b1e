import type { VNode } from 'preact'
import { pluralize } from '../format/numbers.ts'
import type { BulkProgress } from '../store/run-batches.ts'
import { supersededText } from './bulk-verbs.ts'
import type { Bulk } from './bulk-verbs.ts'
import { Checkbox, filledFields, TextField } from './fields.tsx'
import { JsonEditor, validateOptionalJson } from './json-editor.tsx'
import { MomentInput } from './moment-input.tsx'
import { NameList, RetryPreview } from './retry-preview.tsx'

/** What the viewer has entered. Each verb uses some of the fields. */
export interface BulkInput {
  readonly force: boolean
  readonly keepsTime: boolean
  readonly discardSignals: boolean
  readonly descendants: boolean
  readonly at: number | null
  /** Null until the viewer has typed. */
  readonly name: string | null
  readonly data: string
  /** A batch that is sent again then stores no second signal. */
  readonly signalId: string
}

export function initialInput({ isForced = false, withDescendants = false }: Bulk): BulkInput {
  const signalId = crypto.getRandomValues(new Uint32Array(4)).join('-')
  return {
    force: isForced,
    keepsTime: true,
    discardSignals: false,
    descendants: withDescendants,
    at: null,
    name: null,
    data: '',
    signalId,
  }
}

/** The fields of the request. Null while they are incomplete. */
export function requestFields(
  { verb }: Bulk,
  input: BulkInput,
  count: BulkProgress | null,
): object | null {
  const { force, keepsTime, discardSignals, at, data, signalId } = input
  if (verb === 'Retry') return { force, discardSignals, due: keepsTime ? 'as-before' : 'now' }
  if (verb === 'Acknowledge') return {}
  if (verb === 'Cancel') return { force }
  if (verb === 'Reschedule') return at === null ? null : { at: new Date(at).toISOString() }
  if (verb === 'Delete') return { descendants: input.descendants }
  const name = signalName(input, count).trim()
  if (name === '' || validateOptionalJson(data) !== null) return null
  return { name, signalId, ...filledFields({ data }) }
}

/** Between `approved` and `rejected` the viewer must choose. */
function signalName({ name }: BulkInput, count: BulkProgress | null): string {
  const [first = '', ...others] = count?.signals ?? []
  return name ?? (others.length === 0 ? first : '')
}

interface BulkFieldsProps {
  readonly bulk: Bulk
  readonly count: BulkProgress | null
  readonly input: BulkInput
  readonly set: (change: Partial<BulkInput>) => void
}

export function BulkFields(props: BulkFieldsProps): VNode | null {
  const { bulk, count, input, set } = props
  switch (bulk.verb) {
    case 'Retry':
      return <RetryFields {...props} />
    case 'Acknowledge':
      return (
        <p class="dim">
          Acknowledged jobs stay dead and can be retried, but the overview stops reporting that they
          died. Other findings stay, and so do earlier acknowledgements.
        </p>
      )
    case 'Cancel':
      return count?.running === undefined ? null : (
        <>
          <p>
            {runningText(count.running)} Handlers get an abort signal, and one that hangs keeps its
            job.
          </p>
          <Checkbox isChecked={input.force} set={(force) => set({ force })}>
            Force: end running jobs at once. Their handlers may go on, but cannot record a result
          </Checkbox>
        </>
      )
    case 'Reschedule':
      return <MomentInput label="Run at" at={input.at} set={(at) => set({ at })} />
    case 'Signal':
      return <SignalFields {...props} />
    case 'Delete':
      return (
        <>
          <p class="dead">
            This cannot be undone. It deletes inputs, results, logs and steps, and cancels
            unfinished child jobs.
          </p>
          {input.descendants || count?.left !== undefined ? (
            <Checkbox isChecked={input.descendants} set={(descendants) => set({ descendants })}>
              Also delete their child jobs and hooks, at any depth
              {count?.descendants === undefined ? '' : ` (${pluralize(count.descendants, 'job')})`}
            </Checkbox>
          ) : null}
          <RelatedJobs progress={count} />
          {count?.running === undefined ? null : (
            <p class="retrying">{runningText(count.running)} Running jobs are not deleted.</p>
          )}
        </>
      )
  }
}

/** The sum is an upper bound: a later batch may delete what an earlier one has left. */
export function RelatedJobs({ progress }: { progress: BulkProgress | null }): VNode | null {
  if (progress?.left === undefined) return null
  const title = `This leaves up to ${pluralize(progress.left, 'related job')} (children, hooks, parents, copies or jobs with saved follow-ups) that may have the same data`
  return <NameList title={title} names={progress.leftIds} />
}

export function runningText(running: number): string {
  return `${pluralize(running, 'job')} ${running === 1 ? 'is' : 'are'} running.`
}

function RetryFields({ bulk, count, input, set }: BulkFieldsProps): VNode {
  const areDead = String(bulk.selection.filter?.state) === 'dead'
  return (
    <>
      {count?.superseded === undefined ? null : (
        <p class="retrying">{supersededText(count.superseded)}</p>
      )}
      <RetryPreview count={count} isForced={input.force} setForced={(force) => set({ force })} />
      <details>
        <summary>Options</summary>
        {areDead ? null : (
          <Checkbox isChecked={input.keepsTime} set={(keepsTime) => set({ keepsTime })}>
            Restore the due time of cancelled jobs
          </Checkbox>
        )}
        <Checkbox
          isChecked={input.discardSignals}
          set={(discardSignals) => set({ discardSignals })}
        >
          Discard the signals that repeated waits had read, for example one with bad data
        </Checkbox>
      </details>
    </>
  )
}

function SignalFields({ count, input, set }: BulkFieldsProps): VNode {
  const name = signalName(input, count)
  const awaited = count?.signals ?? []
  return (
    <>
      <p class="dim">A signal cannot be undone. Every job gets the same name and data.</p>
      <TextField label="Name" value={name} suggestions={awaited} set={(name) => set({ name })} />
      <p role="status" class="retrying">
        {awaited.length === 0 || awaited.includes(name.trim())
          ? null
          : `The first jobs wait for: ${awaited.slice(0, 5).join(', ')}`}
      </p>
      <JsonEditor
        label="Data as JSON (optional)"
        rows={4}
        value={input.data}
        set={(data) => set({ data })}
        error={validateOptionalJson(input.data)}
      />
    </>
  )
}
