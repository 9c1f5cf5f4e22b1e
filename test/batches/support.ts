import { expect } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import type { BatchJob, JobKind, ParsedOf } from '../../src/index.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

type NumberKind<Name extends string> = JobKind<{
  name: Name
  input: number
  parsed: number
  carry: undefined
  result: unknown
}>

/** Its retries are not due during a test. */
export const index: NumberKind<'index'> = defineJob('index', {
  input: typed<number>(),
  retry: { backoff: { type: 'fixed', base: '1h' } },
})
export const single: NumberKind<'single'> = defineJob('single', { input: typed<number>() })

export const numbers = (count: number, first = 0): number[] =>
  Array.from({ length: count }, (_, at) => first + at)

export const inputsOf = <K extends JobKind>(jobs: readonly BatchJob<K>[]): ParsedOf<K>[] =>
  jobs.map(({ input }) => input)

/** Waits until a table has this many rows. */
export async function untilRows({ sql }: Setup, table: string, count: number): Promise<void> {
  await until(async () => {
    expect((await sql.query(`select from ${table}`)).rowCount).toBe(count)
    return true
  })
}

/** The first recorded outcome of each job, in the order of their inputs. */
export async function firstOutcomes({ sql }: Setup, count: number): Promise<readonly string[]> {
  return until(async () => {
    const { rows } = await sql.query<{ outcome: string }>(
      `select concat_ws(': ', t.outcome, t.error ->> 'message') as outcome
       from timeline t join jobs j on j.id = t.job_id
       where t.run = 1 and t.started_at is not null
       order by j.payload::text::int`,
    )
    return rows.length === count && rows.map(({ outcome }) => outcome)
  })
}
