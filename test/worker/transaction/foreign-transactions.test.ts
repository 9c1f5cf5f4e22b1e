import { defineJob } from 'millrace'
import { Pool } from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { bookOnce } from '../../support/booking.ts'
import { setup } from '../../support/mill.ts'

const book = defineJob('book', { retry: { failures: 1 } })

/** A pool with one connection, and the first word of each statement since the last look. */
async function watchedPool(url: string) {
  const pool = new Pool({ connectionString: url, max: 1 })
  onTestFinished(() => pool.end())
  const client = await pool.connect()
  const query = vi.spyOn(client, 'query')
  client.release()
  const sent = () =>
    query.mock.calls
      .splice(0)
      .map(([text]) => text.split(/\s/)[0])
      .join(' ')
  return { pool, sent }
}

test.for(['a job', 'a step'])(
  'the transaction of %s sets the isolation level only after it has found another one',
  { tags: ['slow'] },
  async (form) => {
    await using t = await setup({ allow: ['isolation-lowered'] })
    const { pool, sent } = await watchedPool(t.url)
    const seen: unknown[] = []
    const fn = async (tx: Pick<Pool, 'query'>) => {
      const { rows } = await tx.query('show transaction_isolation')
      const unlocked = await t.sql.query('select from leases for update skip locked')
      seen.push([rows[0].transaction_isolation, unlocked.rowCount])
    }
    const worker = t.mill.worker().handle(book, async (_input, run) => {
      await (form === 'a job' ? run.transaction(pool, fn) : run.transaction('step', pool, fn))
    })
    await worker.start()
    async function statementsOfJob() {
      sent()
      const { id } = await t.mill.enqueue(book)
      expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed', run: 1 })
      return sent().replace(/with|insert/, 'record')
    }

    expect(await statementsOfJob()).toBe('begin select show record commit')
    await pool.query(`set default_transaction_isolation = 'serializable'`)
    expect(await statementsOfJob()).toBe(
      'begin select rollback begin show set select show record commit',
    )
    expect(await statementsOfJob()).toBe('begin set select show record commit')
    expect(seen).toEqual(Array.from({ length: 3 }, () => ['read committed', 0]))
  },
)

test.for(['read committed', 'serializable'])(
  'at %s, fn is not called without the lease',
  async (level) => {
    await using t = await setup({ allow: ['isolation-lowered'] })
    const { pool } = await watchedPool(t.url)
    await pool.query(`set default_transaction_isolation = '${level}'`)
    const fn = vi.fn<() => Promise<void>>()
    await t.mill.enqueue(book)
    const thrown = await new Promise((resolve) => {
      const worker = t.mill.worker().handle(book, async (_input, run) => {
        await t.sql.query(`update leases set worker = 'another'`)
        await run.transaction(pool, fn).then(resolve, resolve)
      })
      void worker.start()
    })
    expect(thrown).toMatchObject({ name: 'LeaseLostError' })
    expect(fn).not.toHaveBeenCalled()
  },
)

test(
  "the application's own transaction(fn) is called once at a stricter level",
  { tags: ['slow'] },
  async () => {
    await using t = await setup({ allow: ['isolation-lowered'] })
    const client = await t.session()
    let calls = 0
    async function transaction(fn: (tx: typeof client) => Promise<unknown>) {
      calls += 1
      await client.query('begin isolation level serializable')
      await fn(client)
      await client.query('commit')
    }
    const { job } = await bookOnce(t, (run) => run.transaction({ transaction }, async () => {}))
    expect([job?.state, calls]).toEqual(['completed', 1])
  },
)
