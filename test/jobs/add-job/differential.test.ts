import assert from 'node:assert/strict'
import type { Client } from 'pg'
import { describe, expect, test } from 'vitest'
import { defineJob, typed } from 'millrace'
import { createId } from '../../../src/core/id.ts'
import { assertEachJobInOneTable, setup } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'
import { claimWithSql } from '../../support/transitions.ts'
import { until } from '../../support/until.ts'
import { seededRandom } from '../../torture/random.ts'
import { addJob, publish } from './calls.ts'
import {
  ifOtherGroup,
  oneOf,
  QUEUES,
  randomDefaults,
  randomSubject,
  unlessRefused,
  RULES,
} from './random-calls.ts'
import type { Input, Rule } from './random-calls.ts'
import { createChanges } from './random-changes.ts'

const SEEDS = Array.from({ length: Number(process.env['ADD_JOB_SEEDS'] ?? 1) }, (_, n) => n)

const TABLES = {
  jobs: `select *, options::text as options_text, payload::text as payload_text,
    rank() over (partition by dedup_key order by input_at) as input_order from jobs order by id`,
  // A job that is held only until an older one has started counts as due. Whether a client releases it depends on the millisecond.
  ready: `select r.*, case when is_held then now() else due_at end as due_at, case when not is_held then reason end as reason
    from ready r join jobs j on j.id = r.job_id,
      lateral (select (reason = 'rerun' and options::text like '%"isReplacing":true}') is true as is_held) h
    order by job_id`,
  finished: 'select * from finished order by job_id',
  journal: `select job_id, at, outcome, run, failures, coalesce(nullif(due_at, 'infinity'), now()) as due_at, decision, asked_id
    from journal order by id`,
  carries: 'select * from carries order by job_id',
  steps: 'select * from steps order by job_id, name',
  throttles: 'select * from throttles order by dedup_key',
}

/** Times are rounded to 10 minutes from now. Hooks get random ids, so only their number counts. */
function comparable([name, value]: [string, unknown]): [string, unknown] {
  if (name === 'hook_id') return [name, value !== null]
  if (!(value instanceof Date)) return [name, value]
  return [name, Math.floor((value.getTime() - Date.now()) / 600_000 + 0.5)]
}

async function readTables(sql: Client, ids: readonly string[]): Promise<object> {
  const tables: Record<string, unknown> = {}
  for (const [table, query] of Object.entries(TABLES)) {
    const { rows } = await sql.query<{ id?: string; job_id: string }>(query)
    const own = rows.filter((row) => ids.includes(row.id ?? row.job_id))
    tables[table] = [
      rows.length,
      own.map((row) => Object.fromEntries(Object.entries(row).map(comparable))),
    ]
  }
  return tables
}

const CASES = Object.entries(RULES).map(([name, rule], index) => ({ name, rule, index }))

describe.each(CASES)('$name', ({ name, rule, index }) => {
  test.each(SEEDS)(
    'add_job and enqueue write the same rows from the same state (seed %i)',
    { tags: ['slow'] },
    async (seed) => {
      await using t = await setup()
      const random = seededRandom(seed * 100 + index)
      const subject = randomSubject(random, rule)
      const { kind } = subject
      await publish(t, [kind])
      for (const queue of QUEUES) await t.mill.queues.set(queue, randomDefaults(random))
      const change = createChanges(t, kind, random)
      const ids: string[] = []
      const jobIds: string[] = []
      for (let n = 0; n < 60; n += 1) {
        const id =
          jobIds.length > 0 && random() < 0.05 ? oneOf(random, jobIds) : createId(Date.now())
        ids.push(id)
        const { input, options, named } = subject.call(id)
        await t.sql.query('begin; lock table ready in exclusive mode; savepoint before')
        const expected = await unlessRefused(
          t.mill.in(t.sql).enqueue(kind, input, options).catch(ifOtherGroup),
        )
        if (expected === undefined) {
          await assert.rejects(addJob(t.sql, kind.name, named), { code: '22023' })
          await t.sql.query('rollback')
          continue
        }
        // With a repeated id, only the client first ends an expired job of the key. add_job must change nothing.
        if (expected.outcome === 'kept' && expected.id === id)
          await t.sql.query('rollback to before')
        const expectedTables = await readTables(t.sql, ids)
        await t.sql.query('rollback to before')
        const call = JSON.stringify(named)
        expect(await addJob(t.sql, kind.name, named), `call ${n}: ${call}`).toBe(expected.id)
        expect(await readTables(t.sql, ids), `call ${n}: ${call}`).toEqual(expectedTables)
        await t.sql.query('commit')
        jobIds.push(expected.id)
        while (random() < 0.6) await change(oneOf(random, jobIds.slice(-5)))
      }
    },
  )

  test(
    'concurrent calls through both leave the jobs that calls through TypeScript leave',
    slowUnless(name === 'live' || name === 'record'),
    async () => {
      expect(await race(rule, 3)).toEqual(await race(rule, 0))
    },
  )
})

/** Four callers enqueue each key at once. Returns what does not depend on who wins. */
async function race(rule: Rule, sqlCallers: number): Promise<object> {
  await using t = await setup()
  const kind = defineJob('raced', { input: typed<Input>(), timeout: '1m', ...rule })
  await publish(t, [kind])
  const sessions = await Promise.all([0, 1, 2, 3].map(() => t.session()))
  const distinctIds: number[] = []
  for (let round = 0; round < 20; round += 1) {
    const key = `key ${round % 10}`
    if (round >= 15) {
      const first = await t.sql.query(
        'select job_id from ready where dedup_key = $1 order by sibling',
        [key],
      )
      await claimWithSql(t.sql, first.rows[0].job_id)
    }
    const calls = sessions.map(async (session, n) =>
      n < sqlCallers
        ? addJob(session, kind.name, { payload: { n }, dedup_key: key })
        : (await t.mill.enqueue(kind, { n }, { dedup: key })).id,
    )
    distinctIds.push(new Set(await Promise.all(calls)).size)
  }
  await assertEachJobInOneTable(t.sql, t.schema)
  const { rows } = await t.sql.query(`
    select j.dedup_key, j.options::text, r.job_id is null as is_running, r.reason,
      array(select decision from journal where job_id = j.id and outcome = 'merged') as decisions
    from jobs j left join ready r on r.job_id = j.id
    order by 1, 2, 3, 4, 5`)
  return { distinctIds, rows }
}

test.each(['pending', 'rerun'] as const)(
  'beside a worker, the inputs of a key start in order and the last one runs (%s)',
  { tags: ['slow'] },
  async (name) => {
    await using t = await setup()
    const kind = defineJob('sync', { input: typed<Input>(), ...RULES[name] })
    const started = new Map(['a', 'b', 'c'].map((key): [string, number[]] => [key, []]))
    await t.mill
      .worker({ concurrency: 4 })
      .handle(kind, ({ key = '', n }) => void started.get(key)?.push(n))
      .start()
    await Promise.all(
      [...started].map(async ([key, inputs], seed) => {
        const [session, random] = [await t.session(), seededRandom(seed)]
        for (let n = 1; n <= 300; n += 1) {
          if (random() < 0.3) await t.mill.enqueue(kind, { key, n })
          else await addJob(session, kind.name, { payload: { key, n }, dedup_key: key })
        }
        await until(() => inputs.includes(300))
        expect(inputs).toEqual([...new Set(inputs)].toSorted((a, b) => a - b))
      }),
    )
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)
