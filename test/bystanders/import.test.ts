import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { runCommand } from './scene.ts'

// The columns that the importer reads of graphile-worker.
const oldTables = (schema: string): string => `
  create schema ${schema};
  create table ${schema}.tasks (id, identifier) as values (1, 'mail'), (2, 'mail2');
  create table ${schema}.job_queues (id int, queue_name text, locked_at timestamptz);
  create table ${schema}.known_crontabs (identifier text, known_since timestamptz, last_execution timestamptz);
  create table ${schema}.jobs as
  select id::bigint, id as task_id, null::int as job_queue_id, '1'::json as payload, null::text as key,
    0 as priority, 0 as attempts, 25 as max_attempts, null::jsonb as flags,
    now() as run_at, now() as created_at, null::timestamptz as locked_at
  from ${schema}.tasks;`

test('an import spares the jobs of other tasks and other schemas', async () => {
  await using t = await setup()
  await t.sql.query(oldTables('chosen') + oldTables('graphile_worker'))
  await runCommand(t, 'import graphile-worker --from-schema chosen --only mail'.split(' '))
  const { rows } = await t.sql.query(
    `select array(select kind from jobs) as moved, array(select task_id from chosen.jobs) as chosen,
       array(select task_id from graphile_worker.jobs order by id) as other`,
  )
  await t.sql.query('drop schema chosen, graphile_worker cascade')
  expect(rows).toEqual([{ moved: ['mail'], chosen: [2], other: [1, 2] }])
})
