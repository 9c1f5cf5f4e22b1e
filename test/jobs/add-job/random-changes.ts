import type { Handle, JobKind } from 'millrace'
import type { Setup } from '../../support/mill.ts'
import type { Random } from '../../torture/random.ts'
import { oneOf, QUEUES, randomDefaults } from './random-calls.ts'

// add_job reads the server's clock, so the rows age instead.
const AN_HOUR_PASSES = `
  update ready set due_at = due_at - interval '1h', expires_at = expires_at - interval '1h';
  update jobs set created_at = created_at - interval '1h';
  update throttles set until = until - interval '1h'`

/** What workers, operators and time do between the calls. */
export function createChanges(
  t: Setup,
  kind: JobKind,
  random: Random,
): (id: string) => Promise<unknown> {
  const running: Handle<JobKind>[] = []
  const claim = async () =>
    running.push(...(await t.mill.claim({ kinds: [kind], queues: 'all', limit: 3, lease: '1d' })))
  async function leaveStep(outcome: 'done' | 'waiting') {
    const job = running.pop()
    if (job === undefined) return
    await t.sql.query(STEP, [job.id, outcome])
    await t.sql.query(
      `insert into carries (job_id, carry, follow_ups_from) values ($1, '1', 1) on conflict do nothing`,
      [job.id],
    )
    await job.retry({ delay: '1h' })
  }
  return async (id) =>
    oneOf<() => unknown>(random, [
      claim,
      claim,
      claim,
      claim,
      () => running.shift()?.complete(undefined),
      () => running.shift()?.fail(new Error('no')),
      () => running.shift()?.retry({ delay: '1h' }),
      () => running.shift()?.pause({ for: '1h' }),
      () => leaveStep('done'),
      () => leaveStep('waiting'),
      () => t.mill.jobs.cancel(id),
      () => t.mill.jobs.retry(id),
      () => t.sql.query(AN_HOUR_PASSES),
      () => t.sql.query(AN_HOUR_PASSES),
      () => t.mill.queues.set(oneOf(random, QUEUES), randomDefaults(random)),
    ])()
}

const STEP = `
  insert into steps (job_id, name, type, outcome, run, started_at, start_order, is_starting, failures, until)
  values ($1, $2::text, 'step', $2, 1, now(), 0, false, 1, now() + interval '1h')
  on conflict do nothing`
