import type { GroupRecord } from '../../index.ts'
import type { GroupResponse, GroupsResponse } from '../api-types/queues.ts'
import type { Routes } from '../route.ts'
import { timeOrNull } from './job-response.ts'
import { checkSeesGroups } from './jobs-filter.ts'
import { toLimitsResponse } from './limits-response.ts'
import { cachedRoute } from '../route.ts'

const DEFAULT_PAGE_SIZE = 50
const MAX_PAGE_SIZE = 200

export const groupsRoutes: Routes = {
  // Not GET: a cursor contains the name of a group, and URLs end up in logs.
  'POST queues/groups': cachedRoute(
    ['queue', 'order', 'from', 'cursor', 'limit'],
    async ({ parameters, seesPayloads }, { cache, mill }) => {
      checkSeesGroups(seesPayloads)
      const queue = parameters.required('queue')
      const options = {
        order: parameters.oneOf('order', ['name', 'backlog']),
        from: parameters.string('from'),
        cursor: parameters.string('cursor'),
        limit: Math.max(1, parameters.integer('limit', MAX_PAGE_SIZE) ?? DEFAULT_PAGE_SIZE),
      }
      const listing = mill.queues.groups(queue, options)
      const key = JSON.stringify(['groups', queue, options])
      return cache.get({ key }, async (): Promise<Omit<GroupsResponse, 'at' | 'refresh'>> => {
        const { items, next } = await listing.page()
        return { groups: items.map(toGroupResponse), next }
      })
    },
  ),
}

function toGroupResponse(record: GroupRecord): GroupResponse {
  const { group, running, due, paused, override } = record
  return {
    group,
    running,
    due,
    oldestDueAt: timeOrNull(record.oldestDueAt),
    isPaused: paused,
    pausedSince: timeOrNull(record.pausedSince),
    heldUntil: timeOrNull(record.heldUntil),
    override: override && toLimitsResponse(override),
  }
}
