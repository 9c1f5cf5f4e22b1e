import type { KindDeclaration } from '../../index.ts'
import type { DeclarationResponse, PublishedKindsResponse } from '../api-types/actions.ts'
import { declarationTexts } from '../published-kind.ts'
import type { Routes } from '../route.ts'
import { toQueueLimitsResponse } from './limits-response.ts'
import { fixedRoute } from '../route.ts'
import type { Redaction } from '../secrets/redaction.ts'

export const kindsRoutes: Routes = {
  'GET kinds/published': fixedRoute(
    { key: 'published kinds' },
    async (_call, { mill, redaction }): Promise<Pick<PublishedKindsResponse, 'kinds'>> => ({
      kinds: (await mill.kinds.list()).map((record) => ({
        kind: record.kind,
        ...toDeclarationResponse(record, record.kind, redaction),
        others: record.others.map((other) => toDeclarationResponse(other, record.kind, redaction)),
      })),
    }),
  ),
}

export function toDeclarationResponse(
  declaration: KindDeclaration,
  kind: string,
  redaction: Redaction,
): DeclarationResponse {
  const { computed, limits, outbox, appearedAt, workers } = declaration
  const shown = (path: string, text: string): string | null => {
    if (path === 'group') return redaction.name(text, 'group', [kind])
    return path === 'dedup.key' ? redaction.name(text, 'key', [kind]) : text
  }
  const options = Object.entries(declarationTexts(declaration)).map(
    ([path, text]) => [path, shown(path, text)] as const,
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
