import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { ChildrenAnswer } from '../../../api-types/jobs.ts'
import { Moment } from '../../components/time.tsx'
import { Name, State, To } from '../../components/words.tsx'
import { faultText } from '../../store/act.ts'
import { useLook } from '../../store/page-looks.ts'
import { doingOf } from '../../format/states.ts'

/** The child jobs of a workflow as a tree. A level is polled while it is expanded. */
export function Children({ parent }: { parent: string }): VNode | null {
  const { data, fault } = useLook<ChildrenAnswer>(`jobs/${parent}/children`)
  const hasAny = data !== null && (data.items.length > 0 || data.hasMore)
  if (!hasAny && fault === null) return null
  return (
    <section class="tree" aria-label="Child jobs">
      <div class="h">
        <h2>Child jobs</h2>
        <To page="jobs" query={{ parent }}>
          Show as a list
        </To>
      </div>
      <Level parent={parent} />
    </section>
  )
}

function Level({ parent }: { parent: string }): VNode {
  const { data, fault } = useLook<ChildrenAnswer>(`jobs/${parent}/children`)
  return (
    <ul aria-busy={data === null && fault === null}>
      {data?.items.map((job) => (
        <Child key={job.id} job={job} />
      ))}
      {fault === null ? null : (
        <li class="links dead">Could not load the child jobs: {faultText(fault)}</li>
      )}
      {data?.hasMore === true ? (
        <li class="links">
          <span class="dim">These are the newest.</span>
          <To page="jobs" query={{ parent }}>
            Show all
          </To>
          <To page="jobs" query={{ parent, state: 'dead' }}>
            Show dead ones
          </To>
        </li>
      ) : null}
    </ul>
  )
}

function Child({ job }: { job: ChildrenAnswer['items'][number] }): VNode {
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
            <svg class="g" viewBox="0 0 16 16" aria-hidden="true">
              <path d="M6 3l5 5-5 5" />
            </svg>
          </button>
        ) : null}
        <To page="jobs" of={job.id} isRow>
          <Name>{job.kind}</Name> <span class="mono faint">…{job.id.slice(-6)}</span>
        </To>
        <State of={doingOf(job)} />
        <span class="t">
          {job.finishedAt === null ? null : <Moment at={job.finishedAt} exact />}
        </span>
        {job.error === null ? null : (
          <p>
            {job.error.name}: {job.error.message.split('\n', 1)[0]}
          </p>
        )}
      </div>
      {isOpen ? <Level parent={job.id} /> : null}
    </li>
  )
}
