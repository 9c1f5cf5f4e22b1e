import type { LocksAnswer } from '../api-types/operations.ts'
import { saidBy } from '../route.ts'
import type { Routes } from '../route.ts'

export const locksRoutes: Routes = {
  'GET locks': {
    does: 'look',
    async answer({ parameters }, { looks, mill }) {
      parameters.only('after')
      const after = parameters.text('after')
      const key = JSON.stringify(['locks', after])
      return looks.look({ key }, async (): Promise<Omit<LocksAnswer, 'at' | 'refresh'>> => {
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
    does: 'change',
    async answer(call, { mill }) {
      const { parameters } = call
      parameters.only('name', 'why')
      return { released: await mill.locks.release(parameters.required('name'), saidBy(call)) }
    },
  },
}
