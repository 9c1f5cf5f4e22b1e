import { defineHandlers, defineJob, typed, WaitTimeoutError } from '../../index.ts'
import type { Handlers, JobStep, Mill } from '../../index.ts'
import type { Application } from './application.ts'
import type { RepositoryRow } from './evidence.ts'
import { withNames } from './schemas.ts'
import type { DemoSchemas } from './schemas.ts'

/** How many repositories the digest has. */
export const DIGEST_SIZE = 3

const DIGEST = defineJob('digest', { signals: { processed: typed<undefined>() } })
const SUMMARY = defineJob('summarise-repository', {
  input: typed<{ name: string }>(),
  result: typed<RepositoryRow | null>(),
})

interface DigestContext {
  readonly application: Application
  readonly schemas: DemoSchemas
}

/** A workflow: it waits for all webhooks, has a child job summarise each busy repository, and stores the digest. */
export function digestHandlers({ application, schemas }: DigestContext): Handlers<string> {
  return defineHandlers()
    .handle(DIGEST, async (_input, run) => {
      await run.waitFor('processed', { timeout: '1h' })
      const names = await run.step('find the busiest', async () => {
        const rows = await application.query<{ name: string }>(withNames(FIND_BUSIEST, schemas))
        return rows.map(({ name }) => name)
      })
      const lines = await Promise.all(names.map((name) => run.call(SUMMARY, { name }, { name })))
      await run.transaction('store the digest', async (transaction) => {
        await transaction.query(withNames(STORE_DIGEST, schemas), [JSON.stringify(lines)])
      })
    })
    .handle(SUMMARY, async ({ name }) => {
      const [row] = await application.query<RepositoryRow>(withNames(SUMMARISE, schemas), [name])
      return row ?? null
    })
}

/** Enqueues the workflow, and returns its id. */
export async function startDigest(mill: Mill): Promise<string> {
  return (await mill.enqueue(DIGEST)).id
}

/** Signals the workflow that all webhooks are processed, and waits for it to end. */
export async function finishDigest(mill: Mill, id: string, signal: AbortSignal): Promise<void> {
  await mill.signal(DIGEST, id, 'processed')
  try {
    await mill.jobs.wait(id, { timeout: '1m', signal })
  } catch (error) {
    // The check at the end reports a missing digest.
    if (!signal.aborted && !(error instanceof WaitTimeoutError)) throw error
  }
}

export interface DigestFacts {
  readonly id: string
  readonly steps: readonly JobStep[]
}

export async function readDigest(mill: Mill): Promise<DigestFacts | null> {
  const [job] = (await mill.jobs.list({ kind: DIGEST }).page()).items
  if (job === undefined) return null
  return { id: job.id, steps: (await mill.jobs.steps(job.id).page()).items }
}

const FIND_BUSIEST = `
select name
from {{repositories}}
order by deliveries desc, name collate "C"
limit ${DIGEST_SIZE}`

const SUMMARISE = `
select repository as name, count(*)::integer as deliveries, sum(commits)::integer as commits, sum(comments)::integer as comments
from {{processed}}
where repository = $1
group by repository`

const STORE_DIGEST = `
insert into {{digest}}
select * from json_populate_recordset(null::{{digest}}, $1::text::json)`
