import type { LocksResponse } from '../api-types/operations.ts'
import { decisionFromRequest } from '../route.ts'
import type { Routes } from '../route.ts'

export const locksRoutes: Routes = {
  'GET locks': {
    type: 'cached',
    async handle({ parameters }, { cache, mill }) {
      parameters.only('after')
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
    },
  },
  'POST locks/release': {
    type: 'change',
    async handle(call, { mill }) {
      const { parameters } = call
      parameters.only('name', 'why')
      return {
        released: await mill.locks.release(parameters.required('name'), decisionFromRequest(call)),
      }
    },
  },
}
