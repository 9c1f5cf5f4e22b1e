import type { LocksResponse, ReleaseResponse } from '../api-types/locks.ts'
import { ConflictError } from '../http-error.ts'
import { decisionFromRequest, cachedRoute, changeRoute } from '../route.ts'
import type { Call, RouteContext, Routes } from '../route.ts'

export const locksRoutes: Routes = {
  'GET locks': cachedRoute(['after'], async ({ parameters }, { cache, mill, redaction }) => {
    const after = parameters.string('after')
    const key = JSON.stringify(['locks', after])
    return cache.get({ key }, async (): Promise<Omit<LocksResponse, 'at' | 'refresh'>> => {
      const locks = await mill.locks.list({ after })
      const shown = locks.map((lock) => ({
        ...lock,
        name: redaction.name(lock.name, 'lock', []),
        acquiredAt: lock.acquiredAt.toISOString(),
        expiresAt: lock.expiresAt.toISOString(),
      }))
      // Which locks follow a guess would reveal their names.
      return { locks: after === undefined ? shown : shown.filter(({ name }) => name !== null) }
    })
  }),
  'POST locks/release': changeRoute(['name', 'token', 'why'], release),
}

async function release(
  call: Call,
  { mill, clientContext }: RouteContext,
): Promise<ReleaseResponse> {
  const name = call.parameters.required('name')
  const token = call.parameters.integer('token', Number.MAX_SAFE_INTEGER, 1)
  const options = { ...decisionFromRequest(call), ...(token !== undefined && { token }) }
  const released = await mill.locks.release(name, options)
  const holder = released || token === undefined ? null : await clientContext.readLockHolder(name)
  if (holder === null) return { released }
  throw new ConflictError(
    `The lock was not released: it has a new holder, ${holder.owner} with the token ${holder.token}.`,
    holder,
  )
}
