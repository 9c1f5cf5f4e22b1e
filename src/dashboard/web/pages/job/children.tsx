import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { messageLine } from '../../../../core/query-errors.ts'
import { ErrorFields } from '../../components/error-text.tsx'
import type { ChildrenResponse } from '../../../api-types/jobs.ts'
import { Moment } from '../../components/time.tsx'
import { Name, State } from '../../components/labels.tsx'
import { Link } from '../../components/link.tsx'
import { formatError } from '../../store/mutate.ts'
import { useQuery } from '../../store/use-query.ts'
import { statusOf } from '../../format/states.ts'
import { Icon } from '../../layout/page-info.tsx'

/** The child jobs of a workflow as a tree. A level is polled while it is expanded. */
export function Children({ parent }: { parent: string }): VNode | null {
  const { data, error } = useQuery<ChildrenResponse>(`jobs/${parent}/children?deadFirst=true`)
  const hasAny = data !== null && (data.items.length > 0 || data.hasMore)
  if (!hasAny && error === null) return null
  return (
    <section class="tree" aria-label="Child jobs">
      <div class="h">
        <h2>Child jobs</h2>
        <Link page="jobs" query={{ parent }}>
          Show as a list
        </Link>
      </div>
      <Level parent={parent} />
    </section>
  )
}

function Level({ parent }: { parent: string }): VNode {
  const { data, error } = useQuery<ChildrenResponse>(`jobs/${parent}/children?deadFirst=true`)
  return (
    <ul aria-busy={data === null && error === null}>
      {data?.items.map((job) => (
        <Child key={job.id} job={job} />
      ))}
      {error === null ? null : (
        <li class="links dead">Could not load the child jobs: {formatError(error)}</li>
      )}
      {data?.hasMore === true ? (
        <li class="links">
          <span class="dim">Dead ones come first, then the newest.</span>
          <Link page="jobs" query={{ parent }}>
            Show all
          </Link>
          <Link page="jobs" query={{ parent, state: 'dead' }}>
            Show dead ones
          </Link>
        </li>
      ) : null}
    </ul>
  )
}

function Child({ job }: { job: ChildrenResponse['items'][number] }): VNode {
  const [isOpen, setOpen] = useState(false)
  return (
    <li>
      <div class="child">
        {job.hasChildren ? (
          <button
            type="button"
            aria-label={`Child jobs of ${job.kind}`}
            aria-expanded={isOpen}
            onClick={() => setOpen(!isOpen)}
          >
            <Icon path="M6 3l5 5-5 5" />
          </button>
        ) : null}
        <Link page="jobs" of={job.id} isRow>
          <Name>{job.kind}</Name> <span class="mono faint">…{job.id.slice(-6)}</span>
        </Link>
        <State of={statusOf(job)} />
        <span class="t">
          {job.finishedAt === null ? null : <Moment at={job.finishedAt} exact />}
        </span>
        {job.error === null ? null : (
          <p>
            <ErrorFields of={job.error} />
            {job.error.name}: {messageLine(job.error.message)}
          </p>
        )}
      </div>
      {isOpen ? <Level parent={job.id} /> : null}
    </li>
  )
}
