import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { JobAnswer, JobPageAnswer, StepAnswer } from '../../../api-types/jobs.ts'
import type { PageAnswer } from '../../../api-types/values.ts'
import { Glyph } from '../../components/glyph.tsx'
import { faultText } from '../../store/act.ts'
import { ask } from '../../store/ask.ts'
import { notice } from '../../store/notice.ts'
import { Step } from './step.tsx'

/** The steps of a workflow from top to bottom, like its code. Earlier ones are loaded on demand. */
export function Steps({ job, steps }: Pick<JobPageAnswer, 'job' | 'steps'>): VNode {
  return (
    <section>
      <h2>Steps</h2>
      <ol class="log" aria-label="Steps">
        <Rows job={job} page={steps} fullPath={`jobs/${job.id}/steps?full=true`} />
        {job.state === 'running' ? (
          <li>
            <Glyph name="running" />
            <div class="dim">The handler is running. A step is listed when it has ended.</div>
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
  readonly job: JobAnswer
  readonly page: PageAnswer<StepAnswer>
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
function Earlier({ job, cursor }: { job: JobAnswer; cursor: string }): VNode {
  const [isWanted, setWanted] = useState(false)
  const [page, setPage] = useState<PageAnswer<StepAnswer> | null>(null)
  const path = `jobs/${job.id}/steps?cursor=${encodeURIComponent(cursor)}`

  async function read(signal: AbortSignal): Promise<void> {
    try {
      setPage((await ask<PageAnswer<StepAnswer>>(path, { signal })).data)
    } catch (error) {
      if (signal.aborted) return
      setWanted(false)
      setPage(null)
      notice.set({ text: `Could not load earlier steps: ${faultText(error)}`, isFault: true })
    }
  }

  useEffect(() => {
    const abort = new AbortController()
    if (isWanted) void read(abort.signal)
    return () => abort.abort()
  }, [isWanted, path, job.run, job.state])

  if (page !== null) return <Rows job={job} page={page} fullPath={`${path}&full=true`} />
  return (
    <li>
      <div class="d">
        <button type="button" onClick={() => setWanted(true)}>
          Show earlier steps
        </button>
      </div>
    </li>
  )
}
