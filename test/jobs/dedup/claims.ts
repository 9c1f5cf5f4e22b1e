import type { Handle, JobKind } from '../../../src/index.ts'
import type { Setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

/** Waits, because the server's clock can be a moment ahead of the client's. */
export async function claimNext({ mill }: Setup, kind: JobKind): Promise<Handle<JobKind>> {
  return until(async () => (await mill.claim({ kinds: [kind], lease: '1h' }))[0])
}

/** Claims all due jobs of the kind, and throws unless that is exactly one. */
export async function claimOnly({ mill }: Setup, kind: JobKind): Promise<Handle<JobKind>> {
  const handles = await mill.claim({ kinds: [kind], limit: 10, lease: '1h' })
  const [handle] = handles
  if (handle === undefined || handles.length > 1) throw new Error(`claimed ${handles.length} jobs`)
  return handle
}

/** Completes the due jobs of the kind until there are none. Returns the inputs of each claim. */
export async function completeAll({ mill }: Setup, kind: JobKind): Promise<unknown[][]> {
  const claims: unknown[][] = []
  for (;;) {
    const handles = await mill.claim({ kinds: [kind], limit: 10 })
    if (handles.length === 0) return claims
    claims.push(handles.map(({ input }) => input))
    for (const handle of handles) await handle.complete(undefined)
  }
}
