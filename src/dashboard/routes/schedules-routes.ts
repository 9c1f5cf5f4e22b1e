import type { ScheduleOverview } from '../../index.ts'
import type { CopyResponse } from '../api-types/requests.ts'
import type { ScheduleResponse, SchedulesResponse } from '../api-types/operations.ts'
import { decisionFromRequest, checkMayDelete, cachedRoute, changeRoute } from '../route.ts'
import type { RouteContext, Routes, Call } from '../route.ts'
import { groupField, toJobResponse, timeOrNull } from './job-response.ts'
import type { Visibility } from './job-response.ts'
import { UnknownScheduleError } from '../../index.ts'
import { hasLiveWorker } from './known-names.ts'
import type { RemoveScheduleResponse } from '../api-types/actions.ts'

/**
 * With more schedules than this, the list has only the next time of each, and no last job. Pass `name` for
 * the details of one.
 */
const MAX_DETAILED = 100

export const schedulesRoutes: Routes = {
  'GET schedules': cachedRoute(['name'], async ({ parameters, seesPayloads }, context) => {
    const name = parameters.string('name')
    const key = JSON.stringify(['schedules', name, seesPayloads])
    return context.cache.get({ key }, () => readSchedules(context, name, seesPayloads))
  }),
  'POST schedules/pause': changeRoute(['name', 'why'], async (call, { mill }) => {
    await mill.schedules.pause(call.parameters.required('name'), decisionFromRequest(call))
    return {}
  }),
  'POST schedules/resume': changeRoute(['name', 'why'], async (call, { mill }) => {
    await mill.schedules.resume(call.parameters.required('name'), decisionFromRequest(call))
    return {}
  }),
  'POST schedules/remove': changeRoute(null, remove),
  'POST schedules/run': changeRoute(
    ['name', 'why'],
    async (call, { mill }): Promise<CopyResponse> => {
      const { id } = await mill.schedules.runNow(
        call.parameters.required('name'),
        decisionFromRequest(call),
      )
      return { id }
    },
  ),
}

async function remove(call: Call, context: RouteContext): Promise<RemoveScheduleResponse> {
  const { mill } = context
  const { parameters } = call
  checkMayDelete(context)
  parameters.only('name', 'why', 'dryRun')
  const name = parameters.required('name')
  if (!parameters.boolean('dryRun'))
    return { removed: await mill.schedules.remove(name, decisionFromRequest(call)) }
  const [schedule] = await mill.schedules.overview([name])
  if (schedule === undefined) throw new UnknownScheduleError(name)
  // Nothing records whether code declares a schedule, so these are the signs of it.
  const removals = await mill.decisions.list({ what: 'remove-schedule', name, limit: 1 }).page()
  return {
    removed: false,
    removedBefore: timeOrNull(removals.items[0]?.at ?? null),
    hasWorker: await hasLiveWorker(schedule.kind, context),
  }
}

async function readSchedules(
  context: RouteContext,
  name: string | undefined,
  seesPayloads: boolean,
): Promise<Omit<SchedulesResponse, 'at' | 'refresh'>> {
  const all = await context.mill.schedules.list()
  const selected = name === undefined ? all : all.filter((each) => each.name === name)
  const shown =
    selected.length <= MAX_DETAILED
      ? await context.mill.schedules.overview(selected.map((each) => each.name))
      : selected.map((each) => ({
          ...each,
          next: each.nextFireAt === null ? [] : [each.nextFireAt],
          lastJob: null,
        }))
  const visibility = { seesPayloads, redaction: context.redaction }
  return { schedules: shown.map((each) => toScheduleResponse(each, visibility)) }
}

function toScheduleResponse(schedule: ScheduleOverview, visibility: Visibility): ScheduleResponse {
  const { name, kind, queue, cron, everyMs, timezone, catchUp, overlap, paused, lastJob } = schedule
  const next = paused ? [] : schedule.next
  return {
    name,
    kind,
    queue,
    ...groupField(schedule, visibility.seesPayloads),
    cron,
    everyMs,
    timezone,
    overlap,
    isPaused: paused,
    catchUp: typeof catchUp === 'string' ? catchUp : `all, at most ${catchUp.all}`,
    next: next.map((time) => time.toISOString()),
    lastFireAt: timeOrNull(schedule.lastFireAt),
    lastJob: lastJob === null ? null : toJobResponse(lastJob, visibility),
  }
}
