import type { RefObject, VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import type { JobRowResponse } from '../../../api-types/jobs.ts'
import { Table } from '../../components/table.tsx'
import { RelativeTime, Moment, Since } from '../../components/time.tsx'
import { GroupName, Name, State } from '../../components/labels.tsx'
import { NameLink } from '../../components/link.tsx'
import { durationText } from '../../format/duration.ts'
import { statusOf } from '../../format/states.ts'
import { Details } from './row-details.tsx'

interface JobRowsProps {
  readonly jobs: readonly JobRowResponse[]
  readonly isLoading: boolean
  /** These rows are stale, and their replacement is loading. */
  readonly isStale: boolean
  /** Jobs that left the list since it was read. */
  readonly gone: ReadonlySet<string>
  /** Null: nothing can be selected. */
  readonly selected: ReadonlySet<string> | null
  /** All matching jobs are selected. A filter cannot leave out one of them, so the boxes are disabled. */
  readonly isAll: boolean
  readonly select: (ids: ReadonlySet<string>) => void
}

/** About the time between aiming at a row and hitting it. */
const REACTION_MS = 500

/** Rows ignore clicks for a moment after they have moved. A finger gives no warning that would hold them. */
export function useClickGuard(): RefObject<HTMLDivElement | null> {
  const list = useRef<HTMLDivElement>(null)
  const last = useRef('')
  useLayoutEffect(() => {
    const rows = [...(list.current?.querySelectorAll<HTMLElement>('tr[data-job]') ?? [])]
    const layout = rows.map(({ dataset, offsetTop }) => `${dataset['job']} ${offsetTop};`).join('')
    if (!layout.startsWith(last.current))
      rows[0]?.parentElement?.animate({ pointerEvents: ['none', 'none'] }, REACTION_MS)
    last.current = layout
  })
  return list
}

export function JobRows(props: JobRowsProps): VNode {
  const { jobs, isLoading, isStale, gone, selected, isAll, select } = props
  const toggle = (id: string): void => {
    const ids = new Set(selected)
    if (!ids.delete(id)) ids.add(id)
    select(ids)
  }
  const hasGroups = jobs.some(({ group }) => typeof group === 'string')
  return (
    <Table
      label="Jobs"
      class={`jobs ${selected === null ? '' : 'with-boxes'} ${isStale ? 'old' : ''}`}
      isLoading={isLoading}
      columns={[
        selected === null ? null : { label: 'Select', className: 'box sr-only-label' },
        { label: 'State', className: 'st' },
        { label: 'Job', className: 'k' },
        {
          label: 'Details',
          className: 'err',
          title: 'The key and the input, and the error or what it waits for',
        },
        { label: 'Queue', className: 'w' },
        hasGroups ? { label: 'Group', className: 'w' } : null,
        { label: 'Created', className: 'at' },
        {
          label: 'Ran',
          className: 'n w',
          title: 'How long the last run took, or when the next one starts',
        },
        { label: 'Runs', className: 'n w' },
      ]}
    >
      {jobs.map((job) => (
        <tr key={job.id} data-job={job.id} class={gone.has(job.id) ? 'gone' : ''}>
          {selected === null ? null : (
            <td class="box">
              <input
                type="checkbox"
                aria-label={`Select ${job.kind} ${job.id}`}
                checked={isAll ? !gone.has(job.id) : selected.has(job.id)}
                disabled={isAll || isStale || gone.has(job.id)}
                onChange={() => toggle(job.id)}
              />
            </td>
          )}
          <td class="st">
            {gone.has(job.id) ? (
              <span title="It no longer matches the filter">Gone</span>
            ) : (
              <State of={statusOf(job)} />
            )}
          </td>
          <td class="k">
            <NameLink page="jobs" of={job.id} isRow name={job.kind} />
            <code class="job-id">{job.id}</code>
          </td>
          <td class="err">
            <Details {...job} />
          </td>
          <td class="w">
            <Name>{job.queue}</Name>
          </td>
          {hasGroups ? (
            <td class="w">
              <GroupName of={job.group} />
            </td>
          ) : null}
          <td class="at">
            <Moment at={job.createdAt} />
            <span class="faint">
              <Since at={job.createdAt} /> ago
            </span>
          </td>
          <td class="n w">
            <Ran {...job} />
          </td>
          <td class="n w">{job.run}</td>
        </tr>
      ))}
    </Table>
  )
}

function Ran({ state, waiting, dueAt, startedAt, finishedAt }: JobRowResponse): VNode | null {
  if (state === 'pending') {
    if (dueAt === null && waiting === 'retrying') return <>refused</>
    if (dueAt === null) return waiting === 'suspended' ? null : <>waiting for its turn</>
    return waiting === 'due' ? (
      <>
        waiting <Since at={dueAt} />
      </>
    ) : (
      <RelativeTime at={dueAt} />
    )
  }
  if (startedAt === null) return null
  if (finishedAt === null) return <Since at={startedAt} />
  return <>{durationText(Date.parse(finishedAt) - Date.parse(startedAt))}</>
}
