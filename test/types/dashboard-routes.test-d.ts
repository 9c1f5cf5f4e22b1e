import { expectTypeOf, test } from 'vitest'
import type { JobDetailsResponse } from '../../src/dashboard/api-types/jobs.ts'
import { fixedRoute, readRoute } from '../../src/dashboard/route.ts'
import { requireJob } from '../../src/dashboard/routes/job-kind.ts'
import type { Route } from '../../src/dashboard/route.ts'

test("a route cannot return a user's value directly", () => {
  // @ts-expect-error -- a whole record
  readRoute([], ({ id }, { mill }) => requireJob(mill, id))
  // @ts-expect-error -- records in a cached response
  fixedRoute({ key: '' }, async (_call, { mill }) => ({ locks: await mill.locks.list() }))
  // @ts-expect-error -- a field of a record
  readRoute([], async ({ id }, { mill }) => ({ key: (await requireJob(mill, id)).dedupKey }))
  readRoute([], async ({ id }, { mill }): Promise<Pick<JobDetailsResponse, 'dedupKey'>> =>
    // @ts-expect-error -- a field of a response type
    requireJob(mill, id),
  )
  const redacted = readRoute([], async (_call, { redaction }) => ({
    note: redaction.note('a', 'mail'),
  }))
  expectTypeOf(redacted).toEqualTypeOf<Route>()
})
