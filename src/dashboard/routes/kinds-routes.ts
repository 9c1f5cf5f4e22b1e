import type { KindDeclaration } from '../../index.ts'
import type { DeclarationResponse, PublishedKindsResponse } from '../api-types/actions.ts'
import { declarationTexts } from '../published-kind.ts'
import type { Routes } from '../route.ts'
import { toQueueLimitsResponse } from './limits-response.ts'
import { fixedRoute } from '../route.ts'

export const kindsRoutes: Routes = {
  'GET kinds/published': fixedRoute(
    { key: 'published kinds' },
    async ({ seesPayloads }, { mill }): Promise<Pick<PublishedKindsResponse, 'kinds'>> => ({
      kinds: (await mill.kinds.list()).map((record) => ({
        kind: record.kind,
        ...toDeclarationResponse(record, seesPayloads),
        others: record.others.map((other) => toDeclarationResponse(other, seesPayloads)),
      })),
    }),
  ),
}

const PAYLOAD_OPTIONS: ReadonlySet<string> = new Set(['group', 'dedup.key'])

export function toDeclarationResponse(
  declaration: KindDeclaration,
  seesPayloads: boolean,
): DeclarationResponse {
  const { computed, limits, outbox, appearedAt, workers } = declaration
  const options = Object.entries(declarationTexts(declaration)).map(
    ([path, text]) => [path, seesPayloads || !PAYLOAD_OPTIONS.has(path) ? text : null] as const,
  )
  return {
    options: Object.fromEntries(options),
    computed,
    limits: toQueueLimitsResponse(limits),
    isOutbox: outbox !== null,
    appearedAt: appearedAt.toISOString(),
    workers,
  }
}
