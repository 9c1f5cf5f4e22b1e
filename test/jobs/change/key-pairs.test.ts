import { describe, expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { gate } from '../../support/gate.ts'
import { setup } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'
import { createPairRunner, SCOPES } from './key-pairs.ts'

const CALLS = ['enqueue', 'cancel', 'replace', 'signal'] as const
const EXISTING = ['none', 'pending', 'running'] as const

describe.each(Object.entries(SCOPES))('with the key rule %s', (name, scope) => {
  test('two replacements are serial', slowUnless(name === 'live'), async () => {
    await using t = await setup()
    const anomaliesOf = await createPairRunner(t)
    for (const existing of EXISTING)
      expect(await anomaliesOf({ scope, existing, first: 'replace', second: 'replace' })).toEqual(
        [],
      )
  })

  test.for(CALLS)(
    '%s is serial with each call, except for a plain enqueue beside a replacement',
    { tags: ['slow'] },
    async (first) => {
      await using t = await setup()
      const anomaliesOf = await createPairRunner(t)
      const notSerial = new Set<string>()
      for (const second of CALLS)
        for (const existing of EXISTING)
          if ((await anomaliesOf({ scope, existing, first, second })).length > 0)
            notSerial.add(second)
      const documented = { enqueue: ['replace'], replace: ['enqueue'], cancel: [], signal: [] }
      expect([...notSerial]).toEqual(name === 'independent' ? [] : documented[first])
    },
  )
})

const sync = defineJob('sync', {
  input: typed<string>(),
  dedup: { key: (user) => user, scope: 'live', rerun: true },
})

test('an open cancel delays only cancels of its own kind and key', async () => {
  await using t = await setup()
  const [first, second] = [await t.session(), await t.session()]
  for (const sql of [first, second]) await sql.query('begin')
  await t.mill.in(first).jobs.cancel({ kind: sync, dedupKey: 'ada' })
  const { cancel } = t.mill.in(second).jobs
  await cancel({ kind: sync, dedupKey: 'bob' })
  await cancel({ kind: 'other', dedupKey: 'ada' })
  const waiting = cancel({ kind: ['other', sync], dedupKey: 'ada' })
  await untilBlocked(t.sql)
  await t.mill.enqueue(sync, 'ada')
  await first.query('rollback')
  expect(await waiting).toEqual({ matched: 1, applied: 1 })
  await second.query('commit')
})

test('a running job can enqueue its successor and commit while its canceller waits for its row', async () => {
  await using t = await setup()
  using held = gate()
  await t.sql.query('create table users as select 0 as writes')
  const write = `update ${t.schema}.users set writes = writes + 1`
  const { id } = await t.mill.enqueue(sync, 'ada')
  await t.mill
    .worker()
    .handle(sync, (user, run) =>
      run.transaction(async (tx) => {
        await tx.query(write)
        await held.enter(user)
        await tx.enqueue(sync, user, { delay: '1h' })
      }),
    )
    .start()
  await until(() => held.now === 1)
  const canceller = await t.session()
  await canceller.query('begin')
  await t.mill.in(canceller).jobs.cancel({ kind: sync, dedupKey: 'ada' })
  const committed = canceller.query(`${write}; commit`)
  await untilBlocked(t.sql)
  held.open()
  await committed
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'completed', failures: 0 })
})

test(
  'many cancels take a bounded number of locks, and stay serial',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const [large, small] = [await t.session(), await t.session()]
    for (const sql of [large, small]) await sql.query('begin')
    for (let user = 1; user <= 1_100; user += 1)
      await t.mill.in(large).jobs.cancel({ kind: sync, dedupKey: String(user) })
    const { rowCount } = await large.query(
      `select from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()`,
    )
    expect(rowCount).toBeLessThan(1_010)
    const waiting = t.mill.in(small).jobs.cancel({ kind: sync, dedupKey: '1100' })
    await untilBlocked(t.sql)
    await t.mill.in(large).enqueue(sync, '1100')
    await large.query('commit')
    expect(await waiting).toEqual({ matched: 1, applied: 1 })
    await small.query('commit')
  },
)
