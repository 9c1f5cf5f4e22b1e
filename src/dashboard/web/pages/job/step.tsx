import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatNumber } from '../../../../core/numbers.ts'
import type { DocumentResponse, JobResponse, StepResponse } from '../../../api-types/jobs.ts'
import type { PageResponse } from '../../../api-types/values.ts'
import { Json } from '../../components/document.tsx'
import { ErrorText } from '../../components/error-text.tsx'
import { ErrorMessage } from '../../components/fields.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { Moment, Sentence, useTimeContext } from '../../components/time.tsx'
import { Link } from '../../components/link.tsx'
import { bytesText } from '../../format/numbers.ts'
import { RetryButton } from './retry-button.tsx'
import { stepText } from './step-text.ts'
import { usePart } from './use-part.ts'

interface StepProps {
  readonly job: JobResponse
  readonly step: StepResponse
  /** The API path that returns this step's page with its large values. */
  readonly fullPath: string
}

export function Step({ job, step, fullPath }: StepProps): VNode {
  const { now } = useTimeContext()
  const { glyph, tone = glyph, text } = stepText(step, now, job.finishedAt !== null)
  const name = <bdi class="b">{step.name}</bdi>
  const error = step.error ?? step.failedAttempts?.at(-1)?.error ?? null
  const ended = step.children?.ended ?? null
  return (
    <li>
      <Glyph name={glyph} tone={tone} />
      <div class="what">
        {step.child === null ? (
          name
        ) : (
          <Link page="jobs" of={step.child} isRow>
            {name}
          </Link>
        )}{' '}
        <span class="dim">
          <Sentence text={text} />
        </span>
      </div>
      <div class="t">
        <Moment at={step.startedAt} exact />
      </div>
      {ended === null ? null : (
        <p class="d links">
          {Object.entries(ended)
            .filter(([, count]) => count > 0)
            .map(([state, count]) => (
              <Link key={state} page="jobs" query={{ parent: job.id, state }}>
                {formatNumber(count)} {state}
              </Link>
            ))}
        </p>
      )}
      {step.value === null ? null : <Value of={step.value} step={step} fullPath={fullPath} />}
      {error === step.error ? null : <p class="d dim">An earlier attempt failed with:</p>}
      {error === null ? null : <ErrorText error={error} isOpen={false} />}
      <RetryButton job={job} from={step} />
    </li>
  )
}

interface ValueProps {
  readonly of: DocumentResponse
  readonly step: StepResponse
  readonly fullPath: string
}

/** One line that expands to the full value. A large value is loaded on expansion. */
function Value({ of, step, fullPath }: ValueProps): VNode {
  const [isOpen, setOpen] = useState(false)
  const { data, error } = usePart({
    key: `${fullPath} ${step.entry} ${step.finishedAt}`,
    isEnabled: isOpen && of.text === null,
    async read(get) {
      const page = await get<PageResponse<StepResponse>>(fullPath)
      return page?.items.find(({ entry }) => entry === step.entry)?.value ?? null
    },
  })
  const shown = of.text === null ? data : of
  return (
    <details class="d value" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary data-row="">{of.text ?? bytesText(of.bytes)}</summary>
      {shown === null ? null : <Json of={shown} />}
      <ErrorMessage>{error && `Could not load the value: ${error}`}</ErrorMessage>
    </details>
  )
}
