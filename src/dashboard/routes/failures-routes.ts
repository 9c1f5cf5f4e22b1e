import { createHash } from 'node:crypto'
import { ID } from '../../core/message-rules.ts'
import { duration, errorKey } from '../../index.ts'
import type { ErrorKey, FailureGroup, FailuresOptions } from '../../index.ts'
import type { FailureResponse, FailuresResponse } from '../api-types/overview.ts'
import type { RouteContext, Routes } from '../route.ts'
import type { Redaction } from '../secrets/redaction.ts'
import { groupName } from './stored-error.ts'
import { cachedRoute } from '../route.ts'
import { SLOW_QUERY_TTL_MS } from '../stats-cache.ts'
import type { Redacted } from '../api-types/values.ts'

export const failuresRoutes: Routes = {
  'GET failures': cachedRoute(['last', 'kind', 'byCause'], async ({ parameters }, context) => {
    const last = duration(parameters.string('last') ?? '1h')
    const kind = parameters.string('kind')
    const byCause = parameters.boolean('byCause')
    const key = JSON.stringify(['failures', last, kind, byCause])
    return context.cache.get({ key, minTtlMs: SLOW_QUERY_TTL_MS }, () =>
      readFailures(context, { last, kind, byCause }),
    )
  }),
}

async function readFailures(
  { mill, redaction }: RouteContext,
  query: FailuresOptions,
): Promise<Omit<FailuresResponse, 'at' | 'refresh'>> {
  const { from, until, isComplete, groups } = await mill.jobs.failures({
    ...query,
    ...redaction.comparison,
  })
  return {
    from: from.toISOString(),
    until: until.toISOString(),
    isComplete,
    groups: groups.map((group) => toFailureResponse(group, redaction)),
  }
}

/** Names a redacted error in a URL, without its text. It is equal for the errors of one group, in which an id counts as a number. */
export function errorIdOf(kind: string, error: ErrorKey): string {
  const { name, message, status, code } = errorKey(error)
  const text = JSON.stringify([kind, name, message.replaceAll(ID, '#'), status, code])
  return createHash('sha256').update(text).digest('hex').slice(0, 12)
}

export function toFailureResponse(group: FailureGroup, redaction: Redaction): FailureResponse {
  const error = redaction.error(group.error, group.kind)
  return {
    kind: group.kind,
    errorId: errorIdOf(group.kind, error),
    error: {
      ...error,
      group: groupName(group),
      exact: true,
      ...(group.error.byCause === true && { byCause: true }),
    },
    runs: group.runs,
    dead: group.dead,
    retrying: group.retrying,
    firstAt: group.firstAt.toISOString(),
    lastAt: group.lastAt.toISOString(),
    example: group.example,
    frame: frameOf(group, redaction),
    trend: group.trend,
  }
}

/** A line of a message may look like a frame, and the message may quote a child's. */
function frameOf({ frame, kind, error }: FailureGroup, redaction: Redaction): Redacted | null {
  return frame === null ? null : redaction.text(frame, { kind, part: 'error' }, error.message)
}
