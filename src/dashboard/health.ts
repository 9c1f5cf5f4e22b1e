import { secured } from './responses.ts'
import type { Board } from './route.ts'

const PATIENCE = 1_000
/** The smallest id. Looking it up reads a single position in an index. */
const NO_JOB = '0'.repeat(26)

/** Responds with 200 if the database replies within a second, otherwise 503. The check is cached for 2 s. */
export async function healthResponse({ looks, mill, clientContext }: Board): Promise<Response> {
  const isWell = await new Promise<boolean>((resolve) => {
    const stop = clientContext.clock.after(PATIENCE, () => resolve(false))
    looks
      .look({ key: 'health' }, async () => ({ job: await mill.jobs.get(NO_JOB) }))
      .then(
        () => resolve(true),
        () => resolve(false),
      )
      .finally(stop)
  })
  return secured(new Response(null, { status: isWell ? 200 : 503 }))
}
