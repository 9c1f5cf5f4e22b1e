import { trackChange } from '../../core/contracts/unchanged.ts'
import { defineJob, JsonText, typed } from '../../index.ts'
import type { JobSummary, SignalResult } from '../../index.ts'
import type { ChangeResponse } from '../api-types/jobs.ts'
import { decisionFromRequest, changeRoute } from '../route.ts'
import type { Call, RouteContext, Routes } from '../route.ts'
import { CHANGE_FIELDS, changeSelectedJobs, inStates } from './job-selection.ts'
import { readSteps } from './step-response.ts'
import { kindOf } from './job-kind.ts'
import { sendableSignals } from '../sendable-signals.ts'

const SIGNAL_FIELDS = ['name', 'data', 'signalId']
const SEND_PAGE_SIZE = 1_000
const COUNT_PAGE_SIZE = 5_000
const MAX_SAMPLED_JOBS = 20

export const signalRoutes: Routes = {
  'POST jobs/signal': changeRoute(null, (call, context) =>
    call.parameters.has('ids') || call.parameters.has('filter')
      ? signalMany(call, context)
      : signalOne(call, context),
  ),
}

async function signalOne(call: Call, context: RouteContext): Promise<ChangeResponse> {
  const { mill } = context
  call.parameters.only('id', 'why', ...SIGNAL_FIELDS)
  const jobId = call.parameters.required('id')
  const send = createSender(call, context)
  const kind = await kindOf(mill, jobId)
  const decision = { what: 'signal-jobs', kind, jobId, ...decisionFromRequest(call) } as const
  const { response } = await mill.decisions.record(decision, async () => {
    const { result, applied } = await trackChange((hidden) => send(kind, [jobId], hidden))
    if (applied === 0) return { applied, response: { ...result, isRepeat: true as const } }
    return { ...result, response: result }
  })
  return { ...response, next: null }
}

/** The jobs may be of several kinds, and `jobs.signal` takes one. So each step signals one page of a list. */
function signalMany(call: Call, context: RouteContext): Promise<ChangeResponse> {
  call.parameters.only(...CHANGE_FIELDS, ...SIGNAL_FIELDS)
  const send = call.parameters.boolean('dryRun') ? null : createSender(call, context)
  return changeSelectedJobs(call, context, {
    what: 'signal-jobs',
    async apply(jobs, { cursor, limit = Infinity }) {
      const { items, next } = await context.mill.jobs
        .list(inStates(jobs), {
          order: 'oldest',
          bodies: false,
          within: '1s',
          cursor: cursor ?? undefined,
          limit: Math.min(limit, send === null ? COUNT_PAGE_SIZE : SEND_PAGE_SIZE),
        })
        .page()
      const page = { matched: items.length, applied: 0, next }
      if (send === null) return { ...page, signals: await awaitedSignals(items, call, context) }
      for (const kind of new Set(items.map((job) => job.kind))) {
        const ids = items.flatMap((job) => (job.kind === kind ? job.id : []))
        page.applied += (await send(kind, ids)).applied
      }
      return page
    },
  })
}

/** The dashboard does not check the signals of the kind. The worker checks the data when it reads it. */
function createSender(
  { parameters }: Call,
  { mill }: RouteContext,
): (kind: string, ids: readonly string[], hidden?: object) => Promise<SignalResult> {
  const name = parameters.required('name')
  const text = parameters.string('data')
  const data = text === undefined ? undefined : new JsonText(text)
  const options = { id: parameters.string('signalId') }
  const [declared = ''] = name.split(':')
  const signals = { [declared]: typed<unknown>() }
  return (kind, ids, hidden) =>
    mill.jobs.signal(defineJob(kind, { signals }), ids, name, data, { ...options, ...hidden })
}

/** The names that the first suspended jobs wait for. */
async function awaitedSignals(
  jobs: readonly JobSummary[],
  call: Call,
  context: RouteContext,
): Promise<readonly string[]> {
  if (call.parameters.has('cursor')) return []
  const suspended = jobs.filter((job) => job.state === 'pending' && job.suspended === true)
  const names = new Set<string>()
  for (const { id, kind } of suspended.slice(0, MAX_SAMPLED_JOBS)) {
    const { items } = await readSteps({ ...call, id }, context, { kind })
    for (const name of sendableSignals(items)) names.add(name)
  }
  return [...names]
}
