import type { Route, Routes } from '../route.ts'
import { chartsRoutes } from './charts-routes.ts'
import { failuresRoutes } from './failures-routes.ts'
import { groupsRoutes } from './groups-routes.ts'
import { jobRoutes } from './job-routes.ts'
import { jobChangeRoutes } from './job-change-routes.ts'
import { jobsRoutes } from './jobs-routes.ts'
import { kindsRoutes } from './kinds-routes.ts'
import { locksRoutes } from './locks-routes.ts'
import { namesRoutes } from './names-routes.ts'
import { outboxesRoutes } from './outboxes-routes.ts'
import { overviewRoutes } from './overview-routes.ts'
import { queuesRoutes } from './queues-routes.ts'
import { schedulesRoutes } from './schedules-routes.ts'
import { sessionRoutes } from './session-routes.ts'
import { streamsRoutes } from './streams-routes.ts'
import { workersRoutes } from './workers-routes.ts'
import { workflowRoutes } from './workflow-routes.ts'
import { signalRoutes } from './signal-routes.ts'
import { enqueueRoutes } from './enqueue-routes.ts'
import { allQueuesRoutes } from './all-queues-routes.ts'
import { decisionsRoutes } from './decisions-routes.ts'
import { copyRoutes } from './copy-routes.ts'

const ALL: Routes = {
  ...sessionRoutes,
  ...overviewRoutes,
  ...chartsRoutes,
  ...jobsRoutes,
  ...jobChangeRoutes,
  ...copyRoutes,
  ...jobRoutes,
  ...workflowRoutes,
  ...signalRoutes,
  ...enqueueRoutes,
  ...allQueuesRoutes,
  ...decisionsRoutes,
  ...failuresRoutes,
  ...queuesRoutes,
  ...groupsRoutes,
  ...workersRoutes,
  ...schedulesRoutes,
  ...streamsRoutes,
  ...kindsRoutes,
  ...locksRoutes,
  ...outboxesRoutes,
  ...namesRoutes,
}

/** All routes, by method and name: `GET overview`. */
export const ROUTES: ReadonlyMap<string, Route> = new Map(Object.entries(ALL))

/** The names of the routes, whatever their method. The handler serves `health` itself. */
export const ROUTE_NAMES: ReadonlySet<string> = new Set([
  'health',
  ...Object.keys(ALL).map((key) => key.slice(key.indexOf(' ') + 1)),
])
