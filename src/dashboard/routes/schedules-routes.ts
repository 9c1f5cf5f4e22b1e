import { JOB_OPTIONS } from '../../core/contracts/stored-options.ts'
import type { Mill, ScheduleOverview, ScheduleSearchOptions } from '../../index.ts'
import type { ScheduleResponse, SchedulesResponse } from '../api-types/schedules.ts'
import {
  decisionFromRequest,
  checkMayDelete,
  chosenId,
  cachedRoute,
  changeRoute,
} from '../route.ts'
import type { RouteContext, Routes, Call } from '../route.ts'
import { groupField, toJobResponse, timeOrNull } from './job-response.ts'
import { InvalidNameError, UnknownScheduleError } from '../../index.ts'
import { hasLiveWorker } from './known-names.ts'
import { changedMeanwhile, pauseText } from './queues-routes.ts'
import type {
  PauseScheduleResponse,
  RemoveScheduleResponse,
  RunScheduleResponse,
} from '../api-types/actions.ts'
import type { Redaction } from '../secrets/redaction.ts'

/** The largest page. A longer list has only the next time of each schedule, and no last job. */
const MAX_DETAILED = 100
const PAUSE_FIELDS = ['name', 'why', 'seen']

const listRoute = cachedRoute(['name', 'text', 'limit', 'cursor'], async (call, context) => {
  const { parameters } = call
  const [name, text, cursor] = ['name', 'text', 'cursor'].map((key) => parameters.string(key))
  const search = { text, cursor, limit: parameters.integer('limit', MAX_DETAILED, 1) }
  const key = JSON.stringify(['schedules', name, search])
  return context.cache.get(
    { key },
    async (): Promise<Omit<SchedulesResponse, 'at' | 'refresh'>> => {
      const { items, ...paging } = await readSchedules(context.mill, name, search)
      return {
        schedules: items.map((each) => toScheduleResponse(each, context.redaction)),
        ...paging,
      }
    },
  )
})

export const schedulesRoutes: Routes = {
  'GET schedules': listRoute,
  // The page keeps search text and cursors out of URLs.
  'POST schedules/query': listRoute,
  'POST schedules/pause': changeRoute(PAUSE_FIELDS, (call, context) =>
    setPause(call, context, true),
  ),
  'POST schedules/resume': changeRoute(PAUSE_FIELDS, (call, context) =>
    setPause(call, context, false),
  ),
  'POST schedules/remove': changeRoute(null, remove),
  'POST schedules/run': changeRoute(['name', 'newId', 'why'], run),
}

async function setPause(
  call: Call,
  { clientContext }: RouteContext,
  isPaused: boolean,
): Promise<PauseScheduleResponse> {
  const { parameters } = call
  const name = parameters.required('name')
  parameters.nested('seen')?.only('pausedSince')
  const change = { ...decisionFromRequest(call), isPaused, seen: parameters.object('seen') }
  const { outcome, before, after } = await clientContext.setSchedulePause(name, change)
  if (outcome === 'conflict')
    throw changedMeanwhile(`the schedule ${name}`, [pauseText(before)], before)
  const changed = outcome === 'changed'
  return { changed, ...(changed && !isPaused && { pausedWhy: before.pausedWhy }), before, after }
}

async function run(call: Call, { mill }: RouteContext): Promise<RunScheduleResponse> {
  const name = call.parameters.required('name')
  const options = { ...decisionFromRequest(call), [JOB_OPTIONS]: { id: chosenId(call, 'newId') } }
  const { paused, ended } = await requireSchedule(mill, name)
  const { id, outcome } = await mill.schedules.runNow(name, options)
  return { id, outcome, isPaused: paused, isEnded: ended }
}

async function requireSchedule(mill: Mill, name: string): Promise<ScheduleOverview> {
  const [schedule] = await mill.schedules.overview([name])
  if (schedule === undefined) throw new UnknownScheduleError(name)
  return schedule
}

async function remove(call: Call, context: RouteContext): Promise<RemoveScheduleResponse> {
  const { mill } = context
  const { parameters } = call
  checkMayDelete(context)
  parameters.only('name', 'why', 'dryRun')
  const name = parameters.required('name')
  if (!parameters.boolean('dryRun'))
    return { removed: await mill.schedules.remove(name, decisionFromRequest(call)) }
  const schedule = await requireSchedule(mill, name)
  // Nothing records whether code declares a schedule, so these are the signs of it.
  const removals = await mill.decisions.list({ what: 'remove-schedule', name, limit: 1 }).page()
  return {
    removed: false,
    removedBefore: timeOrNull(removals.items[0]?.at ?? null),
    hasWorker: await hasLiveWorker(schedule.kind, context),
  }
}

async function readSchedules(
  { schedules }: Mill,
  name: string | undefined,
  search: ScheduleSearchOptions,
): Promise<{ items: readonly ScheduleOverview[]; next?: string | null }> {
  if (name !== undefined) return { items: await schedules.overview([name]).catch(noneIfInvalid) }
  const isPaged = Object.values(search).some((value) => value !== undefined)
  const page = isPaged ? await schedules.search(search).page() : { items: await schedules.list() }
  const items =
    page.items.length <= MAX_DETAILED
      ? await schedules.overview(page.items.map((each) => each.name))
      : page.items.map((each) => ({
          ...each,
          next: each.nextFireAt === null ? [] : [each.nextFireAt],
          timesLeft: null,
          lastJob: null,
        }))
  return { ...page, items }
}

function noneIfInvalid(error: unknown): readonly never[] {
  if (error instanceof InvalidNameError) return []
  throw error
}

function toScheduleResponse(schedule: ScheduleOverview, redaction: Redaction): ScheduleResponse {
  const { name, kind, queue, cron, everyMs, timezone, catchUp, overlap, paused, lastJob } = schedule
  const next = paused ? [] : schedule.next
  return {
    name,
    kind,
    queue,
    ...groupField(schedule, redaction),
    cron,
    everyMs,
    timezone,
    overlap,
    isPaused: paused,
    pausedSince: timeOrNull(schedule.pausedSince),
    pausedBy: schedule.pausedBy,
    pausedWhy: schedule.pausedWhy,
    isEnded: schedule.ended,
    endAt: timeOrNull(schedule.endAt),
    maxJobs: schedule.maxJobs,
    jobCount: schedule.jobCount,
    timesLeft: schedule.timesLeft,
    catchUp: typeof catchUp === 'string' ? catchUp : `all, at most ${catchUp.all}`,
    next: next.map((time) => time.toISOString()),
    lastFireAt: timeOrNull(schedule.lastFireAt),
    lastJob: lastJob === null ? null : toJobResponse(lastJob, redaction),
  }
}
