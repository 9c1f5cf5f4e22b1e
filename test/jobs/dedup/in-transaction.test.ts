import { describe, expect, test } from 'vitest'
import { defineJob, typed } from 'millrace'
import { createId } from '../../../src/core/id.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { manualSetup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { slowUnless } from '../../support/tags.ts'
import { warningsInto } from '../../support/warnings.ts'
import { seededRandom } from '../../torture/random.ts'
import {
  ifOtherGroup,
  oneOf,
  randomSubject,
  RULES,
  unlessRefused,
} from '../add-job/random-calls.ts'
import type { Input, Rule } from '../add-job/random-calls.ts'
import { createChanges } from '../add-job/random-changes.ts'

const SEEDS = Array.from({ length: Number(process.env['ADD_JOB_SEEDS'] ?? 1) }, (_, n) => n)
const WITH_FUNCTION: Rule = {
  dedup: 'a',
  merge: (existing, incoming) => (incoming.input.n > existing.input.n ? 'replace' : 'keep'),
}
const CASES = Object.entries({ ...RULES, 'a merge function': WITH_FUNCTION }).map(
  ([name, rule], index) => ({ name, rule, index }),
)

const STATE = `
  select
    array(select to_jsonb(j) || jsonb_build_object('options', options::text) from jobs j where dedup_key is not null order by id) as jobs,
    array(select to_jsonb(r) from ready r where dedup_key is not null order by job_id) as ready,
    array(select to_jsonb(f) - 'hook_id' from finished f order by job_id) as finished,
    array(select to_jsonb(e) - 'id' from journal e order by id) as journal,
    array(select to_jsonb(c) from carries c order by job_id) as carries,
    array(select to_jsonb(s) from steps s order by job_id, name) as steps,
    array(select to_jsonb(w) from throttles w order by dedup_key) as throttles,
    array(select job_id from ready where dedup_key is not null and is_own_write(xmin) order by 1) as written,
    array(select mode || objid from pg_locks where pid = pg_backend_pid() and locktype = 'advisory' order by 1) as locks,
    nullif(current_setting('millrace_keys.locked', true), '') as locked,
    nullif(current_setting('test.hints', true), '') as hints`

// A notification cannot be seen before the commit.
const RECORD_HINTS = `
  create or replace function send_hint(hint text) returns void language plpgsql as $$
  begin perform set_config('test.hints', concat(current_setting('test.hints', true), hint), true); end $$`

describe.each(CASES)('$name', ({ name, rule, index }) => {
  // The client decides about a job with a custom id. Each side has its own client, because a client repeats no warning.
  test.each(SEEDS)(
    'the server and the client decide alike: result, rows, locks, notifications and warnings (seed %i)',
    slowUnless(name === 'pending'),
    async (seed) => {
      const warnings: string[] = []
      const logger = warningsInto(warnings)
      await using t = await manualSetup({ logger })
      await using other = await manualSetup({ logger, schema: t.schema })
      await t.sql.query(RECORD_HINTS)
      const random = seededRandom(seed * 100 + index)
      const subject = randomSubject(random, rule, t.clock.now)
      const change = createChanges(t, subject.kind, random)
      using statements = watchStatements(t.schema)
      const jobIds: string[] = []
      for (let n = 0; n < 60; n += 1) {
        const { input, options } = subject.call('')
        if (input.key === undefined) continue
        const isDelayed = options.at === undefined && oneOf(random, [false, false, true])
        const timed = isDelayed ? { ...options, at: undefined, delay: 5_000 } : options
        // An unchanged input has a warning of its own.
        const repeated = { ...input, n: Math.round(input.n) }
        const call = async ({ mill }: typeof t, id?: string) => {
          warnings.length = 0
          const result = await mill
            .in(t.sql)
            .enqueue(subject.kind, repeated, { ...timed, id })
            .catch(ifOtherGroup)
          return { result, state: (await t.sql.query(STATE)).rows, warnings: [...warnings] }
        }
        await t.sql.query('begin; lock table ready in exclusive mode; savepoint before')
        const byServer = await unlessRefused(call(t))
        if (byServer === undefined) {
          await t.sql.query('rollback')
          continue
        }
        await t.sql.query('rollback to before')
        const byClient = await call(other, byServer.result?.asked ?? createId(t.clock.now()))
        await t.sql.query('commit')
        expect(byServer, `call ${n}`).toEqual(byClient)
        if (byClient.result === undefined) continue
        jobIds.push(byClient.result.id)
        while (random() < 0.5) {
          await change(oneOf(random, jobIds.slice(-5)))
          // A settlement supersedes jobs in the background. A change beside that would pause, on a clock that stands still.
          await statements.quiet(5)
        }
        await statements.quiet(1)
        for (const { clock } of [t, other]) clock.advance(600_000)
        await statements.quiet(1)
      }
    },
  )
})

test('a merge function decides about a duplicate in a transaction', async () => {
  await using t = await manualSetup()
  const sum = defineJob('sum', {
    input: typed<number>(),
    dedup: 'a',
    merge: (existing, incoming) => ({ input: existing.input + incoming.input }),
  })
  const { id } = await t.mill.enqueue(sum, 1)
  await t.sql.query('begin')
  const result = await t.mill.in(t.sql).enqueue(sum, 2)
  await t.sql.query('commit')
  expect(result).toMatchObject({ id, outcome: 'merged' })
  expect(await t.mill.jobs.get(id)).toMatchObject({ input: 3 })
})

test('a new key and a duplicate take one round trip with every rule', async () => {
  await using t = await manualSetup()
  for (const [name, rule] of Object.entries(RULES)) {
    const kind = defineJob(name, { input: typed<Input>(), ...rule })
    const enqueue = (key: string) => t.mill.in(t.sql).enqueue(kind, { n: 1 }, { dedup: key })
    await t.sql.query('begin')
    // These let the server plan.
    await enqueue('first')
    await enqueue('first')
    using statements = watchStatements(t.schema)
    await enqueue('a')
    await enqueue('a')
    expect({ name, statements: statements.names.length }).toEqual({ name, statements: 2 })
    await t.sql.query('commit')
  }
})

test('a free key is looked up only once before its insert', async () => {
  await using t = await manualSetup()
  const sync = defineJob('sync', { input: typed<string>(), dedup: (key) => key })
  const count = "select pg_stat_get_xact_numscans('ready_key'::regclass)::int as searches"
  await t.sql.query('begin')
  const [before] = (await t.sql.query(count)).rows
  await t.mill.in(t.sql).enqueue(sync, 'a')
  const [after] = (await t.sql.query(count)).rows
  await t.sql.query('commit')
  // The second search is that of `on conflict`.
  expect(after.searches - before.searches).toBe(2)
})

test('a debounce in one transaction is due exactly one window after its last call', async () => {
  await using t = await manualSetup()
  const save = defineJob('save', { dedup: { key: 'a', debounce: '1m' } })
  t.clock.advance(Math.max(0, Date.now() - t.clock.now()) + 60_000)
  await t.sql.query('begin')
  await t.mill.in(t.sql).enqueue(save)
  t.clock.advance(7)
  const { id } = await t.mill.in(t.sql).enqueue(save)
  await t.sql.query('commit')
  expect(await t.mill.jobs.get(id)).toMatchObject({ dueAt: new Date(t.clock.now() + 60_000) })
})

for (const { expiresMs, waitMs } of [
  { expiresMs: 100, waitMs: 150 },
  { expiresMs: 60_000, waitMs: 1_050 },
]) {
  test(
    `a job that expires while a call waits ${waitMs} ms for its key is not kept`,
    slowUnless(waitMs < 1_000),
    async () => {
      await using t = await manualSetup()
      const sync = defineJob('sync', { dedup: { key: 'a', scope: 'live' }, merge: 'keep' })
      const [first, second] = [await t.session(), await t.session()]
      for (const session of [first, second]) await session.query('begin')
      await t.mill.in(first).enqueue(sync, undefined, { expires: expiresMs })
      const waiting = t.mill.in(second).enqueue(sync)
      await untilBlocked(t.sql)
      t.clock.advance(expiresMs)
      // The server measures the wait with its own clock.
      await first.query('select pg_sleep($1)', [waitMs / 1_000])
      await first.query('commit')
      expect(await waiting).toMatchObject({ outcome: 'inserted' })
      await second.query('commit')
    },
  )
}

test('after a wait for a new key, the merge has its own statement_timeout', async () => {
  await using t = await manualSetup()
  const sync = defineJob('sync', { dedup: 'a' })
  const [first, second] = [await t.session(), await t.session()]
  for (const session of [first, second]) await session.query('begin')
  await t.mill.in(first).enqueue(sync)
  using statements = watchStatements(t.schema)
  const waiting = t.mill.in(second).enqueue(sync)
  await untilBlocked(t.sql)
  await first.query('select pg_sleep(0.06); commit')
  expect(await waiting).toMatchObject({ outcome: 'replaced' })
  expect(statements.count('merge_into_keys')).toBe(1)
  await second.query('commit')
})

test('a key that never becomes free fails the call, but not the transaction', async () => {
  await using t = await manualSetup()
  await t.sql.query(`
    begin;
    create function skip_row() returns trigger language plpgsql as 'begin return null; end';
    create trigger skip_row before insert on ready for each row execute function skip_row()`)
  const sync = defineJob('sync', {
    dedup: { key: 'a', scope: 'record' },
    keep: { completed: '7d' },
  })
  await expect(t.mill.in(t.sql).enqueue(sync)).rejects.toThrow('changed 100 times')
  expect((await t.sql.query('select from jobs')).rows).toEqual([])
  await t.sql.query('rollback')
})
