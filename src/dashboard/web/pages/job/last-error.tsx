import type { VNode } from 'preact'
import type { JobPageResponse } from '../../../api-types/jobs.ts'
import { Causes, ErrorFields } from '../../components/error-text.tsx'

/** The error of the last run, without its stack. */
export function LastError({
  job,
  journal,
}: Pick<JobPageResponse, 'job' | 'journal'>): VNode | null {
  const error = journal.items.find((entry) => entry.run === job.run && entry.error !== null)?.error
  if (error === undefined || error === null) return null
  return (
    <div class="last-error" role="group" aria-label="Last error">
      <p>
        <bdi class="b">{error.name}</bdi> <ErrorFields of={error} />
      </p>
      <p class="message" dir="auto">
        {error.message}
      </p>
      <Causes of={error} />
    </div>
  )
}
