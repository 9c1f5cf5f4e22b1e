import { InvalidOptionError } from '../../errors.ts'
import type { JobFilter, JobSummary, SearchPage, JobListOptions } from '../../index.ts'
import { DEAD_PAGING, encodeCursor } from '../../core/contracts/list-cursors.ts'
import type { JobListResponse } from '../api-types/job-list.ts'
import type { Parameters } from '../parameters.ts'
import type { RouteContext, Call, Routes } from '../route.ts'
import { timeOrNull } from './job-response.ts'
import { BODY_ONLY_FIELDS, FILTER_FIELDS, parseJobFilter, searchFrom } from './jobs-filter.ts'
import { SEARCH } from '../../core/contracts/job-search.ts'
import type { JobSearch } from '../../core/contracts/job-search.ts'
import { toJobRows } from './job-rows.ts'
import { toSearchResponse } from '../search/job-search.ts'
import { readRoute } from '../route.ts'

const PAGING_FIELDS = ['order', 'limit', 'cursor', 'from']
const DEFAULT_PAGE_SIZE = 50
const MAX_PAGE_SIZE = 200

export const jobsRoutes: Routes = {
  'GET jobs': readRoute(null, async (call, context) => {
    for (const name of BODY_ONLY_FIELDS.filter((each) => call.parameters.has(each))) {
      throw new InvalidOptionError(name, call.parameters.strings(name), BODY_ONLY_MESSAGE)
    }
    call.parameters.only(...FILTER_FIELDS, ...PAGING_FIELDS)
    return listJobs(call, context)
  }),
  'POST jobs/query': readRoute([...FILTER_FIELDS, ...BODY_ONLY_FIELDS, ...PAGING_FIELDS], listJobs),
}

const BODY_ONLY_MESSAGE =
  'this may contain personal data, and URLs end up in logs. Send it in the body of POST api/jobs/query.'

async function listJobs(call: Call, context: RouteContext): Promise<JobListResponse> {
  const { parameters, seesPayloads } = call
  const paging = pagingOf(parameters)
  const search = searchFrom(parameters)
  const filter = await parseJobFilter(call, context)
  const { items, next, looked, cursors } = await readPage(filter, paging, context)
  const rows = await toJobRows(items, seesPayloads, context)
  return {
    items: rows.map((row) => ({ ...row, cursor: cursors?.get(row.id) ?? encodeCursor(row.id) })),
    next,
    looked: { ...looked, until: timeOrNull(looked.until) },
    ...(search !== undefined && { search: toSearchResponse(search) }),
  }
}

type Paging = Pick<JobListOptions, 'order' | 'from' | 'within' | 'limit' | 'cursor'>

function pagingOf(parameters: Parameters): Paging {
  return {
    order: parameters.oneOf('order', ['newest', 'oldest']),
    from: parameters.time('from'),
    // With few matches the page ends early, so that the viewer sees progress and can stop.
    within: '500ms',
    limit: parameters.integer('limit', MAX_PAGE_SIZE, 1) ?? DEFAULT_PAGE_SIZE,
    cursor: parameters.string('cursor'),
  }
}

interface JobsPage extends SearchPage<JobSummary> {
  /** By id. Absent if the list is ordered by id. */
  readonly cursors?: ReadonlyMap<string, string>
}

async function readPage(
  filter: JobFilter,
  { order, from, ...paging }: Paging,
  { mill }: RouteContext,
): Promise<JobsPage> {
  if (from === undefined && selectsOnlyDead(filter)) {
    const { kind, queue, group, error } = filter
    const deadFilter = { kind, queue, error, ...(group !== undefined && { group }) }
    const cursors = new Map<string, string>()
    const options = { ...paging, [DEAD_PAGING]: { order, cursors } }
    return { ...(await mill.jobs.dead(deadFilter, options).page()), cursors }
  }
  const options = { ...paging, order, from, bodies: false, trustIds: true } as const
  return mill.jobs.list({ ...(needsScan(filter) && SCAN), ...filter }, options).page()
}

const SCAN: Readonly<Record<string, JobSearch>> = { [SEARCH]: { prefilter: {} } }

/** The scan of a search passes completed jobs fastest. The client uses the index by kind instead, if it exists. */
function needsScan({ kind, dedupKey, state = 'completed', ...others }: JobFilter): boolean {
  const { queue, group, error, id, parent, schedule } = others
  const isAlone = (queue ?? group ?? error ?? id ?? parent ?? schedule) === undefined
  return (kind ?? dedupKey) !== undefined && isAlone && state.includes('completed')
}

/** Dead jobs have their own index, ordered by when they died. */
function selectsOnlyDead({
  state,
  kind: _kind,
  queue: _queue,
  group: _group,
  error: _error,
  ...others
}: JobFilter): boolean {
  const hasNoOtherFilter = Object.values(others).every((value) => value === undefined)
  return hasNoOtherFilter && String(state) === 'dead'
}
