import { InvalidOptionError } from '../../errors.ts'
import type { JobFilter, JobSummary, SearchPage } from '../../index.ts'
import type { JobAnswer } from '../api-types/jobs.ts'
import type { PageAnswer } from '../api-types/values.ts'
import type { Parameters } from '../parameters.ts'
import type { Board, Call, Routes } from '../route.ts'
import { jobAnswer, timeOrNull } from './job-answer.ts'
import { BODY_MEMBERS, FILTER_MEMBERS, jobsWanted } from './jobs-filter.ts'

const PAGING = ['order', 'limit', 'cursor', 'from']
const LIMIT = 50
const MOST = 200

export const jobsRoutes: Routes = {
  'GET jobs': {
    does: 'read',
    async answer(call, board) {
      for (const name of BODY_MEMBERS.filter((each) => call.parameters.has(each))) {
        throw new InvalidOptionError(name, call.parameters.texts(name), IN_BODY)
      }
      call.parameters.only(...FILTER_MEMBERS, ...PAGING)
      return listJobs(call, board)
    },
  },
  'POST jobs/query': {
    does: 'read',
    async answer(call, board) {
      call.parameters.only(...FILTER_MEMBERS, ...BODY_MEMBERS, ...PAGING)
      return listJobs(call, board)
    },
  },
}

const IN_BODY =
  'this may contain personal data, and URLs end up in logs. Send it in the body of POST api/jobs/query.'

async function listJobs(call: Call, board: Board): Promise<PageAnswer<JobAnswer>> {
  const filter = await jobsWanted(call, board)
  const { items, next, looked } = await readPage(filter, call.parameters, board)
  return {
    items: items.map((job) => jobAnswer(job, board.redaction)),
    next,
    looked: { ...looked, until: timeOrNull(looked.until) },
  }
}

function readPage(
  filter: JobFilter,
  parameters: Parameters,
  { mill }: Board,
): Promise<SearchPage<JobSummary>> {
  const order = parameters.oneOf('order', ['newest', 'oldest'])
  const from = parameters.time('from')
  const paging = {
    // With few matches the page ends early, and the viewer decides whether to continue.
    within: '1s',
    limit: Math.max(1, parameters.count('limit', MOST) ?? LIMIT),
    cursor: parameters.text('cursor'),
  } as const
  if (order !== 'oldest' && from === undefined && isOfDead(filter)) {
    const { kind, queue, error } = filter
    return mill.jobs.dead({ kind, queue, error }, paging).page()
  }
  return mill.jobs.list(filter, { ...paging, order, from, bodies: false, trustIds: true }).page()
}

/** Dead jobs have their own index, ordered by when they died. */
function isOfDead({
  state,
  kind: _kind,
  queue: _queue,
  error: _error,
  ...others
}: JobFilter): boolean {
  const isAlone = Object.values(others).every((value) => value === undefined)
  return isAlone && String(state) === 'dead'
}
