import type { OverviewResponse, RatesResponse } from '../api-types/overview.ts'
import type { Mill, Rates, WorkerRecord } from '../../index.ts'
import { readDrainTimes } from '../../metrics/drain-times.ts'
import { getOrLast } from '../cached-query.ts'
import { toQueueNotes } from '../queue-notes.ts'
import type { RouteContext, Routes } from '../route.ts'
import { toFailureResponse } from './failures-routes.ts'
import { toFindingResponses } from './finding-response.ts'
import { timeOrNull } from './job-response.ts'
import { readKindStats, toStatsResponse } from './kind-stats.ts'
import { toLimitStatusResponse } from './limits-response.ts'
import { toQueueSummaries } from './queue-summaries.ts'
import { toWaitResponses } from './queue-waits.ts'
import { cachedRoute } from '../route.ts'

export const overviewRoutes: Routes = {
  'GET overview': cachedRoute(['byCause'], async ({ parameters }, context) => {
    const byCause = parameters.boolean('byCause')
    return context.cache.get({ key: `overview ${byCause}` }, () => readOverview(context, byCause))
  }),
  'GET attention': cachedRoute([], async (_call, context) => {
    const { cache, statsCache, clientContext } = context
    return cache.get({ key: 'findings' }, async () => {
      const { value, staleSince } = await getOrLast(statsCache.attention, clientContext.clock)
      return {
        ...(staleSince !== undefined && { at: new Date(staleSince) }),
        findings: await toFindingResponses(value, context),
        isStale: staleSince !== undefined,
      }
    })
  }),
  'GET doctor': cachedRoute([], async ({ hidesServer }, context) => {
    const {
      cache,
      mill,
      statsCache,
      settings: { targets },
    } = context
    if (hidesServer) {
      return cache.get({ key: 'attention' }, async () => ({
        findings: await toFindingResponses(await statsCache.attention.get(), context),
        passed: [],
        skipped: ['the server: you have no access to its checks'],
      }))
    }
    return cache.get({ key: 'doctor', minTtlMs: 30_000 }, async () => {
      const { findings, ...others } = await mill.health.diagnose({ targets })
      return {
        ...others,
        findings: await toFindingResponses(findings, context),
      }
    })
  }),
}

const HOUR_MS = 3_600_000

type OverviewData = Omit<OverviewResponse, 'at' | 'refresh'> & { readonly at: Date }

async function readOverview(context: RouteContext, byCause: boolean): Promise<OverviewData> {
  const { mill, statsCache, redaction, clientContext } = context
  const stats = await statsCache.stats.get()
  const queues = await mill.queues.list()
  const [rates, failures, attention, kinds] = await Promise.all([
    statsCache.rates.get(),
    (byCause ? statsCache.failuresByCause : statsCache.failures).get(),
    statsCache.attention.get(),
    readKindStats(statsCache),
  ])
  const deadInLastHour = await mill.jobs.count({
    state: 'dead',
    finishedAfter: new Date(stats.at.getTime() - HOUR_MS),
  })
  const drainTimes = await readDrainTimes(mill, queues, stats)
  const knownWaits = await clientContext.readWaits(stats.at)
  return {
    at: stats.at,
    attention: await toFindingResponses(attention, context),
    total: toStatsResponse(stats.total),
    workers: stats.workers,
    nextRetryAt: timeOrNull(stats.total.nextRetryAt),
    nextScheduledAt: timeOrNull(stats.total.nextScheduledAt),
    deadInLastHour,
    rates: toRatesResponse(rates),
    failures: failures.groups.slice(0, 5).map((group) => toFailureResponse(group, redaction)),
    hasAllFailures: failures.isComplete,
    kinds,
    waits: toWaitResponses(kinds, queues, knownWaits),
    notes: toQueueNotes({ stats, queues, waits: knownWaits, findings: attention }),
    pausedQueues: queues.filter(({ paused }) => paused).map(({ queue }) => queue),
    limitedQueues: queues.flatMap(({ queue, limits }) =>
      limits === undefined ? [] : { queue, limits: toLimitStatusResponse(limits) },
    ),
    queues: toQueueSummaries({ stats, rates, findings: attention, drainTimes }),
    ...(stats.workers.alive === 0 && lastWorkerOf(await statsCache.workers.get())),
    ...(stats.total.dead.value > 0 && deadInLastHour.value === 0 && (await readLastDeath(mill))),
  }
}

/** The list has the live workers first, and then the most recently seen one. */
function lastWorkerOf(workers: readonly WorkerRecord[]): Pick<OverviewResponse, 'lastWorker'> {
  const [last] = workers
  if (last === undefined) return { lastWorker: null }
  // This list is cached separately, and also has the programs that claim manually.
  if (last.isAlive) return {}
  return { lastWorker: { seenAt: last.seenAt.toISOString(), isStopped: last.isStopped === true } }
}

async function readLastDeath(mill: Mill): Promise<Pick<OverviewResponse, 'lastDeadAt'>> {
  const [job] = (await mill.jobs.dead({}, { limit: 1 }).page()).items
  return job === undefined ? {} : { lastDeadAt: job.finishedAt.toISOString() }
}

function toRatesResponse({ from, everyMs, total: { completed, failed } }: Rates): RatesResponse {
  return { from: from.toISOString(), everyMs, completed, failed }
}
