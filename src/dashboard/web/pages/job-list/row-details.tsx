import type { VNode } from 'preact'
import { messageLine } from '../../../../core/query-errors.ts'
import { ErrorFields } from '../../components/error-text.tsx'
import { STEP_LABELS } from '../../../../core/format/step-labels.ts'
import type { JobRowResponse } from '../../../api-types/jobs.ts'
import { Moment } from '../../components/time.tsx'

/** What tells a job from the others of its kind, and why it is dead, retrying or suspended. */
export function Details({
  dedupKey,
  preview,
  error,
  waitsFor,
  haltsKey,
  acknowledged,
}: JobRowResponse): VNode {
  const input = preview === 'null' || preview === '{}' ? null : preview
  return (
    <>
      {dedupKey || input ? (
        <span class="line-of-input">
          {dedupKey ? (
            <bdi class="job-key" title={`Key: ${dedupKey}`}>
              {dedupKey}
            </bdi>
          ) : null}{' '}
          {input ? <code title={input}>{input}</code> : null}
        </span>
      ) : null}
      {error === null ? null : (
        <span class="line-of-error" title={`${error.name}: ${error.message}`}>
          <ErrorFields of={error} />
          {error.name}: {messageLine(error.message)}
        </span>
      )}
      {haltsKey ? <div class="retrying">Blocks later messages of its key</div> : null}
      {acknowledged ? (
        <div class="dim">
          Acknowledged
          {acknowledged.by === null ? null : (
            <>
              {' '}
              by <bdi>{acknowledged.by}</bdi>
            </>
          )}
        </div>
      ) : null}
      {waitsFor === undefined ? null : <WaitsFor {...waitsFor} />}
    </>
  )
}

function WaitsFor({ steps, open }: NonNullable<JobRowResponse['waitsFor']>): VNode | null {
  const [first] = steps
  if (first === undefined) return null
  if (open === 1 && first.type === 'sleep') {
    return (
      <span class="waits-for">
        Sleeping
        <Until at={first.until} />
      </span>
    )
  }
  return (
    <span class="waits-for">
      Waiting for{' '}
      {steps.map(({ type, name, signals = [name], until }, at) => (
        <span key={at}>
          {at === 0 ? '' : ', '}
          {STEP_LABELS[type]} “<bdi>{signals.join('” or “')}</bdi>”<Until at={until} />
        </span>
      ))}
      {open > steps.length ? ` and ${open - steps.length} more` : ''}
    </span>
  )
}

function Until({ at }: { readonly at: string | null }): VNode | null {
  return at === null ? null : (
    <>
      {' '}
      until <Moment at={at} />
    </>
  )
}
