import { PGlite } from '@electric-sql/pglite'
import { expect, test } from 'vitest'
import { open } from 'millrace'
import { manualSetup, setup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { endOf, flow, startFlow, untilSuspended, workOn } from '../workflows/flows.ts'
import { JOB_STATES, KEY, storedJobs } from './job-states.ts'

const NAME = 'other:é 📦'

const QUICK_STATES = new Set(['running', 'suspended', 'completed'])

for (const [state, arrange] of Object.entries(JOB_STATES)) {
  test(
    `send_signal writes what mill.signal does if the job is ${state}`,
    slowUnless(QUICK_STATES.has(state)),
    async () => {
      await using control = await setup()
      await using t = await setup()
      const [controlId, id] = [await arrange(control), await arrange(t)]
      for (const [argument, value, which] of [
        ['job_id', id, controlId],
        ['dedup_key', KEY, { dedupKey: KEY }],
      ] as const) {
        for (const [data, signalId] of [undefined, undefined, argument, argument].entries()) {
          const { applied } = await control.mill.signal(flow, which, NAME, data, { id: signalId })
          const { rows } = await t.sql.query(
            `select send_signal('flow', $1, $2, ${argument} => $3, signal_id => $4) as applied`,
            [NAME, data, value, signalId],
          )
          expect(rows).toEqual([{ applied }])
        }
      }
      // Outside a transaction, mill.signal wakes the job itself. Otherwise a worker does.
      for (const { sql } of [t, control]) await sql.query('update ready set reason = null')
      expect(await storedJobs(t.sql)).toEqual(await storedJobs(control.sql))
    },
  )
}

test.each([
  [`'{"a": 1}',`, { a: 1 }],
  [`'{"a": "\\u0000"}'::json,`, { a: '\0' }],
  [`jsonb_build_object('a', 1),`, { a: 1 }],
  [`'null',`, null],
  ['null,', undefined],
  ['', undefined],
])('a suspended workflow receives the data (%s)', async (argument, data) => {
  await using t = await manualSetup()
  const id = await startFlow(t.mill, async (run) => ({ data: await run.waitFor('go') }))
  await untilSuspended(t.sql, id)
  await t.sql.query(`select send_signal('flow', 'go', ${argument} job_id => $1)`, [id])
  // The clock stands still, so no poll finds the signal.
  await expect.poll(() => t.mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  expect(await endOf(t, id)).toEqual({ data })
})

test('a signal in an open transaction is not received, and does not block another', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, (run) => run.waitFor('go'))
  await untilSuspended(t.sql, id)
  const tx = await t.session()
  await tx.query('begin')
  await tx.query(`select send_signal('flow', 'go', '1', $1)`, [id])
  await t.sql.query(`select send_signal('flow', 'go', '2', $1)`, [id])
  expect(await endOf(t, id)).toBe(2)
  await tx.query('rollback')
})

test.each([
  [`'flow', 'og:1', dedup_key => 'k'`, `no signal 'og:1', only ["go", "other"]; declare it`],
  [`null, 'go', dedup_key => 'k'`, 'invalid kind NULL'],
  [`'flow', ' ', dedup_key => 'k'`, 'invalid signal name'],
  [`'flow', 'go'`, 'pass exactly one'],
  [`'flow', 'go', job_id => 'i', dedup_key => 'k'`, 'pass exactly one'],
  [`'flow', 'go', job_id => '7'`, `'7' is not a job id`],
  [`'flow', 'go', dedup_key => ''`, 'dedup_key has 0 bytes'],
  [`'flow', 'go', dedup_key => 'k', signal_id => repeat('é', 501)`, 'signal_id has 1002 bytes'],
  [`'flow', 'go', 'yes', dedup_key => 'k'`, 'type json'],
])('send_signal(%s) is rejected', { tags: ['slow'] }, async (args, message) => {
  await using t = await setup()
  await workOn(t.mill, () => undefined)
  await until(() => t.mill.kinds.get('flow'))
  await expect(t.sql.query(`select send_signal(${args})`)).rejects.toThrow(message)
})

test(
  'a workflow receives each signal once while SQL and TypeScript both send it',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const numbers = Array.from({ length: 60 }, (_, n) => n)
    const id = await startFlow(
      t.mill,
      async (run) => {
        const received: unknown[] = []
        for (const n of numbers) received.push((await run.receive(`next ${n}`, ['go'])).data)
        return received
      },
      { dedup: { key: KEY, scope: 'pending' } },
    )
    const text = `select send_signal('flow', 'go', $1::text, dedup_key => $2, signal_id => $1)`
    for (const n of numbers) {
      await Promise.all([
        t.sql.query(text, [n, KEY]),
        n % 2 === 0 && t.mill.signal(flow, id, 'go', n, { id: String(n) }),
      ])
    }
    expect(await endOf(t, id)).toEqual(numbers)
  },
)

test('signals and cancels work on PGlite, with a prefix', { tags: ['slow'] }, async () => {
  await using db = new PGlite()
  await using mill = await open(db, { migrate: 'auto', schema: 'a$b', prefix: 'x_', logger: false })
  let received: unknown
  const id = await startFlow(mill, async (run) => {
    received = await run.waitFor('go')
    await run.waitFor('other')
  })
  await db.query(`select "a$b".x_send_signal('flow', 'go', '7', $1)`, [id])
  expect(await until(() => received)).toBe(7)
  await db.query('select "a$b".x_cancel_job($1)', [id])
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'cancelled' })
})

test('a signal that reaches no job of an unpublished kind causes a warning', async () => {
  await using t = await setup()
  const warnings: unknown[] = []
  t.sql.on('notice', ({ message }) => warnings.push(message))
  const { id } = await t.mill.enqueue(flow)
  for (const kind of ['flow', 'flwo'])
    await t.sql.query(`select send_signal($1, 'other', job_id => $2)`, [kind, id])
  expect(warnings).toEqual([expect.stringContaining(`the kind 'flwo'`)])
})
