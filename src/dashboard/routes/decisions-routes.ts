import { groupOf, queueOf } from '../../core/stored-queue.ts'
import type { DecisionListOptions } from '../../index.ts'
import type { AuditEntryResponse, AuditResponse } from '../api-types/actions.ts'
import type { RouteContext, Routes } from '../route.ts'
import { checkSeesGroups } from './jobs-filter.ts'
import { cachedRoute } from '../route.ts'
import { queueGroupField, visibleGroup } from './visible-group.ts'
import { HIDDEN } from '../../core/secrets/secret-names.ts'

const DEFAULT_PAGE_SIZE = 50
const MAX_PAGE_SIZE = 200

/** A filter by the stored name of a group would reveal whether that group exists. */
export async function checkNameFilter(
  name: string | undefined,
  context: RouteContext,
): Promise<void> {
  const group = name === undefined ? undefined : groupOf(name)
  if (name === undefined || group === undefined) return
  checkSeesGroups((await visibleGroup(group, queueOf(name), context)) !== null)
}

export const decisionsRoutes: Routes = {
  'GET decisions': cachedRoute(
    ['what', 'name', 'cursor', 'limit'],
    async ({ parameters }, context) => {
      const what = parameters.string('what') ?? 'all'
      const name = parameters.string('name')
      await checkNameFilter(name, context)
      const options = {
        // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- list() validates it
        what: what as DecisionListOptions['what'],
        name,
        cursor: parameters.string('cursor'),
        limit: Math.max(1, parameters.integer('limit', MAX_PAGE_SIZE) ?? DEFAULT_PAGE_SIZE),
      }
      // Validates the options before the cache, so that bad ones do not evict its entries.
      context.mill.decisions.list(options)
      const key = JSON.stringify(['audit', options])
      return context.cache.get(
        { key },
        async (): Promise<Omit<AuditResponse, 'at' | 'refresh'>> => {
          const { items, next } = await readAuditPage(options, context)
          return { decisions: items, next }
        },
      )
    },
  ),
}

/** A filter by name does not match a hidden lock, and does not return an empty page in its place. */
export async function readAuditPage(
  options: DecisionListOptions,
  context: RouteContext,
): Promise<{ readonly items: readonly AuditEntryResponse[]; readonly next: string | null }> {
  const page = await context.mill.decisions.list(options).page()
  const items: AuditEntryResponse[] = []
  for (const { group, at, ...decision } of page.items) {
    const name =
      decision.what === 'release-lock'
        ? context.redaction.name(decision.name, 'lock', [])
        : decision.name
    if (name === null && options.name !== undefined) continue
    items.push({
      ...decision,
      at: at.toISOString(),
      name: name ?? HIDDEN,
      ...(await queueGroupField({ group }, decision.name, context)),
    })
  }
  if (items.length > 0 || page.next === null) return { items, next: page.next }
  return readAuditPage({ ...options, cursor: page.next }, context)
}
