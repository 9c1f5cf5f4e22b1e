import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { BulkDialog } from '../../components/bulk-dialog.tsx'
import type { BulkVerb } from '../../components/bulk-dialog.tsx'
import { go } from '../../store/place.ts'
import { useMayOperate } from '../../store/session.ts'
import { fragmentOf } from '../../format/fragment.ts'
import { capitalized } from '../../format/states.ts'
import { Filters } from './filters.tsx'
import { JobRows } from './job-rows.tsx'
import { filterOf, filterSentence, placeOf, wantedOf } from './jobs-wanted.ts'
import type { Wanted } from './jobs-wanted.ts'
import { ListEnd } from './list-end.tsx'
import { Newer } from './newer.tsx'
import { NoMatch } from './no-match.tsx'
import { Selection } from './selection.tsx'
import { isInOrderOfClaim, useJobs } from './use-jobs.ts'

const NONE: ReadonlySet<string> = new Set()

/** The searchable list of jobs, with bulk actions. */
export function JobList({ place }: PageProps): VNode {
  const wanted = wantedOf(place)
  const jobs = useJobs(wanted)
  const mayOperate = useMayOperate()
  const [selected, select] = useState(NONE)
  const [isAll, selectAll] = useState(false)
  const [verb, setVerb] = useState<BulkVerb | null>(null)
  const { data, at } = jobs.look
  const clearSelection = (): void => {
    select(NONE)
    selectAll(false)
  }
  const key = JSON.stringify(wanted)
  useEffect(clearSelection, [key])
  useEffect(() => scrollTo(0, 0), [wanted.cursor])

  const isEmpty = data !== null && data.items.length === 0
  const which = isAll ? { filter: filterOf(wanted, at) } : { ids: [...selected] }
  const areSuspended = isAll
    ? wanted.state === 'suspended'
    : data?.items.every(({ id, waiting }) => !selected.has(id) || waiting === 'suspended')
  return (
    <Page title="Jobs" look={jobs.look} again={jobs.again}>
      <Filters wanted={wanted} set={show} />
      <div class="above" hidden={isEmpty && !jobs.isOld}>
        {selected.size > 0 || isAll ? (
          <Selection
            ids={selected}
            isAll={isAll}
            canReschedule={areSuspended !== true}
            selectAll={() => selectAll(true)}
            clear={clearSelection}
            start={setVerb}
          />
        ) : (
          <Newer jobs={jobs} isInOrder={isInOrderOfClaim(wanted)} />
        )}
      </div>
      {isEmpty ? (
        <NoMatch wanted={wanted} set={show} isSure={data.next === null} />
      ) : (
        <JobRows
          label="Jobs"
          isOld={jobs.isOld}
          jobs={data?.items ?? []}
          isLoading={data === null}
          gone={data?.gone ?? NONE}
          selected={mayOperate ? selected : null}
          select={(ids) => {
            selectAll(false)
            select(ids)
          }}
        />
      )}
      {data === null ? null : (
        <ListEnd {...{ wanted, jobs, data, show }} trail={place.hidden.trail ?? []} />
      )}
      {verb === null ? null : (
        <BulkDialog
          verb={verb}
          which={which}
          words={`${capitalized(isAll ? filterSentence(wanted) : 'the selected jobs')}.`}
          close={() => setVerb(null)}
          changed={jobs.again}
        />
      )}
    </Page>
  )
}

function show(next: Wanted, trail: readonly string[] = []): void {
  const { query, hidden } = placeOf(next)
  go(fragmentOf('jobs', null, query), trail.length === 0 ? hidden : { ...hidden, trail })
}
