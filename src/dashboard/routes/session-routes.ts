import type { SessionAnswer } from '../api-types/overview.ts'
import type { Routes } from '../route.ts'

export const sessionRoutes: Routes = {
  'GET session': {
    does: 'read',
    async answer({ viewer, seesPayloads }, { settings }): Promise<SessionAnswer> {
      const { RELEASE } = await import('../packed-page.ts')
      const { title, links } = settings
      return { ...viewer, title, version: RELEASE, seesPayloads, links }
    },
  },
}
