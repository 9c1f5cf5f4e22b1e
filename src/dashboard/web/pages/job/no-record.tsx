import type { VNode } from 'preact'
import { Moment } from '../../components/time.tsx'
import { Link } from '../../components/link.tsx'
import { idTime } from '../../format/id-time.ts'

/** Shown for a job that was deleted or never existed. */
export function NoRecord({ id }: { id: string }): VNode {
  const time = idTime(id)
  return (
    <>
      <nav class="crumbs" aria-label="Breadcrumbs">
        <Link page="jobs">Jobs</Link> / <span class="mono">{id}</span>
      </nav>
      <h1>There is no record of this job</h1>
      <p class="why">
        {time === null ? (
          'This is not a valid job id.'
        ) : (
          <>
            Its id was created at <Moment at={time} />. Completed jobs are kept for 7 days and dead
            ones for 30, unless their kind says otherwise.
          </>
        )}
      </p>
    </>
  )
}
