import type { LocksResponse } from '../api-types/operations.ts'
import { decisionFromRequest, cachedRoute, changeRoute } from '../route.ts'
import type { Routes } from '../route.ts'

export const locksRoutes: Routes = {
  'GET locks': cachedRoute(['after'], async ({ parameters }, { cache, mill }) => {
    const after = parameters.string('after')
    const key = JSON.stringify(['locks', after])
    return cache.get({ key }, async (): Promise<Omit<LocksResponse, 'at' | 'refresh'>> => {
      const locks = await mill.locks.list({ after })
      return {
        locks: locks.map((lock) => ({
          ...lock,
          acquiredAt: lock.acquiredAt.toISOString(),
          expiresAt: lock.expiresAt.toISOString(),
        })),
      }
    })
  }),
  'POST locks/release': changeRoute(['name', 'why'], async (call, { mill }) => {
    return {
      released: await mill.locks.release(
        call.parameters.required('name'),
        decisionFromRequest(call),
      ),
    }
  }),
}
