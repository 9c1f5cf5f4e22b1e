// @module-tag slow
import { afterAll, beforeAll, expect, test } from 'vitest'
import { idPrefixAt } from '../../../src/core/id.ts'
import { PLAN_SETTINGS } from '../../../src/database/database.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import { instantText } from '../../../src/core/time/instant-text.ts'
import { boundOf, listedIds, filterParams } from '../../../src/jobs/inspect/list/filter.ts'
import {
  listAllJobs,
  listChildren,
  listFired,
  listKeyed,
} from '../../../src/jobs/inspect/inspect-statements.ts'
import type { JobFilter } from '../../../src/jobs/inspect/list/list-options.ts'
import { jobStats } from '../../../src/jobs/stats/stats-statements.ts'
import { NOON, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { buffersOf, planViolations, indexesOf, analyzedPlanOf } from '../../support/plan.ts'
import {
  previewJobs,
  readCandidates,
  scanAllJobs,
  scanEndedJobs,
  scanSomeJobs,
} from '../../../src/jobs/search/search-statements.ts'

const FINISHED = 20_000
const SECOND = 1_000
const at = (second: number): Date => new Date(NOON + second * SECOND)

/** One job a second, of which one in 500 is dead, one in 500 cancelled, and one in 1 000 fired by a schedule. */
async function fill({ sql }: Setup): Promise<void> {
  await sql.query(`set enable_seqscan = on`)
  const times = Array.from({ length: FINISHED }, (_each, second) =>
    idPrefixAt(at(second).getTime()),
  )
  await sql.query(
    `insert into jobs (id, kind, queue, payload, priority, created_at, schedule, boundary)
     select time || '0000000000000000', case when i % 1000 = 0 then 'rare' else 'greet' end, 'default', '{"n":1}', 5,
       to_timestamp($2::float8 / 1000) + (i - 1) * interval '1 second',
       case when i % 1000 = 1 then 'nightly' end, case when i % 1000 = 1 then to_timestamp(i) end
     from unnest($1::text[]) with ordinality t (time, i)`,
    [times, NOON],
  )
  await sql.query(
    `insert into finished (job_id, state, reason, kind, queue, finished_at, run, failures, error)
     select id, state, case when state = 'dead' then 'failed' end, kind, queue, created_at, 1, 0, null
     from (
       select *, case row_number() over (order by id) % 500 when 0 then 'dead' when 1 then 'cancelled' else 'completed' end as state
       from jobs
     ) j`,
  )
  await sql.query('vacuum analyze jobs, finished')
  for (const [setting, value] of Object.entries(PLAN_SETTINGS)) {
    await sql.query(`set ${setting} = ${value}`)
  }
}

const PAGE = {
  ids: null,
  skip: 0,
  with_indexes: false,
  after: '',
  before: '8',
  bound: 1_000,
  most: 11,
  bodies: false,
  now: instantText(NOON),
}

let t: Setup
beforeAll(async () => {
  t = await setup()
  await fill(t)
})
afterAll(() => t.close())

// A page of 10, by id, costs about 15 buffers per job; the whole table has about 600, its jobs one by one 60 000.
test.each<[string, JobFilter, number]>([
  ['all', {}, 300],
  ['dead jobs', { state: 'dead' }, 300],
  ['cancelled jobs', { state: 'cancelled' }, 300],
  ['dead jobs of a rare kind', { state: 'dead', kind: 'rare' }, 300],
  ['dead jobs of a kind that does not exist', { state: 'dead', kind: 'missing' }, 50],
  ['dead jobs of an hour', { state: 'dead', finishedAfter: at(FINISHED - 3_600) }, 300],
  ['a minute long ago', { createdAfter: at(5_000), createdBefore: at(5_060) }, 12_000],
  ['what ended before an instant', { finishedBefore: at(5_000) }, 1_000],
  ['a common kind', { kind: 'greet' }, 300],
])(
  'the first page of %s is found without a scan over the others',
  async (_what, filter, maxBuffers) => {
    const params = filterParams(filter)
    const page = { ...PAGE, ...listedIds(filter), bound: boundOf(filter) }
    const query = bind(listAllJobs.newest, { ...params, ...page }, createNamespace(t.schema))
    for (const mode of ['force_custom_plan', 'force_generic_plan'] as const) {
      const plan = await analyzedPlanOf(t.sql, mode, query)
      expect(planViolations(plan)).toEqual([])
      expect(buffersOf(plan)).toBeLessThan(maxBuffers)
    }
  },
)

test('the jobs of a schedule are found by their own index', async () => {
  const params = filterParams({ schedule: 'nightly' })
  const query = bind(listFired.newest, { ...params, ...PAGE }, createNamespace(t.schema))
  for (const mode of ['force_custom_plan', 'force_generic_plan'] as const) {
    const plan = await analyzedPlanOf(t.sql, mode, query)
    expect(indexesOf(plan)).toContain('jobs_fires')
    expect(buffersOf(plan)).toBeLessThan(500)
  }
})

test('a page of children costs the same however many the parent has', async () => {
  const parent = '0'.repeat(26)
  await t.sql.query(
    `insert into children (child_id, parent_id, name, position, run, outcome)
     select job_id, $1, 'greet', row_number() over (order by job_id), 1, state from finished`,
    [parent],
  )
  for (const filter of [{ parent }, { parent, state: 'dead' }] as const) {
    const query = bind(
      listChildren.newest,
      { ...filterParams(filter), ...PAGE },
      createNamespace(t.schema),
    )
    for (const mode of ['force_custom_plan', 'force_generic_plan'] as const) {
      const plan = await analyzedPlanOf(t.sql, mode, query)
      expect(indexesOf(plan)).toContain('children_list')
      expect(buffersOf(plan)).toBeLessThan(400)
    }
  }
})

const PREFILTER = {
  substring: 'none',
  property_name: null,
  property_start: null,
  patterns: null,
  ignores_case: false,
  or_key: null,
}

test.each([
  ['all jobs', scanAllJobs, {}, 'states', 'jobs_pkey', 200],
  ['ended jobs', scanEndedJobs, { kind: 'rare' }, 'states', 'finished_pkey', 200],
  ['dead jobs', scanSomeJobs, { state: 'dead' }, 'states', 'finished_rare', 400],
  ['the jobs of a schedule', scanSomeJobs, { schedule: 'nightly' }, 'schedule', 'jobs_fires', 200],
] as const)(
  'a search reads only one window of %s',
  async (_what, scan, filter, source, index, maxBuffers) => {
    const params = { ...filterParams(filter), ...PAGE, ...PREFILTER, source }
    for (const statement of [scan.newest, scan.oldest]) {
      const query = bind<typeof params>(statement, params, createNamespace(t.schema))
      for (const mode of ['force_custom_plan', 'force_generic_plan'] as const) {
        const plan = await analyzedPlanOf(t.sql, mode, query)
        expect(indexesOf(plan)).toContain(index)
        expect(buffersOf(plan)).toBeLessThan(maxBuffers)
      }
    }
  },
)

test('the candidates and previews of a search are read by id', async () => {
  const { rows } = await t.sql.query('select array(select id from jobs limit 10)::text as ids')
  const params = {
    ...filterParams({}),
    ...PAGE,
    ...PREFILTER,
    substring: 'n',
    ids: String(rows[0].ids),
  }
  const namespace = createNamespace(t.schema)
  for (const query of [
    bind(readCandidates, { ...params, with_inputs: true }, namespace),
    bind(previewJobs, { ids: params.ids, max_length: 100 }, namespace),
  ]) {
    const plan = await analyzedPlanOf(t.sql, 'force_generic_plan', query)
    expect(planViolations(plan)).toEqual([])
    expect(buffersOf(plan)).toBeLessThan(300)
  }
})

test('dead jobs are counted without a scan over completed ones', async () => {
  const now = instantText(NOON)
  const params = { rolled_after: now, alive_after: now, now }
  const plan = await analyzedPlanOf(
    t.sql,
    'force_custom_plan',
    bind(jobStats, params, createNamespace(t.schema)),
  )
  expect(buffersOf(plan)).toBeLessThan(100)
})

test('pending and running jobs of a key are found by the indexes of keys', async () => {
  await t.sql.query(
    `insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority, dedup_key)
     select '02' || lpad(i::text, 24, '0'), 'default', 'greet', now(), 60000, 0, 0, 5, 'key ' || i
     from generate_series(1, 10000) i`,
  )
  await t.sql.query('vacuum analyze ready')
  const params = filterParams({ kind: 'greet', dedupKey: 'key 7', state: ['pending', 'running'] })
  const query = bind(listKeyed.newest, { ...params, ...PAGE }, createNamespace(t.schema))
  for (const mode of ['force_custom_plan', 'force_generic_plan'] as const) {
    const plan = await analyzedPlanOf(t.sql, mode, query)
    expect([...indexesOf(plan)]).toEqual(expect.arrayContaining(['ready_key', 'leases_key']))
    expect(buffersOf(plan)).toBeLessThan(50)
  }
})
