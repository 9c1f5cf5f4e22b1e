import type { Client } from 'pg'
import { describe, expect, test } from 'vitest'
import { defineJob, typed } from 'millrace'
import { createId } from '../../../src/core/id.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { countRows, setup } from '../../support/mill.ts'
import { claimWithSql } from '../../support/transitions.ts'
import { claimOnly } from '../dedup/claims.ts'
import { addJob, publish } from './calls.ts'

const sync = defineJob('sync', { input: typed<number>(), keep: { completed: '7d' } })
const key = 'a "key" \\ \n\u0001 é 😀'
const add = (sql: Client, payload: number, more: object = {}) =>
  addJob(sql, 'sync', { payload, dedup_key: key, ...more })

async function published() {
  const t = await setup()
  await publish(t, [sync])
  return t
}

describe.each(['live', 'record'] as const)('scope %s', (scope) => {
  test.for([0, 3_000])(
    'a client waits for the key of a transaction with %i more keys, whose locks are bounded',
    { tags: ['slow'] },
    async (keys) => {
      await using t = await published()
      // No call writes to a running job, so only the key's lock can make one wait.
      const id = await add(t.sql, 1)
      await claimWithSql(t.sql, id)
      const holder = await t.session()
      await holder.query('begin')
      await holder.query(
        `select add_job('sync', dedup_key => n::text, dedup_scope => $1) from generate_series(1, $2) n`,
        [scope, keys],
      )
      await add(holder, 2, { dedup_scope: scope })
      const locks = await holder.query(
        `select from pg_locks where pid = pg_backend_pid() and locktype <> 'relation'`,
      )
      expect(locks.rowCount).toBeLessThan(1_010)
      const waiting = t.mill.enqueue(sync, 3, { dedup: { key, scope } })
      await untilBlocked(t.sql)
      await holder.query('commit')
      expect(await waiting).toMatchObject({ id, outcome: 'kept' })
    },
  )
})

test.each(['pending', 'live', 'record'] as const)(
  'under repeatable read, a job that the snapshot lacks is a serialization error (%s)',
  async (scope) => {
    await using t = await published()
    await t.sql.query('begin isolation level repeatable read; select')
    await t.mill.enqueue(sync, 1, { dedup: { key, scope } })
    if (scope === 'record') await (await claimOnly(t, sync)).complete(undefined)
    await expect(add(t.sql, 2, { dedup_scope: scope })).rejects.toMatchObject({ code: '40001' })
  },
)

test.each([
  ['replace', 3],
  ['keep', 1],
])('after %s, the job does not start before the commit', async (rule, input) => {
  await using t = await published()
  await add(t.sql, 1)
  await t.sql.query('begin')
  for (const n of [2, 2, 3]) await add(t.sql, n, { on_duplicate: rule })
  expect(await t.mill.claim({ kinds: [sync] })).toEqual([])
  await t.sql.query('commit')
  expect(await claimOnly(t, sync)).toMatchObject({ input })
})

test('a call that waits for a claim creates a new job', async () => {
  await using t = await published()
  const id = await add(t.sql, 1)
  const claimer = await t.session()
  await claimer.query('begin')
  await claimWithSql(claimer, id)
  const waiting = add(await t.session(), 2)
  await untilBlocked(t.sql)
  await claimer.query('commit')
  expect(await t.mill.jobs.get(await waiting)).toMatchObject({ state: 'pending', input: 2 })
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running', input: 1 })
})

test.each([key, undefined])(
  'of concurrent calls with one id, only the first counts (key %j)',
  async (dedupKey) => {
    await using t = await published()
    if (dedupKey !== undefined) await add(t.sql, 0)
    const named = { id: createId(Date.now()), dedup_key: dedupKey }
    const first = await t.session()
    await first.query('begin')
    const id = await add(first, 1, named)
    const waiting = add(await t.session(), 2, named)
    await untilBlocked(t.sql)
    await first.query('commit')
    expect(await waiting).toBe(id)
    expect(await t.mill.jobs.get(id)).toMatchObject({ input: 1 })
    expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 1, ready: 1 })
  },
)
