import { duration } from '../../index.ts'
import type { FailureGroup } from '../../index.ts'
import type { FailureResponse, FailuresResponse } from '../api-types/overview.ts'
import type { RouteContext, Routes } from '../route.ts'
import type { Redaction } from '../secrets/redaction.ts'
import { groupName } from './stored-error.ts'

const SLOW_QUERY_TTL_MS = 10_000

export const failuresRoutes: Routes = {
  'GET failures': {
    type: 'cached',
    async handle({ parameters }, context) {
      parameters.only('last', 'kind')
      const last = duration(parameters.string('last') ?? '1h')
      const kind = parameters.string('kind')
      const key = JSON.stringify(['failures', last, kind])
      return context.cache.get({ key, minTtlMs: SLOW_QUERY_TTL_MS }, () =>
        readFailures(context, { last, kind }),
      )
    },
  },
}

interface FailuresQuery {
  readonly last: number
  readonly kind: string | undefined
}

async function readFailures(
  { mill, redaction }: RouteContext,
  query: FailuresQuery,
): Promise<Omit<FailuresResponse, 'at' | 'refresh'>> {
  const { from, until, isComplete, groups } = await mill.jobs.failures(query)
  return {
    from: from.toISOString(),
    until: until.toISOString(),
    isComplete,
    groups: groups.map((group) => toFailureResponse(group, redaction)),
  }
}

export function toFailureResponse(group: FailureGroup, redaction: Redaction): FailureResponse {
  return {
    kind: group.kind,
    error: { ...redaction.error(group.error, group.kind), group: groupName(group), exact: true },
    runs: group.runs,
    dead: group.dead,
    retrying: group.retrying,
    firstAt: group.firstAt.toISOString(),
    lastAt: group.lastAt.toISOString(),
    example: group.example,
    frame: group.frame,
    trend: group.trend,
  }
}
