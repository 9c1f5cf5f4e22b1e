import { expect, test } from 'vitest'
import { wakeAgain, wakeJobs } from '../../src/jobs/workflow/signal-statements.ts'
import { untilBlocked } from '../support/blocked.ts'
import { NOON } from '../support/mill.ts'
import { statementSetup } from '../support/statement-setup.ts'
import type { StatementSetup } from '../support/statement-setup.ts'
import { flow } from './flows.ts'

/** A job with one new signal, named `go`. By default it is suspended. */
interface Job {
  readonly reason?: string
  readonly worker?: string
  readonly isOfChild?: boolean
  /** Each has a name, a type, an outcome, and optionally the names that it accepts. */
  readonly steps?: readonly string[]
  /** The name of its call, and its outcome if it has ended. */
  readonly child?: string
}

const WAKE = { after: '0', worker: 'me', gather_ms: 1_000, hint_until: '-infinity' }
const ENDED = 'go signal completed'
const RECEIVE = 'next signal waiting ["go"]'
const BACKOFF = 'pay step waiting'

async function add(t: StatementSetup, job: Job = {}): Promise<string> {
  const { id } = await t.mill.enqueue(flow, undefined, { delay: '1m' })
  const write = (text: string, ...values: unknown[]) => t.sql.query(text, [id, ...values])
  await write('update ready set reason = $2 where job_id = $1', job.reason ?? 'suspend')
  await write(
    `insert into signals (job_id, name, sent_at, is_of_child, is_new) values ($1, 'go', now(), $2, true)`,
    job.isOfChild ?? false,
  )
  for (const step of job.steps ?? [])
    await write(
      `insert into steps (job_id, name, type, outcome, accepts, started_at, until, start_order, run, is_starting)
       select $1, s[1], s[2], s[3], s[4]::json, now(), case when s[1] = 'pay' then now() end, 1, 1, false
       from string_to_array($2, ' ') s`,
      step,
    )
  if (job.child !== undefined)
    await write(
      `insert into children (child_id, parent_id, name, outcome, position, run)
       select 'of ' || $1, $1, c[1], c[2], 0, 1 from string_to_array($2, ' ') c`,
      job.child,
    )
  if (job.worker !== undefined)
    await write(
      `with claimed as (delete from ready where job_id = $1 returning *)
       insert into leases (job_id, worker, queue, kind, started_at, lease_ends_at, due_at, lease_ms, run, failures, priority)
       select job_id, $2, queue, kind, now(), now(), due_at, 1000, 1, 0, priority from claimed`,
      job.worker,
    )
  return id
}

/** When the job is due, and what has become of its signal. */
async function stateOf(t: StatementSetup, id: string): Promise<string> {
  const [state = ''] = await t.rows(`select
    coalesce((select extract(epoch from due_at)::int - ${NOON / 1_000} || 's' from ready where job_id = '${id}'), 'running'),
    coalesce((select case when is_new then 'new' else 'seen' end from signals where job_id = '${id}'), 'deleted')`)
  return state
}

const CASES: readonly (readonly [Job, string])[] = [
  [{}, '0s seen'],
  [{ steps: ['other signal completed', 'go signal waiting'] }, '0s seen'],
  [{ steps: [ENDED, 'other signal waiting', 'next signal completed ["go"]'] }, '60s seen'],
  [{ steps: [ENDED, RECEIVE] }, '0s seen'],
  [{ steps: ['go signal completed ["go"]'] }, '0s seen'],
  [{ steps: ['go step completed'] }, '0s seen'],
  [{ reason: 'retry', steps: [BACKOFF, RECEIVE] }, '0s seen'],
  [{ reason: 'retry', steps: [BACKOFF, 'other signal completed'] }, '60s seen'],
  [{ reason: 'retry', steps: ['started step waiting', RECEIVE] }, '60s seen'],
  [{ child: 'go' }, '0s seen'],
  [{ isOfChild: true, child: 'go completed' }, '0s deleted'],
  [{ isOfChild: true, child: 'other' }, '1s deleted'],
  [{ isOfChild: true, child: 'go' }, '60s new'],
  [{ worker: 'other' }, 'running new'],
  [{ worker: 'me', steps: [ENDED] }, 'running seen'],
  [{ worker: 'me', isOfChild: true, child: 'go' }, 'running new'],
]

test('each signal of a batch wakes its job only if that job can use it', async () => {
  await using t = await statementSetup()
  const running = await add(t, { worker: 'me' })
  const added: [Job, string][] = []
  for (const [job] of CASES) added.push([job, await add(t, job)])
  const [signal] = await t.rows('select min(id) from signals')
  expect(await t.run(wakeJobs, WAKE)).toMatchObject([
    { for_runs: `[["${running}", "go", "${signal}"]]`, has_children: true },
  ])
  const states = []
  for (const [job, id] of added) states.push([job, await stateOf(t, id)])
  expect(states).toEqual(CASES)
  expect(await t.rows(`select from ready where reason = 'suspend'`)).toHaveLength(3)
  expect(t.hints).toEqual([])
})

test('a parent waits longer for further children only beyond 1 000 open calls', async () => {
  await using t = await statementSetup()
  async function addParent(count: number, position: string, isOfChild = true): Promise<string> {
    const id = await add(t, { isOfChild, child: 'go completed' })
    await t.sql.query(`update ready set due_at = due_at + interval '1 day' where job_id = $1`, [id])
    await t.sql.query(
      `insert into children (child_id, parent_id, name, position, run)
       select $1 || n, $1, case when ${position} = 0 then n::text else 'many' end, ${position}, 1
       from generate_series(1, $2::int) n`,
      [id, count],
    )
    return id
  }
  const parents = {
    '1s deleted': [await addParent(1_000, '0'), await addParent(2_000, 'n')],
    '20s deleted': [await addParent(1_001, '0')],
    '100s deleted': [await addParent(6_000, '0')],
    '0s seen': [await addParent(1_001, '0', false)],
  }
  await t.run(wakeJobs, WAKE)
  for (const [state, ids] of Object.entries(parents))
    for (const id of ids) expect(await stateOf(t, id)).toBe(state)
})

test('a batch has only new signals after its cursor, and keeps that of a locked job', async () => {
  await using t = await statementSetup()
  const id = await add(t, { child: 'other completed' })
  const [after = ''] = await t.rows('select id from signals')
  expect(await t.run(wakeJobs, { ...WAKE, after })).toMatchObject([{ looked_at: 0 }])
  await t.whileLocked('ready', () => t.run(wakeJobs, WAKE))
  expect(await stateOf(t, id)).toBe('60s new')
  await t.run(wakeJobs, { ...WAKE, hint_until: 'infinity' })
  expect(t.hints).toEqual([`due ${NOON} default`])
  expect(await t.run(wakeJobs, WAKE)).toMatchObject([{ looked_at: 0, has_children: false }])
})

test('a job that no signal can wake is not locked, so a claim does not skip it', async () => {
  await using t = await statementSetup()
  await add(t, { reason: 'retry' })
  await t.run(wakeJobs, WAKE)
  expect(await t.rows('select xmax from ready')).toEqual(['0'])
})

test('a job that stops waiting for signals after the snapshot is not woken', async () => {
  await using t = await statementSetup()
  const changes = [
    { reason: 'pause', steps: [BACKOFF, RECEIVE] },
    { reason: 'retry', steps: [BACKOFF, 'other signal completed'] },
    { reason: 'retry', steps: ['started step waiting', RECEIVE] },
  ]
  const jobs = []
  for (const { reason, steps } of changes) jobs.push({ reason, id: await add(t, { steps }) })
  // The statement reads its cursor first, so it waits there with its snapshot.
  const text = wakeJobs.text.replace(
    '$after::text::bigint',
    `(select $after::text::bigint from set_config('lock_timeout', '0', true) s, pg_advisory_xact_lock(length(s)))`,
  )
  const other = await t.session()
  await other.query('begin; select pg_advisory_xact_lock(1)')
  const waking = t.run({ ...wakeJobs, text }, WAKE)
  await untilBlocked(t.sql)
  for (const { reason, id } of jobs)
    await other.query('update ready set reason = $2 where job_id = $1', [id, reason])
  await other.query('commit')
  await waking
  for (const { id } of jobs) expect(await stateOf(t, id)).toBe('60s new')
})

test('a repeated wake-up sends a hint only on request', async () => {
  await using t = await statementSetup()
  const id = await add(t)
  for (const hint_until of ['-infinity', 'infinity']) await t.run(wakeAgain, { id, hint_until })
  expect(t.hints).toEqual(['signals'])
})
