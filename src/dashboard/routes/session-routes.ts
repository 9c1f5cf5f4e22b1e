import type { SessionResponse } from '../api-types/overview.ts'
import type { Routes } from '../route.ts'
import { readRoute } from '../route.ts'

export const sessionRoutes: Routes = {
  'GET session': readRoute(
    null,
    async ({ viewer, seesPayloads }, { settings, clientContext }): Promise<SessionResponse> => {
      const { RELEASE } = await import('../packed-page.ts')
      const { title, links } = settings
      const mayDelete = settings.allowDelete && viewer.level === 'operate'
      const { commandFlags = '' } = clientContext
      return { ...viewer, title, version: RELEASE, seesPayloads, mayDelete, links, commandFlags }
    },
  ),
}
