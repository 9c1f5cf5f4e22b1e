import { hasGroup } from '../../core/stored-queue.ts'
import type { DecisionListOptions } from '../../index.ts'
import type { AuditResponse } from '../api-types/actions.ts'
import type { Routes } from '../route.ts'
import { groupField } from './job-response.ts'
import { checkSeesGroups } from './jobs-filter.ts'
import { cachedRoute } from '../route.ts'

const DEFAULT_PAGE_SIZE = 50
const MAX_PAGE_SIZE = 200

/** A filter by the stored name of a group would reveal whether that group exists. */
export function checkNameFilter(name: string | undefined, seesPayloads: boolean): void {
  if (name !== undefined && hasGroup(name)) checkSeesGroups(seesPayloads)
}

export const decisionsRoutes: Routes = {
  'GET decisions': cachedRoute(
    ['what', 'name', 'cursor', 'limit'],
    async ({ parameters, seesPayloads }, { cache, mill }) => {
      const what = parameters.string('what') ?? 'all'
      const name = parameters.string('name')
      checkNameFilter(name, seesPayloads)
      const options = {
        // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- list() validates it
        what: what as DecisionListOptions['what'],
        name,
        cursor: parameters.string('cursor'),
        limit: Math.max(1, parameters.integer('limit', MAX_PAGE_SIZE) ?? DEFAULT_PAGE_SIZE),
      }
      const listing = mill.decisions.list(options)
      const key = JSON.stringify(['audit', options])
      return cache.get({ key }, async (): Promise<Omit<AuditResponse, 'at' | 'refresh'>> => {
        const { items, next } = await listing.page()
        return {
          decisions: items.map((decision) => ({
            ...decision,
            at: decision.at.toISOString(),
            ...groupField(decision, seesPayloads),
          })),
          next,
        }
      })
    },
  ),
}
