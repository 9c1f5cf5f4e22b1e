import type { SessionResponse } from '../api-types/overview.ts'
import type { Routes } from '../route.ts'

export const sessionRoutes: Routes = {
  'GET session': {
    type: 'read',
    async handle({ viewer, seesPayloads }, { settings }): Promise<SessionResponse> {
      const { RELEASE } = await import('../packed-page.ts')
      const { title, links } = settings
      const mayDelete = settings.allowDelete && viewer.level === 'operate'
      return { ...viewer, title, version: RELEASE, seesPayloads, mayDelete, links }
    },
  },
}
