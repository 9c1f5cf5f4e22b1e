import type { GroupListOptions, GroupRecord } from '../../index.ts'
import type { GroupResponse, GroupsResponse } from '../api-types/queues.ts'
import type { RouteContext, Routes } from '../route.ts'
import { timeOrNull } from './job-response.ts'
import { checkSeesGroups } from './jobs-filter.ts'
import { toLimitsResponse } from './limits-response.ts'
import { cachedRoute } from '../route.ts'
import { createGroupRedaction } from './visible-group.ts'
import type { Redacted } from '../api-types/values.ts'
import { encodeCursor } from '../../core/contracts/list-cursors.ts'

const DEFAULT_PAGE_SIZE = 50
const MAX_PAGE_SIZE = 200
const MAX_READS = 20

type Query = GroupListOptions & { readonly limit: number }
type GroupsPage = Pick<GroupsResponse, 'groups' | 'next'>

export const groupsRoutes: Routes = {
  // Not GET: a cursor contains the name of a group, and URLs end up in logs.
  'POST queues/groups': cachedRoute(
    ['queue', 'order', 'from', 'cursor', 'limit'],
    async ({ parameters, seesPayloads }, context) => {
      checkSeesGroups(seesPayloads)
      const queue = parameters.required('queue')
      const query = {
        order: parameters.oneOf('order', ['name', 'backlog']),
        from: parameters.string('from'),
        cursor: parameters.string('cursor'),
        limit: Math.max(1, parameters.integer('limit', MAX_PAGE_SIZE) ?? DEFAULT_PAGE_SIZE),
      }
      // Validates the query before the cache, so that bad ones do not evict its entries.
      context.mill.queues.groups(queue, query)
      const key = JSON.stringify(['groups', queue, query])
      return context.cache.get({ key }, () => readGroups(queue, query, context))
    },
  ),
}

/** Leaves out hidden groups. A cursor by name contains that of the last group, so such a page must end with a visible one. */
async function readGroups(queue: string, query: Query, context: RouteContext): Promise<GroupsPage> {
  const groups: GroupResponse[] = []
  const visibleGroup = await createGroupRedaction(queue, context)
  let { cursor } = query
  for (let reads = 0; reads < MAX_READS; reads++) {
    const limit = reads === 0 ? query.limit : MAX_PAGE_SIZE
    const { items, next } = await context.mill.queues
      .groups(queue, { ...query, cursor, limit })
      .page()
    for (const record of items) {
      const group = visibleGroup(record.group)
      if (group === null) continue
      const last = groups.at(query.limit - 1)
      if (last !== undefined) return { groups, next: encodeCursor(last.group) }
      groups.push(toGroupResponse(group, record))
    }
    const isFull = reads === 0 && groups.length === query.limit
    if (next === null || isFull || query.order === 'backlog') return { groups, next }
    cursor = next
  }
  return { groups, next: null }
}

function toGroupResponse(group: Redacted, record: GroupRecord): GroupResponse {
  const { running, due, paused, override } = record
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
