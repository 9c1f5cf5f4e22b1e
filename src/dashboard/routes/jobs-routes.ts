import { InvalidOptionError } from '../../errors.ts'
import type { JobFilter, JobSummary, SearchPage } from '../../index.ts'
import type { JobResponse } from '../api-types/jobs.ts'
import type { PageResponse } from '../api-types/values.ts'
import type { Parameters } from '../parameters.ts'
import type { RouteContext, Call, Routes } from '../route.ts'
import { toJobResponse, timeOrNull } from './job-response.ts'
import { BODY_ONLY_FIELDS, FILTER_FIELDS, parseJobFilter } from './jobs-filter.ts'

const PAGING_FIELDS = ['order', 'limit', 'cursor', 'from']
const DEFAULT_PAGE_SIZE = 50
const MAX_PAGE_SIZE = 200

export const jobsRoutes: Routes = {
  'GET jobs': {
    type: 'read',
    async handle(call, context) {
      for (const name of BODY_ONLY_FIELDS.filter((each) => call.parameters.has(each))) {
        throw new InvalidOptionError(name, call.parameters.strings(name), BODY_ONLY_MESSAGE)
      }
      call.parameters.only(...FILTER_FIELDS, ...PAGING_FIELDS)
      return listJobs(call, context)
    },
  },
  'POST jobs/query': {
    type: 'read',
    async handle(call, context) {
      call.parameters.only(...FILTER_FIELDS, ...BODY_ONLY_FIELDS, ...PAGING_FIELDS)
      return listJobs(call, context)
    },
  },
}

const BODY_ONLY_MESSAGE =
  'this may contain personal data, and URLs end up in logs. Send it in the body of POST api/jobs/query.'

async function listJobs(call: Call, context: RouteContext): Promise<PageResponse<JobResponse>> {
  const { seesPayloads } = call
  const { redaction } = context
  const filter = await parseJobFilter(call, context)
  const { items, next, looked } = await readPage(filter, call.parameters, context)
  return {
    items: items.map((job) => toJobResponse(job, { seesPayloads, redaction })),
    next,
    looked: { ...looked, until: timeOrNull(looked.until) },
  }
}

function readPage(
  filter: JobFilter,
  parameters: Parameters,
  { mill }: RouteContext,
): Promise<SearchPage<JobSummary>> {
  const order = parameters.oneOf('order', ['newest', 'oldest'])
  const from = parameters.time('from')
  const paging = {
    // With few matches the page ends early, and the viewer decides whether to continue.
    within: '1s',
    limit: Math.max(1, parameters.integer('limit', MAX_PAGE_SIZE) ?? DEFAULT_PAGE_SIZE),
    cursor: parameters.string('cursor'),
  } as const
  if (order !== 'oldest' && from === undefined && selectsOnlyDead(filter)) {
    const { kind, queue, group, error } = filter
    return mill.jobs.dead({ kind, queue, group, error }, paging).page()
  }
  return mill.jobs.list(filter, { ...paging, order, from, bodies: false, trustIds: true }).page()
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
