import type { JobSummary, Mill } from '../../index.ts'
import type { ChildrenResponse } from '../api-types/jobs.ts'
import type { PolledResponse } from '../api-types/values.ts'
import type { RouteContext, Call, Routes } from '../route.ts'
import { kindOf } from './job-kind.ts'
import { toJobResponse } from './job-response.ts'
import { readSteps } from './step-response.ts'
import { cachedRoute, readRoute } from '../route.ts'

const MAX_CHILDREN = 10
const MAX_TIMELINE_STEPS = 2_000

export const workflowRoutes: Routes = {
  'GET jobs/<id>/steps': readRoute(['cursor', 'limit', 'order', 'full'], async (call, context) => {
    const { parameters } = call
    return readSteps(call, context, {
      order: parameters.oneOf('order', ['newest', 'oldest']),
      limit: parameters.integer('limit', 200),
      cursor: parameters.string('cursor'),
      isFull: parameters.boolean('full'),
      kind: await kindOf(context.mill, call.id),
    })
  }),
  'GET jobs/<id>/timeline': cachedRoute([], async (call, context) =>
    context.cache.get({ key: `timeline ${call.id}`, minTtlMs: 5_000 }, async () => {
      const kind = await kindOf(context.mill, call.id)
      const withoutValues = { ...call, seesPayloads: false }
      const items = []
      let cursor: string | undefined
      do {
        const page = await readSteps(withoutValues, context, { kind, cursor, limit: 200 })
        items.push(...page.items)
        cursor = page.next ?? undefined
      } while (cursor !== undefined && items.length < MAX_TIMELINE_STEPS)
      return { items, hasMore: cursor !== undefined }
    }),
  ),
  'GET jobs/<id>/children': cachedRoute(['deadFirst'], async (call, context) => {
    const key = `children ${call.id} ${call.parameters.boolean('deadFirst')}`
    return context.cache.get({ key }, () => readChildren(call, context))
  }),
}

// If the records of many children were deleted, a search for the others could be slow.
const SEARCH = { bodies: false, within: '100ms' } as const

async function readChildren(
  { id: parent, parameters }: Call,
  { mill, redaction }: RouteContext,
): Promise<Omit<ChildrenResponse, keyof PolledResponse>> {
  const page = await mill.jobs.list({ parent }, { ...SEARCH, limit: MAX_CHILDREN }).page()
  let jobs = page.items.toReversed()
  if (parameters.boolean('deadFirst')) {
    const options = { ...SEARCH, within: '500ms', limit: MAX_CHILDREN } as const
    const dead = (await mill.jobs.list({ parent, state: 'dead' }, options).page()).items
    const others = page.items.filter((job) => !dead.some(({ id }) => id === job.id))
    jobs = [...others.slice(0, MAX_CHILDREN - dead.length), ...dead].toReversed()
  }
  const items = []
  for (const job of jobs) {
    items.push({
      ...toJobResponse(job, redaction),
      hasChildren: await hasChildren(mill, job),
    })
  }
  return { items, hasMore: page.next !== null }
}

async function hasChildren(mill: Mill, { id, run }: JobSummary): Promise<boolean> {
  if (run === 0) return false
  const { items, next } = await mill.jobs.list({ parent: id }, { ...SEARCH, limit: 1 }).page()
  return items.length > 0 || next !== null
}
