import { describe, expect, test } from 'vitest'
import { type Fixture, failure, query } from './fixture.ts'

/** Errors of the server are reported in the same way. */
export function errorConformance(fixture: () => Fixture): void {
  describe('errors', () => {
    test('a violated constraint is 23505, not retryable, and names the statement', async () => {
      const insert = 'insert into public.taken (id) values (1001)'
      await fixture().session.query(query(insert))
      expect(await failure(fixture().session.query(query(insert, [], 'take')))).toMatchObject({
        sqlstate: '23505',
        statement: 'take',
        retryable: false,
        outcomeUnknown: false,
        cause: expect.anything(),
      })
    })

    test('an error message never contains the parameters', async () => {
      const secret = 'geheim-4711'
      const casts = [
        'int4',
        'float8',
        'boolean',
        'timestamptz',
        'json',
        'uuid',
        'text[]',
        'interval',
      ]
      const errors = await Promise.all(
        casts.map((cast) =>
          failure(fixture().session.query(query(`select $1::text::${cast}`, [secret]))),
        ),
      )
      await fixture().session.query(
        query('insert into public.taken (id, note) values (1, $1::text)', [secret]),
      )
      await fixture().session.execute('create unique index on public.taken (note)')
      const double = query('insert into public.taken (id, note) values (2, $1::text)', [secret])
      errors.push(await failure(fixture().session.query(double)))
      for (const error of errors) expect(error.message).not.toContain('4711')
      expect(errors[0]?.message).toBe(
        'statement conformance failed: invalid text representation (SQLSTATE 22P02). Check the values that were passed.',
      )
    })

    test('a session still works after an error', async () => {
      await failure(fixture().session.query(query('select nonsense')))
      expect(await fixture().session.query(query('select 1 as one'))).toEqual([{ one: 1 }])
    })

    test('a missing table says to migrate', async () => {
      const error = await failure(fixture().session.query(query('select * from millrace_nowhere')))
      expect(error).toMatchObject({ sqlstate: '42P01' })
      expect(error.message).toMatch(/npx --no-install millrace migrate up$/)
    })
  })
}
