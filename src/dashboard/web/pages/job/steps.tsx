import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { JobResponse, JobPageResponse, StepResponse } from '../../../api-types/jobs.ts'
import type { PageResponse } from '../../../api-types/values.ts'
import { ErrorMessage } from '../../components/fields.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { Sentence, useTimeContext } from '../../components/time.tsx'
import { runningStepsText } from './explain-job.ts'
import { Step } from './step.tsx'
import { usePart } from './use-part.ts'

/** The steps of a workflow from top to bottom, like its code. Earlier ones are loaded on demand. */
export function Steps({
  job,
  steps,
  explain,
}: Pick<JobPageResponse, 'job' | 'steps' | 'explain'>): VNode {
  const items = steps.items.filter(
    (step) => !explain.runningSteps?.some(({ entry }) => entry === step.entry),
  )
  const running = runningStepsText(explain, useTimeContext().now)
  return (
    <section>
      <h2>Steps</h2>
      <ol class="log" aria-label="Steps">
        <Rows job={job} page={{ ...steps, items }} fullPath={`jobs/${job.id}/steps?full=true`} />
        {job.state === 'running' ? (
          <li>
            <Glyph name="running" />
            <div class="dim what">
              <Sentence text={running || 'The handler is running.'} />
            </div>
          </li>
        ) : null}
        {job.waiting === 'retrying' ? (
          <li>
            <Glyph name="retrying" />
            <div class="dim">
              Run {job.run} failed: see the history. The next run continues here.
            </div>
          </li>
        ) : null}
      </ol>
    </section>
  )
}

interface RowsProps {
  readonly job: JobResponse
  readonly page: PageResponse<StepResponse>
  readonly fullPath: string
}

function Rows({ job, page, fullPath }: RowsProps): VNode {
  return (
    <>
      {page.next === null ? null : <Earlier job={job} cursor={page.next} />}
      {page.items.toReversed().map((step) => (
        <Step key={step.entry} job={job} step={step} fullPath={fullPath} />
      ))}
    </>
  )
}

/** The page before another one. It is refetched when new steps move the cursor, and after each run. */
function Earlier({ job, cursor }: { job: JobResponse; cursor: string }): VNode {
  const [isRequested, setRequested] = useState(false)
  const path = `jobs/${job.id}/steps?cursor=${encodeURIComponent(cursor)}`
  const {
    data: page,
    error,
    refetch,
  } = usePart<PageResponse<StepResponse>>({
    key: `${path} ${job.run} ${job.state} ${job.finishedAt}`,
    isEnabled: isRequested,
    read: (get) => get(path),
  })
  if (page !== null) return <Rows job={job} page={page} fullPath={`${path}&full=true`} />
  return (
    <li>
      <div class="d">
        <ErrorMessage>{error && `Could not load earlier steps: ${error}`}</ErrorMessage>
        <button type="button" onClick={isRequested ? refetch : () => setRequested(true)}>
          Show earlier steps
        </button>
      </div>
    </li>
  )
}
