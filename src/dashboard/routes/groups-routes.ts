import { checkGroup } from '../../core/names.ts'
import type { GroupRecord } from '../../index.ts'
import type { GroupResponse, GroupsResponse } from '../api-types/operations.ts'
import type { Routes } from '../route.ts'
import { timeOrNull } from './job-response.ts'
import { checkSeesGroups } from './jobs-filter.ts'
import { toLimitsResponse } from './limits-response.ts'

const DEFAULT_PAGE_SIZE = 50
const MAX_PAGE_SIZE = 200

export const groupsRoutes: Routes = {
  // Not GET: a cursor contains the name of a group, and URLs end up in logs.
  'POST queues/groups': {
    type: 'cached',
    async handle({ parameters, seesPayloads }, { cache, mill }) {
      parameters.only('queue', 'from', 'cursor', 'limit')
      checkSeesGroups(seesPayloads)
      const queue = parameters.required('queue')
      const from = parameters.string('from')
      const options = {
        cursor:
          parameters.string('cursor') ?? (from === undefined ? undefined : cursorBefore(from)),
        limit: Math.max(1, parameters.integer('limit', MAX_PAGE_SIZE) ?? DEFAULT_PAGE_SIZE),
      }
      const listing = mill.queues.groups(queue, options)
      const key = JSON.stringify(['groups', queue, options])
      return cache.get({ key }, async (): Promise<Omit<GroupsResponse, 'at' | 'refresh'>> => {
        const { items, next } = await listing.page()
        return { groups: items.map(toGroupResponse), next }
      })
    },
  },
}

function toGroupResponse(record: GroupRecord): GroupResponse {
  const { group, running, due, paused, override } = record
  return {
    group,
    running,
    due,
    oldestDueAt: timeOrNull(record.oldestDueAt),
    isPaused: paused,
    heldUntil: timeOrNull(record.heldUntil),
    override: override && toLimitsResponse(override),
  }
}

/**
 * A cursor of `queues.groups` encodes the name after which its page begins, in the order of code points. This one has
 * a name just before `group`: its last character is one lower, and the highest character follows.
 */
function cursorBefore(group: string): string | undefined {
  const characters = Array.from(checkGroup(group))
  const last = characters.pop()?.codePointAt(0) ?? 1
  // A name cannot contain U+0000, or the surrogates that precede U+E000.
  if (last > 1)
    characters.push(String.fromCodePoint(last === 0xe0_00 ? 0xd7_ff : last - 1, 0x10_ff_ff))
  return characters.length === 0
    ? undefined
    : Buffer.from(characters.join('')).toString('base64url')
}
