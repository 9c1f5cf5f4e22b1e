import { defineJob, typed } from 'millrace'
import type { Handler, JobKind, Mill } from 'millrace'
import type { Client } from 'pg'
import { importFrom } from '../../src/importer/import-from.ts'
import { exportedKinds } from '../../src/importer/kinds.ts'
import type { TestNamespace } from '../cli/namespace.ts'
import { boardOf } from '../dashboard/board.ts'
import { millrace } from '../support/command-line.ts'
import { INPUT, OLD_INPUT } from './options.ts'

export interface Context extends TestNamespace {
  readonly mill: Mill
  readonly sql: Client
  /** Workers have published it. */
  readonly kind: JobKind
  /** What the user is told. */
  readonly warnings: string[]
}

/** Leaves one pending job of the kind, with `INPUT`. Throws if the origin refuses. */
export type Origin = (context: Context) => Promise<unknown>

export async function runJobs(mill: Mill, kind: JobKind, handler: Handler<JobKind>): Promise<void> {
  await mill.worker({ queues: 'all' }).handle(kind, handler).run({ until: 'idle' })
}

async function inHandler(mill: Mill, { name }: JobKind, handler: Handler<JobKind>): Promise<void> {
  const parent = defineJob(`parent-${name}`)
  const { id } = await mill.enqueue(parent)
  await runJobs(mill, parent, handler)
  const [reason] = (await mill.jobs.explain(id)).reasons
  if (reason?.code === 'refused') throw new Error(JSON.stringify(reason))
}

async function command({ args, warnings }: Context, words: readonly string[]): Promise<void> {
  const { code, err } = await millrace([...words, ...args])
  if (code !== 0) throw new Error(err)
  warnings.push(err)
}

function enqueueCommand(...flags: string[]): Origin {
  return (context) => command(context, ['enqueue', context.kind.name, `${INPUT}`, ...flags])
}

function scheduleCommand(...flags: string[]): Origin {
  return async (context) => {
    const { name } = context.kind
    await command(context, ['schedules', 'set', name, name, `${INPUT}`, '--every', '1d', ...flags])
    await context.mill.schedules.runNow(name)
  }
}

function dashboard(hasKinds: boolean): Origin {
  return async ({ mill, kind, warnings }) => {
    const board = boardOf(mill, hasKinds ? { kinds: [kind] } : {})
    const body = { kind: kind.name, input: `${INPUT}` }
    const { status, text } = await board.post('api/jobs/enqueue', body)
    if (status !== 200) throw new Error(text)
    warnings.push(...(JSON.parse(text).warnings ?? []))
  }
}

async function cancelled(mill: Mill, kind: JobKind, input: number): Promise<string> {
  // With its own key, it is not merged into a waiting job.
  const { items } = await mill.jobs.list({ kind, state: 'pending' }).page()
  const { id } = await mill.enqueue(kind, input, { dedup: items.length > 0 ? 'own' : undefined })
  await mill.jobs.cancel(id)
  await mill.jobs.cancel({ kind: 'report' })
  return id
}

// The columns that the importer reads of graphile-worker, whose jobs have 25 attempts.
function importer(hasModule: boolean): Origin {
  return async ({ sql, url, schema, kind, warnings }) => {
    await sql.query(`
      drop schema if exists old cascade; create schema old;
      create table old.tasks (id, identifier) as values (1, '${kind.name}');
      create table old.job_queues (id int, queue_name text, locked_at timestamptz);
      create table old.known_crontabs (identifier text, known_since timestamptz, last_execution timestamptz);
      create table old.jobs as select
        1::bigint as id, 1 as task_id, null::int as job_queue_id, '${INPUT}'::json as payload, null as key, 0 as priority,
        0 as attempts, 25 as max_attempts, null::jsonb as flags, now() as run_at, now() as created_at,
        null::timestamptz as locked_at`)
    const { jobs } = await importFrom({
      source: 'graphile-worker',
      database: url,
      schema,
      prefix: undefined,
      fromSchema: 'old',
      kinds: hasModule ? exportedKinds('jobs.js', { kind }) : undefined,
      isDryRun: false,
      movesSchedules: false,
      maxPayload: 1_000,
      renamed: new Map(),
      priorities: new Map(),
      only: [],
      ignored: [],
      crontab: [],
      timezone: undefined,
      redis: undefined,
    })
    warnings.push(...jobs.flatMap(({ notes }) => notes.map(({ text }) => text)))
  }
}

/** By their names in docs/reference/kinds.md. */
export const ORIGINS: Readonly<Record<string, Origin>> = {
  '`enqueue`': ({ mill, kind }) => mill.enqueue(kind, INPUT),
  '`enqueueMany`': ({ mill, kind }) => mill.enqueueMany(kind, [INPUT]),
  '`run.enqueue`': ({ mill, kind }) => inHandler(mill, kind, (_, run) => run.enqueue(kind, INPUT)),
  '`run.call`': ({ mill, kind }) => inHandler(mill, kind, (_, run) => run.call(kind, INPUT)),
  async Hook({ mill, kind }) {
    await cancelled(
      mill,
      defineJob('order', { input: typed<number>(), whenCancelled: kind }),
      INPUT,
    )
  },
  async '`run.restart`'({ mill, kind }) {
    await mill.enqueue(kind, OLD_INPUT)
    await runJobs(mill, kind, (input, run) =>
      input === OLD_INPUT ? run.restart(INPUT) : run.pause({ for: '1h' }),
    )
  },
  async '`mill.schedule`'({ mill, kind }) {
    await mill.schedule(kind.name, { every: '1d', kind, input: INPUT })
    await mill.schedules.runNow(kind.name)
  },
  'SQL `add_job`': ({ sql, kind }) => sql.query(`select add_job($1, '${INPUT}')`, [kind.name]),
  'SQL `enqueue`': ({ sql, kind }) => sql.query(`select enqueue($1, '${INPUT}')`, [kind.name]),
  'CLI `enqueue --declared`': enqueueCommand('--declared'),
  'CLI `enqueue`': enqueueCommand(),
  'CLI `schedules set --declared`': scheduleCommand('--declared'),
  'CLI `schedules set`': scheduleCommand(),
  'Dashboard with `kinds`': dashboard(true),
  'Dashboard without `kinds`': dashboard(false),
  '`jobs.copy`': async ({ mill, kind }) => mill.jobs.copy(await cancelled(mill, kind, INPUT)),
  '`jobs.copy` with `input` and `kind`': async ({ mill, kind }) =>
    mill.jobs.copy(await cancelled(mill, kind, OLD_INPUT), { input: INPUT, kind }),
  '`jobs.copy` with only `input`': async ({ mill, kind }) =>
    mill.jobs.copy(await cancelled(mill, kind, OLD_INPUT), { input: INPUT }),
  '`jobs.retry`': async ({ mill, kind }) => mill.jobs.retry(await cancelled(mill, kind, INPUT)),
  'Import with a module': importer(true),
  'Import without a module': importer(false),
}
