// @module-tag slow
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { instantText } from '../../../src/core/time/instant-text.ts'
import { PLAN_SETTINGS } from '../../../src/database/database.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import { dashboard } from '../../../src/dashboard/index.ts'
import { ALL_IDS, boundOf, filterParams } from '../../../src/jobs/inspect/list/filter.ts'
import { createIndexSql } from '../../../src/jobs/inspect/list/index-statements.ts'
import type { ListIndex } from '../../../src/jobs/inspect/list/index-statements.ts'
import { listByKind, listByQueue } from '../../../src/jobs/inspect/inspect-statements.ts'
import type { JobFilter, JobListOptions } from '../../../src/jobs/inspect/list/list-options.ts'
import { NOON, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { analyzedPlanOf, buffersOf } from '../../support/plan.ts'
import { watchStatements } from '../../support/statements.ts'

// Four windows of a scan.
const JOBS = 70_000
const SCAN = 'list_jobs_newest'
const BY_KIND = 'list_by_kind_newest'
const BY_QUEUE = 'list_by_queue_newest'

let t: Setup

const createIndex = (index: ListIndex) =>
  t.sql.query(createNamespace(t.schema).apply(createIndexSql(index)))

async function fill(): Promise<void> {
  await t.sql.query(String.raw`
    create table model as
    select '01' || lpad(i::text, 24, '0') as id,
      case when i % 997 = 0 then 'rare' when i % 11 = 0 then 'medium' else 'common' end as kind,
      case when i % 991 = 0 then 'rare' else 'default' end as queue,
      case when i % 1982 = 0 or i % 401 = 0 then 'acme' end as grp,
      case when i % 23 = 0 then 'pending' when i % 5 = 0 then 'dead' when i % 13 = 0 then 'cancelled' else 'completed' end as state
    from generate_series(1, ${JOBS}) i;
    insert into jobs (id, kind, queue, payload, priority, created_at) select id, kind, queue, '{}', 5, now() from model;
    insert into finished (job_id, state, reason, kind, queue, finished_at, run, failures)
    select id, state, case state when 'dead' then 'failed' end, kind, concat_ws(E'\x1F', queue, grp), now(), 1, 0
    from model where state <> 'pending';
    insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
    select id, concat_ws(E'\x1F', queue, grp), kind, now(), 60000, 0, 0, 5 from model where state = 'pending'`)
  await t.sql.query('vacuum analyze jobs, finished, ready')
}

async function expectedIds({ kind, queue, group, state }: JobFilter): Promise<string[]> {
  const { rows } = await t.sql.query<{ id: string }>(
    `select id from model
     where ($1::text[] is null or kind = any ($1)) and ($2::text[] is null or queue = any ($2))
       and ($3::text[] is null or grp = any ($3)) and ($4::text[] is null or state = any ($4))
     order by id collate "C" desc`,
    [kind, queue, group, state].map((value) => (value === undefined ? null : [value].flat())),
  )
  return rows.map(({ id }) => id)
}

async function readPage(filter: JobFilter, options: JobListOptions = {}) {
  using sent = watchStatements(t.schema)
  const { items, ...page } = await t.mill.jobs.list(filter, options).page()
  const statements = sent.names.filter((name) => name.startsWith('list_'))
  return { ...page, ids: items.map(({ id }) => id), statements }
}

function firstPageQuery(index: ListIndex, filter: JobFilter) {
  const page = { ids: null, skip: 0, most: 11, bodies: false, now: instantText(NOON) }
  const params = { ...filterParams(filter), ...ALL_IDS, ...page, bound: boundOf(filter) }
  const list = index === 'kind' ? listByKind : listByQueue
  return bind(list.newest, { ...params, with_indexes: true }, createNamespace(t.schema))
}

/** The DDL of other tests can reset a session's catalog cache, and reloading it counts as buffers too. */
async function minBuffers(...args: Parameters<typeof analyzedPlanOf>): Promise<number> {
  const counts: number[] = []
  while (counts.length < 3) counts.push(buffersOf(await analyzedPlanOf(...args)))
  return Math.min(...counts)
}

describe('with the optional indexes', () => {
  beforeAll(async () => {
    t = await setup()
    await fill()
    await createIndex('kind')
    await createIndex('queue')
    await readPage({ kind: 'rare' })
  })
  afterAll(() => t.close())

  test.each<[JobFilter, string[]]>([
    [{ kind: 'rare' }, [BY_KIND]],
    [{ kind: 'common' }, [BY_KIND]],
    [{ kind: ['rare', 'missing'], state: 'completed' }, [BY_KIND]],
    [{ queue: 'rare' }, [BY_QUEUE]],
    [{ kind: 'common', queue: 'rare' }, [BY_KIND, BY_QUEUE]],
    [{ kind: 'medium', queue: 'rare' }, [BY_KIND, BY_QUEUE]],
    [{ kind: 'medium', group: 'missing' }, [BY_KIND, BY_KIND]],
    [{ kind: 'common', group: 'missing' }, [BY_KIND, SCAN, SCAN, SCAN, SCAN]],
    [{ kind: 'rare', state: 'pending' }, [SCAN]],
  ])('a page of %j takes the statements %j', async (filter, statements) => {
    expect(await readPage(filter)).toMatchObject({ statements })
  })

  test.each<JobFilter>([
    { kind: ['rare', 'rare', 'missing'] },
    { kind: 'rare', state: ['dead', 'cancelled'] },
    { queue: 'rare' },
    { queue: 'rare', kind: ['medium', 'common'] },
    { kind: ['rare', 'medium', 'common'], group: 'acme' },
    { kind: ['medium', 'common', ...'abcdefghijklmnop'.split('')], queue: 'rare', state: 'dead' },
  ])('pages of %j have every match once, in order', async (filter) => {
    const expected = await expectedIds(filter)
    expect(expected.length).toBeGreaterThan(5)
    for (const order of ['newest', 'oldest'] as const) {
      const ids: string[] = []
      let cursor: string | undefined
      do {
        const page = await readPage(filter, { order, cursor, limit: 17 })
        ids.push(...page.ids)
        cursor = page.next ?? undefined
      } while (cursor !== undefined)
      expect(order === 'newest' ? ids : ids.toReversed()).toEqual(expected)
    }
  })

  test('no job is skipped when one kind reaches its bound and another fills the page', async () => {
    const filter = { kind: ['medium', 'common'] }
    const { ids } = await readPage(filter, { offset: 2_000, limit: 20 })
    expect(ids).toEqual((await expectedIds(filter)).slice(2_000, 2_020))
  })

  test('a page reads few buffers, whatever the statistics and planner settings', async () => {
    const pinned = await t.session()
    for (const [name, value] of Object.entries(PLAN_SETTINGS))
      await pinned.query(`set ${name} = ${value}`)
    const queries = ['rare', 'common', 'default'].flatMap((name) => [
      firstPageQuery('kind', { kind: name, state: ['completed', 'dead'] }),
      firstPageQuery('queue', { queue: name, state: 'dead' }),
    ])
    for (const isAnalyzed of [false, true]) {
      if (isAnalyzed) await t.sql.query('analyze finished')
      for (const query of queries) {
        const buffers = [
          await minBuffers(pinned, 'force_custom_plan', query),
          await minBuffers(pinned, 'force_generic_plan', query),
          await minBuffers(t.sql, 'force_custom_plan', query),
        ]
        expect(Math.max(...buffers)).toBeLessThan(500)
      }
    }
  })

  test('a client notices that an index was dropped or created, and misses no job', async () => {
    const filter = { kind: 'rare' }
    const ids = await expectedIds(filter)
    const scans = [SCAN, SCAN, SCAN, SCAN]
    await t.sql.query('drop index finished_by_kind')
    const query = firstPageQuery('kind', { ...filter, state: 'completed' })
    expect(await minBuffers(t.sql, 'force_custom_plan', query)).toBeLessThan(100)
    expect(await readPage(filter)).toMatchObject({ ids, statements: [BY_KIND, ...scans] })
    expect(await readPage(filter)).toMatchObject({ ids, statements: scans })
    await createIndex('kind')
    expect(await readPage(filter)).toMatchObject({ ids, statements: [SCAN, BY_KIND] })
  })

  test('the dashboard of a new client scans one window, and then uses the index', async () => {
    await using other = await setup({ schema: t.schema })
    const board = dashboard(other.mill, { access: () => 'operate' })
    const items = (await expectedIds({ kind: 'rare' })).slice(0, 50).map((id) => ({ id }))
    using sent = watchStatements(t.schema)
    for (let request = 0; request < 2; request++) {
      const response = await board.fetch(
        new Request('http://dashboard.test/api/jobs?kind=rare&limit=50'),
      )
      expect(await response.json()).toMatchObject({ items })
    }
    expect([sent.count('scan_jobs_newest'), sent.count(SCAN), sent.count(BY_KIND)]).toEqual([
      1, 0, 2,
    ])
  })
})
