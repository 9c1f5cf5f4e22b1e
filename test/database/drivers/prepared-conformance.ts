import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Engine, Queryable, Session } from '../../../src/database/database.ts'
import { USER_STATEMENT } from '../../../src/database/drivers/errors/sqlstates.ts'
import { MAX_PREPARED_STATEMENTS } from '../../../src/database/drivers/pglite/prepared-statements.ts'
import { failure, OPTIONS, query } from './fixture.ts'

const KEPT = `select (generic_plans + custom_plans)::int4 as runs
from pg_prepared_statements where statement like $1::text`

/** The prepared statements of an embedded database that belongs to Millrace. */
export function preparedConformance(createEngine: () => Promise<Engine>): void {
  let engine: Engine
  let session: Session
  let plain: Session

  beforeAll(async () => {
    engine = await createEngine()
    session = await engine.connect(OPTIONS)
    plain = await engine.connect({ ...OPTIONS, prepare: false })
  })
  afterAll(() => engine.close())

  const kept = (text: string) => plain.query(query(KEPT, [text]))

  test('a statement is prepared once for all sessions', async () => {
    const text = 'select $1::int4 as once'
    for (const each of [session, session, await engine.connect(OPTIONS)])
      expect(await each.query(query(text, [1]))).toEqual([{ once: 1 }])
    expect(await kept(text)).toEqual([{ runs: 3 }])
  })

  test("statements of the application, unprepared ones and those of a transaction aren't kept", async () => {
    const text = 'select 1 as never'
    await session.query(query(text, [], USER_STATEMENT))
    await session.query({ ...query(text), isUnprepared: true })
    await session.transaction((transaction) => transaction.query(query(text)))
    await plain.query(query(text))
    expect(await kept(text)).toEqual([])
  })

  test('values and rows are the same as without preparing', async () => {
    const all = query(
      `select $1::text as text, $2::int4 as missing, $3::boolean as flag, $4::float8 as float,
        $5::timestamptz as time, $6::json as json, $7::text::int4[] as list,
        '\\x00ff'::bytea as bytes, 9007199254740993 as big`,
      ['é😀', null, false, 0.1, 86_400_000, '{"a":[null]}', '{1,null}'],
    )
    const expected = await plain.query(all)
    expect([await session.query(all), await session.query(all)]).toStrictEqual([expected, expected])
  })

  test.each([
    ['parsing', 'select $1::text from nowhere', '1'],
    ['binding', 'select $1::int4', 'one'],
    ['serializing', 'select $1::boolean', 'maybe'],
    ['running', 'select 1 / n from generate_series(0, $1::int4) n', 1],
  ])('an error in %s is the same as without preparing', async (_stage, text, value) => {
    async function fieldsOn(queryable: Queryable): Promise<unknown> {
      const { message, sqlstate, cause } = await failure(queryable.query(query(text, [value])))
      const { code, position, where, routine, query: sent, params } = Object(cause)
      return { message, sqlstate, code, position, where, routine, sent, params }
    }
    const expected = await fieldsOn(plain)
    expect([await fieldsOn(session), await fieldsOn(session)]).toEqual([expected, expected])
    expect(await session.query(query('select 1 as one'))).toEqual([{ one: 1 }])
  })

  test('a commit that fails rejects its statement', async () => {
    await session.execute('create table late (id int4 unique deferrable initially deferred)')
    const insert = query('insert into late values (1) returning id')
    await session.query(insert)
    expect(await failure(session.query(insert))).toMatchObject({ sqlstate: '23505' })
  })

  test.each(['deallocate all', 'discard all', "do $$ begin execute 'deallocate all'; end $$"])(
    'a statement is prepared again after %s',
    async (reset) => {
      const again = query('select 1 as again')
      await session.query(again)
      await session.query(query(reset, [], USER_STATEMENT))
      expect(await session.query(again)).toEqual([{ again: 1 }])
      expect(await kept(again.text)).toEqual([{ runs: 1 }])
    },
  )

  test('a transaction survives its own deallocate all', async () => {
    const inside = query('select 1 as inside')
    await session.query(inside)
    const rows = await session.transaction(async (transaction) => {
      await transaction.query(query('deallocate all', [], USER_STATEMENT))
      return transaction.query(inside)
    })
    expect(rows).toEqual([{ inside: 1 }])
  })

  test('a statement follows a table whose columns change', async () => {
    await session.execute('create table changing as select 1 as a')
    expect(await session.query(query('table changing'))).toEqual([{ a: 1 }])
    await session.execute('alter table changing alter a type text, add b int4')
    expect(await session.query(query('table changing'))).toEqual([{ a: '1', b: null }])
  })

  test('the least recently used statements make room for new ones', async () => {
    const frequent = query('select 1 as frequent')
    for (let n = 0; n <= MAX_PREPARED_STATEMENTS; n += 1) {
      await session.query(query(`select ${n} as rare`))
      await session.query(frequent)
    }
    expect(await kept('%')).toHaveLength(MAX_PREPARED_STATEMENTS)
    expect(await kept(frequent.text)).toEqual([{ runs: MAX_PREPARED_STATEMENTS + 1 }])
  })
}
