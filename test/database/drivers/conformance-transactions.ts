import { describe, expect, test } from 'vitest'
import { type Fixture, failure, query, takenIds } from './fixture.ts'

/** Transactions commit whole, or not at all. */
export function transactionConformance(fixture: () => Fixture): void {
  describe('transactions', () => {
    test('a transaction commits and returns what its callback returned', async () => {
      const result = await fixture().session.transaction(async (transaction) => {
        await transaction.query(
          query('insert into public.taken (id) values (1)  on conflict do nothing'),
        )
        await transaction.execute('insert into public.taken (id) values (2)')
        return 'done'
      })
      expect(result).toBe('done')
      expect(await takenIds(fixture().session)).toEqual(expect.arrayContaining([1, 2]))
    })

    test('a callback that throws rolls back, and its own error is rethrown', async () => {
      const own = new Error('mine')
      const attempt = fixture().session.transaction(async (transaction) => {
        await transaction.query(query('insert into public.taken (id) values (10)'))
        throw own
      })
      await expect(attempt).rejects.toBe(own)
      expect(await takenIds(fixture().session)).not.toContain(10)
    })

    test('a transaction is READ COMMITTED', async () => {
      const rows = await fixture().session.transaction((transaction) =>
        transaction.query(query("select current_setting('transaction_isolation') as level")),
      )
      expect(rows).toEqual([{ level: 'read committed' }])
    })

    test('a transaction with a failed statement does not commit, even if the error was caught', async () => {
      const attempt = fixture().session.transaction(async (transaction) => {
        await transaction.query(query('insert into public.taken (id) values (11)'))
        await transaction.query(query('select 1/0')).catch(() => {})
      })
      expect(await failure(attempt)).toMatchObject({ sqlstate: '22012' })
      expect(await takenIds(fixture().session)).not.toContain(11)
    })

    test('a savepoint undoes a failed statement, and the rest is committed', async () => {
      await fixture().session.transaction(async (transaction) => {
        await transaction.query(query('insert into public.taken (id) values (12)'))
        await transaction.execute('savepoint a')
        await transaction.query(query('select 1/0')).catch(() => {})
        await transaction.execute('rollback to savepoint a')
      })
      expect(await takenIds(fixture().session)).toContain(12)
    })

    test('queries of the session wait for the end of a transaction', async () => {
      const order: string[] = []
      const work = fixture().session.transaction(async (transaction) => {
        await transaction.query(query('insert into public.taken (id) values (13)'))
        await transaction.query(query('select 1'))
        order.push('transaction')
      })
      const outside = fixture()
        .session.query(query('select 1'))
        .then(() => order.push('query'))
      await Promise.all([work, outside])
      expect(order).toEqual(['transaction', 'query'])
    })

    test('statements that were not awaited belong to the transaction', async () => {
      await fixture().session.transaction(async (transaction) => {
        void transaction.query(query('insert into public.taken (id) values (14)'))
      })
      expect(await takenIds(fixture().session)).toContain(14)
    })

    test('a statement after the end of the transaction is rejected', async () => {
      const leaked = await fixture().session.transaction(async (transaction) => transaction)
      const error = await failure(
        leaked.query(query('insert into public.taken (id) values (15)', [], 'late')),
      )
      expect(error.message).toContain('after the end of its transaction')
      expect(await takenIds(fixture().session)).not.toContain(15)
    })

    test('a constraint deferred to the commit fails the transaction', async () => {
      await fixture().session.execute(
        'create table public.deferred (id int4 unique deferrable initially deferred)',
      )
      const attempt = fixture().session.transaction(async (transaction) => {
        await transaction.query(query('insert into public.deferred values (1), (1)'))
      })
      expect(await failure(attempt)).toMatchObject({ sqlstate: '23505', outcomeUnknown: false })
      expect(await fixture().session.query(query('select id from public.deferred'))).toEqual([])
    })
  })
}
