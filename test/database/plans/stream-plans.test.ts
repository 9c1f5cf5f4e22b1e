// @module-tag slow
import type { Client } from 'pg'
import { describe, expect, test } from 'vitest'
import { PLAN_SETTINGS } from '../../../src/database/database.ts'
import type { Query } from '../../../src/database/database.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import type { Namespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import {
  deleteConsumer,
  listConsumers,
  trimEvents,
} from '../../../src/streams/inspect/admin-statements.ts'
import * as consumers from '../../../src/streams/consume/consumer-statements.ts'
import * as positions from '../../../src/streams/consume/position-statements.ts'
import { readEvents, readEventsOfKey } from '../../../src/streams/inspect/read-statements.ts'
import { findLateEvent, waitingStreams } from '../../../src/streams/publish/sequence-statements.ts'
import { setup } from '../../support/mill.ts'
import { planViolations, indexesOf, planOf } from '../../support/plan.ts'
import type { PlanMode } from '../../support/plan.ts'
import { SEEDED_AT as now } from '../../support/seed.ts'

const MODES: readonly PlanMode[] = ['force_custom_plan', 'force_generic_plan']

interface Sample {
  readonly query: (namespace: Namespace) => Query
  readonly reads: readonly string[]
}

const stream = 'orders'
const consumerKey = { stream, consumer: 'billing' }
const holder = { ...consumerKey, token: 1, lease_ms: 1_000, now }
const SAMPLES: readonly Sample[] = [
  {
    query: (namespace) => bind(readEvents, { stream, after: 500, most: 100 }, namespace),
    reads: ['events_pkey'],
  },
  {
    query: (namespace) =>
      bind(readEventsOfKey, { stream, after: 5, most: 100, key: 'key 3' }, namespace),
    reads: ['events_key'],
  },
  {
    query: (namespace) => bind(findLateEvent, { stream, mark: 5 }, namespace),
    reads: ['event_inbox_pkey'],
  },
  { query: (namespace) => bind(waitingStreams, {}, namespace), reads: ['event_inbox_pkey'] },
  {
    query: (namespace) => bind(positions.streamEnds, { stream }, namespace),
    reads: ['events_pkey'],
  },
  {
    query: (namespace) => bind(positions.eventOffsetOf, { stream, id: 'id 1' }, namespace),
    reads: ['events_id'],
  },
  {
    query: (namespace) =>
      bind(positions.firstEventSince, { stream, after: 0, most: 1_000, since: now }, namespace),
    reads: ['events_pkey'],
  },
  {
    query: (namespace) => bind(consumers.takeConsumer, { ...holder, holder: 'me' }, namespace),
    reads: ['consumers_pkey'],
  },
  {
    query: (namespace) => bind(consumers.renewConsumer, { ...holder, offset: 5 }, namespace),
    reads: ['consumers_pkey'],
  },
  {
    query: (namespace) =>
      bind(consumers.moveConsumer, { ...holder, offset: 5, began_at: 1 }, namespace),
    reads: ['consumers_pkey'],
  },
  {
    query: (namespace) => bind(consumers.saveOffset, { ...consumerKey, offset: 5 }, namespace),
    reads: ['events_pkey'],
  },
  {
    query: (namespace) =>
      bind(trimEvents, { stream, after: 0, before: 500, since: null, most: 1_000 }, namespace),
    reads: ['events_pkey'],
  },
  {
    query: (namespace) => bind(listConsumers, { stream, now }, namespace),
    reads: ['consumers_pkey', 'events_pkey'],
  },
  {
    query: (namespace) =>
      bind(deleteConsumer, { stream, consumer: 'billing', by: null, why: null, now }, namespace),
    reads: ['consumers_pkey'],
  },
]

describe.each([1, 1_000, 50_000])(
  'statements of streams use the expected index, with %d events',
  (events) => {
    test('without statistics, with those of empty tables, and with fresh ones', async () => {
      await using t = await setup()
      const { sql, schema } = t
      for (const [setting, value] of Object.entries(PLAN_SETTINGS)) {
        await sql.query(`set ${setting} = ${value}`)
      }
      const problems: string[] = []
      for (const state of ['none', 'stale', 'fresh']) {
        if (state === 'stale') await sql.query('truncate events, event_inbox, consumers, streams')
        if (state !== 'none') await sql.query('analyze events, event_inbox, consumers, streams')
        if (state !== 'fresh') await fill(sql, events)
        problems.push(...(await findPlanProblems(sql, { schema, state, isTiny: events === 1 })))
      }
      expect(problems).toEqual([])
    })
  },
)

interface PlanContext {
  readonly schema: string
  readonly state: string
  readonly isTiny: boolean
}

async function findPlanProblems(
  sql: Client,
  { schema, state, isTiny }: PlanContext,
): Promise<readonly string[]> {
  const found: string[] = []
  for (const mode of MODES) {
    for (const { query, reads } of SAMPLES) {
      const statement = query(createNamespace(schema))
      const plan = await planOf(sql, mode, statement)
      const read = indexesOf(plan)
      // In a table of one page a look-up by id costs the same with every index.
      const missing = isTiny ? [] : reads.filter((index) => !read.has(index))
      const messages = [
        ...planViolations(plan),
        ...missing.map((index) => `does not read ${index}`),
      ]
      found.push(...messages.map((message) => `${statement.name}, ${mode}, ${state}: ${message}`))
    }
  }
  return found
}

async function fill(sql: Client, events: number): Promise<void> {
  for (const table of ['events', 'event_inbox', 'consumers', 'streams']) {
    await sql.query(`alter table ${table} set (autovacuum_enabled = false)`)
  }
  const streams = `case when i % 3 = 0 then 'audits' else 'orders' end`
  await sql.query(
    `insert into events (stream, event_offset, place, id, key, data, published_at)
     select ${streams}, i, i, 'id ' || i, case when i % 2 = 0 then 'key ' || i % 50 end, '{}', '${now}'
     from generate_series(1, ${events}) i`,
  )
  await sql.query(
    `insert into event_inbox (stream, id, data, published_at)
     select ${streams}, 'id ' || i, '{}', '${now}' from generate_series(1, ${events}) i`,
  )
  await sql.query(
    `insert into consumers (stream, consumer, saved_offset, token)
     select ${streams}, 'consumer ' || i, i, 1 from generate_series(1, ${Math.ceil(events / 10)}) i`,
  )
  await sql.query(`insert into streams values ('orders', '${now}'), ('audits', '${now}')`)
}
